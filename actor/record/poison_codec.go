package record

import "encoding/binary"

// AppendQuarantine appends p to dst. The enclosing batch or record supplies the format version.
func AppendQuarantine(dst []byte, p *QuarantineState) []byte {
	dst = AppendText(dst, mustFitText(p.Class))
	dst = AppendText(dst, mustFitText(p.Name))
	dst = binary.AppendUvarint(dst, p.Marked)
	dst = binary.AppendVarint(dst, p.Since)
	dst = append(dst, p.Warnings<<4|p.Strikes&0xf) // both are below 16
	dst = binary.AppendVarint(dst, p.LastStrike)
	dst = append(dst, p.Quarantines)
	return binary.AppendVarint(dst, p.Until)
}

// ReadQuarantine is the inverse of AppendQuarantine.
func ReadQuarantine(r *Reader) QuarantineState {
	p := QuarantineState{
		Class: r.Text(MaxTextBytes), Name: r.Text(MaxTextBytes),
		Marked: r.Uvarint(), Since: r.Varint(),
	}
	counts := r.Byte()
	p.Warnings, p.Strikes = counts>>4, counts&0xf
	p.LastStrike = r.Varint()
	p.Quarantines = r.Byte()
	p.Until = r.Varint()
	return p
}
