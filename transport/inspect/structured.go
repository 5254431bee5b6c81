package inspect

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"time"
	"unicode/utf16"
)

// The format of JavaScript values is specified in objects/js/internal/engine/DESIGN.md. It is decoded here
// a second time so that showing a value needs no JavaScript engine, which a program need not include.
const structuredVersion = 1

const (
	tagAbsent = iota
	tagUndefined
	tagNull
	tagFalse
	tagTrue
	tagInt
	tagFloat
	tagBigInt
	tagLatin
	tagWide
	tagReference
	tagObject
	tagPairsObject
	tagArray
	tagSparseArray
	tagDate
	tagRegExp
	tagMap
	tagSet
	tagBuffer
	tagView
	tagError
	tagBoxed

	tagShortLatin = 0x80
	tagShortInt   = 0xC0
)

// maxDecimalBigIntBytes is the size above which a BigInt is shown in hexadecimal, which takes linear time.
const maxDecimalBigIntBytes = 1 << 10

var errStructured = errors.New("transport: invalid, too deep or too large JavaScript value")

// decodeStructured converts a stored JavaScript value to JSON. A value that JSON lacks becomes an object
// with the property "$type", such as {"$type":"Set","values":[1]}. An object that occurs twice is
// repeated, unless it contains itself. If the JSON exceeds limit bytes, the error comes with a result
// that is longer than limit.
func decodeStructured(data []byte, limit int) (json.RawMessage, error) {
	d := structuredDecoder{in: data, limit: limit}
	if d.byte() != structuredVersion {
		return nil, errStructured
	}
	if d.value(); d.failed || len(d.in) > 0 || len(d.out) > limit || jsonDepth(d.out) > maxValueDepth {
		return d.out, errStructured
	}
	return d.out, nil
}

// structuredDecoder appends JSON as it reads. After a failure it reads zeros, which ends all loops.
type structuredDecoder struct {
	in, out []byte
	limit   int
	depth   int
	failed  bool
	objects []outputSpan // by object number
	shapes  [][]string   // quoted keys, by shape number
}

// outputSpan is a part of the output. Its end is 0 while it is being written.
type outputSpan struct {
	start, end int
}

func (d *structuredDecoder) fail() { d.failed, d.in = true, nil }

func (d *structuredDecoder) bytes(n uint64) []byte {
	if n > uint64(len(d.in)) {
		d.fail()
		return nil
	}
	b := d.in[:n]
	d.in = d.in[n:]
	return b
}

func (d *structuredDecoder) byte() byte {
	if b := d.bytes(1); len(b) == 1 {
		return b[0]
	}
	return 0
}

func (d *structuredDecoder) uvarint() uint64 {
	n, size := binary.Uvarint(d.in)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.in = d.in[size:]
	return n
}

func (d *structuredDecoder) float() float64 {
	var bits [8]byte
	copy(bits[:], d.bytes(uint64(len(bits))))
	return math.Float64frombits(binary.LittleEndian.Uint64(bits[:]))
}

// absent consumes the tag of a missing value or of the end of a list, if that is next.
func (d *structuredDecoder) absent() bool {
	if len(d.in) > 0 && d.in[0] != tagAbsent {
		return false
	}
	d.byte()
	return true
}

// name reads a type byte.
func (d *structuredDecoder) name(names ...string) string {
	if kind := int(d.byte()); kind < len(names) {
		return names[kind]
	}
	d.fail()
	return ""
}

func (d *structuredDecoder) write(format string, args ...any) {
	d.out = fmt.Appendf(d.out, format, args...)
}

// list reads n items and separates them with commas.
func (d *structuredDecoder) list(n uint64, item func(i uint64)) {
	for i := uint64(0); i < n && !d.failed; i++ {
		if i > 0 {
			d.write(",")
		}
		item(i)
	}
}

func (d *structuredDecoder) value() {
	if len(d.out) > d.limit {
		d.fail()
	}
	switch tag := d.byte(); {
	case tag >= tagShortInt:
		d.write("%d", tag-tagShortInt)
	case isString(tag):
		d.text(tag)
	case tag == tagUndefined:
		d.write(`{"$type":"undefined"}`)
	case tag == tagNull:
		d.write("null")
	case tag == tagFalse, tag == tagTrue:
		d.write("%t", tag == tagTrue)
	case tag == tagInt:
		n := d.uvarint()
		d.write("%d", int64(n>>1)^-int64(n&1))
	case tag == tagFloat:
		d.number(d.float())
	case tag == tagBigInt:
		d.bigInt()
	case tag == tagReference:
		d.reference(d.uvarint())
	case d.depth == maxValueDepth:
		d.fail()
	default:
		number := len(d.objects)
		d.objects = append(d.objects, outputSpan{start: len(d.out)})
		d.depth++
		d.object(tag)
		d.depth--
		d.objects[number].end = len(d.out)
	}
}

func isString(tag byte) bool {
	return tag == tagLatin || tag == tagWide || tag >= tagShortLatin && tag < tagShortInt
}

func (d *structuredDecoder) text(tag byte) {
	n := uint64(tag - tagShortLatin)
	if tag < tagShortLatin {
		n = min(d.uvarint(), math.MaxInt32)
	}
	var units []uint16
	if tag == tagWide {
		for b := d.bytes(2 * n); len(b) > 0; b = b[2:] {
			units = append(units, binary.LittleEndian.Uint16(b))
		}
	} else {
		for _, c := range d.bytes(n) {
			units = append(units, uint16(c))
		}
	}
	quoted, _ := json.Marshal(string(utf16.Decode(units))) // cannot fail
	d.out = append(d.out, quoted...)
}

func (d *structuredDecoder) key() {
	if tag := d.byte(); isString(tag) {
		d.text(tag)
	} else {
		d.fail()
	}
}

func (d *structuredDecoder) number(f float64) {
	switch encoded, err := json.Marshal(f); {
	case err == nil:
		d.out = append(d.out, encoded...)
	case math.IsNaN(f):
		d.write(`{"$type":"Number","value":"NaN"}`)
	case f > 0:
		d.write(`{"$type":"Number","value":"Infinity"}`)
	default:
		d.write(`{"$type":"Number","value":"-Infinity"}`)
	}
}

func (d *structuredDecoder) bigInt() {
	n := d.uvarint()
	i := new(big.Int).SetBytes(d.bytes(n >> 1))
	if n&1 != 0 {
		i.Neg(i)
	}
	if n>>1 > maxDecimalBigIntBytes {
		d.write(`{"$type":"BigInt","value":"%#x"}`, i)
	} else {
		d.write(`{"$type":"BigInt","value":"%d"}`, i)
	}
}

func (d *structuredDecoder) reference(number uint64) {
	switch {
	case number >= uint64(len(d.objects)):
		d.fail()
	case d.objects[number].end == 0:
		d.write(`{"$type":"Circular"}`)
	default:
		d.out = append(d.out, d.out[d.objects[number].start:d.objects[number].end]...)
	}
}

func (d *structuredDecoder) object(tag byte) {
	switch tag {
	case tagObject:
		d.shaped()
	case tagPairsObject:
		d.pairs()
	case tagArray:
		d.write("[")
		d.list(d.uvarint(), func(uint64) {
			if d.absent() {
				d.write(`{"$type":"undefined"}`)
			} else {
				d.value()
			}
		})
		d.write("]")
	default:
		d.write(`{"$type":`)
		d.typed(tag)
		d.write("}")
	}
}

// typed writes the name and the fields of an object that JSON lacks.
func (d *structuredDecoder) typed(tag byte) {
	field := func(name string) {
		d.write(`,"%s":`, name)
		d.value()
	}
	switch tag {
	case tagSparseArray:
		d.write(`"Array","length":%d,"properties":`, d.uvarint())
		d.pairs()
	case tagDate:
		value := "null"
		if ms := d.float(); !math.IsNaN(ms) {
			value = strconv.Quote(time.UnixMilli(int64(ms)).UTC().Format("2006-01-02T15:04:05.000Z"))
		}
		d.write(`"Date","value":%s`, value)
	case tagRegExp:
		d.write(`"RegExp"`)
		field("source")
		field("flags")
	case tagMap:
		d.write(`"Map","entries":[`)
		d.list(d.uvarint(), func(uint64) {
			d.write("[")
			d.list(2, func(uint64) { d.value() })
			d.write("]")
		})
		d.write("]")
	case tagSet:
		d.write(`"Set","values":[`)
		d.list(d.uvarint(), func(uint64) { d.value() })
		d.write("]")
	case tagBuffer:
		d.write(`"ArrayBuffer","hex":"%s"`, hex.EncodeToString(d.bytes(d.uvarint())))
	case tagView:
		d.write(`"%s"`, d.name("Uint8ClampedArray", "Int8Array", "Uint8Array", "Int16Array", "Uint16Array", "Int32Array", "Uint32Array",
			"BigInt64Array", "BigUint64Array", "Float16Array", "Float32Array", "Float64Array", "DataView"))
		d.write(`,"byteOffset":%d,"byteLength":%d`, d.uvarint(), d.uvarint())
		field("buffer")
	case tagError:
		d.write(`"%s"`, d.name("Error", "EvalError", "RangeError", "ReferenceError", "SyntaxError", "TypeError", "URIError"))
		for _, name := range []string{"message", "stack", "cause"} {
			if !d.absent() {
				field(name)
			}
		}
	case tagBoxed:
		d.write(`"Object"`)
		field("value")
	default:
		d.fail()
	}
}

func (d *structuredDecoder) pairs() {
	d.write("{")
	for separator := ""; !d.absent(); separator = "," {
		d.write("%s", separator)
		d.key()
		d.write(":")
		d.value()
	}
	d.write("}")
}

// shaped reads an object that shares its keys with others. The first object of a shape includes them.
func (d *structuredDecoder) shaped() {
	number := d.uvarint()
	if number == uint64(len(d.shapes)) {
		start := len(d.out)
		var keys []string
		for n := d.uvarint(); n > 0 && !d.failed; n-- {
			d.key()
			keys, d.out = append(keys, string(d.out[start:])), d.out[:start]
		}
		d.shapes = append(d.shapes, keys)
	}
	if number >= uint64(len(d.shapes)) {
		d.fail()
		return
	}
	keys := d.shapes[number]
	d.write("{")
	d.list(uint64(len(keys)), func(i uint64) {
		d.write("%s:", keys[i])
		d.value()
	})
	d.write("}")
}
