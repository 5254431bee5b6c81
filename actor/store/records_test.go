package store

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/holdfast-dev/holdfast/actor"
	"github.com/holdfast-dev/holdfast/actor/record"
)

// recordCodecs returns a decode-and-encode function for each record kind.
func recordCodecs() map[string]func(data []byte) ([]byte, error) {
	return map[string]func(data []byte) ([]byte, error){
		"object": func(data []byte) ([]byte, error) {
			o, err := decodeObject(data)
			return appendObject(nil, &o), err
		},
		"alarm": func(data []byte) ([]byte, error) {
			a, err := decodeAlarm(data)
			return record.AppendAlarm([]byte{recordVersion}, a), err
		},
		"socket": func(data []byte) ([]byte, error) {
			var s Socket
			err := decodeSocket(&s, data)
			return appendSocket(nil, &s), err
		},
		"session": func(data []byte) ([]byte, error) {
			var s Socket
			err := decodeSession(&s, data)
			return appendSession(nil, s.Session, s.Conn), err
		},
		"number": func(data []byte) ([]byte, error) {
			n, err := decodeNumber(data)
			return appendNumber(nil, n), err
		},
		"quarantine": func(data []byte) ([]byte, error) {
			p, err := decodeQuarantine(data)
			return record.AppendQuarantine([]byte{recordVersion}, &p), err
		},
		"damage": func(data []byte) ([]byte, error) {
			mark, err := decodeDamageMark(data)
			return appendDamageMark(nil, mark), err
		},
		"position": func(data []byte) ([]byte, error) {
			index, header, err := decodePosition(data)
			return appendPosition(nil, index, header), err
		},
		"idempotency key": func(data []byte) ([]byte, error) {
			k, err := decodeIdempotencyRecord(data)
			return appendIdempotencyRecord(nil, &k), err
		},
		"job": func(data []byte) ([]byte, error) {
			j, err := decodeJob(record.JobAlarm.Key("a"), data)
			return appendJob(nil, j), err
		},
		"job totals": func(data []byte) ([]byte, error) {
			t, err := decodeJobTotals(data)
			return appendJobTotals(nil, t), err
		},
		"idempotency key totals": func(data []byte) ([]byte, error) {
			t, err := decodeTotals(data)
			return appendTotals(nil, t), err
		},
	}
}

// Existing state stores contain these encodings, so they must never change.
func recordSamples() map[string][]string {
	object := objectRecord{ObjectRecord: ObjectRecord{Class: "Counter", Name: "a", Frame: 300, Version: 5, Bank: 1, Staged: true}, accepted: 3, open: 2}
	withAuto := objectRecord{ObjectRecord: ObjectRecord{Auto: &actor.AutoReply{Request: "p", Reply: "q"}}}
	socket := Socket{Sequence: 5, Tags: []string{"x", ""}, Protocol: "chat"}
	quarantine := record.QuarantineState{
		Class: "Counter", Name: "a", Marked: 300, Since: 1, Strikes: 2, LastStrike: -1, Quarantines: 1, Until: 2,
	}
	started := IdempotencyRecord{Expires: -1, Fingerprint: record.Fingerprint([]byte("0123456789abcdefghijklmnopqrstuv"))}
	completed := IdempotencyRecord{Expires: 300, Fingerprint: started.Fingerprint, Response: []byte("a")}
	return map[string][]string{
		"idempotency key": {
			string(appendIdempotencyRecord(nil, &started)), "\x01\x010123456789abcdefghijklmnopqrstuv\x00",
			string(appendIdempotencyRecord(nil, &completed)), "\x01\xd8\x040123456789abcdefghijklmnopqrstuv\x02a",
		},
		"idempotency key totals": {string(appendTotals(nil, record.IdempotencyTotals{Keys: 2, Bytes: 300})), "\x01\x02\xac\x02"},
		"quarantine": {
			string(record.AppendQuarantine([]byte{recordVersion}, &quarantine)), "\x01\x07Counter\x01a\xac\x02\x02\x02\x01\x01\x04",
		},
		"damage": {string(appendDamageMark(nil, DamageMark{Class: "C", Name: "a"})), "\x01\x01C\x01a"},
		"object": {
			string(appendObject(nil, &object)), "\x01\x05\x03\x07Counter\x01a\xac\x02\x03\x02\x00",
			string(appendObject(nil, &objectRecord{ObjectRecord: ObjectRecord{Bank: 1, Staged: true}})), "\x01\x00\x03\x00\x00\x00\x00\x00\x00",
			string(appendObject(nil, &objectRecord{ObjectRecord: ObjectRecord{Swapping: true}})), "\x01\x00\x04\x00\x00\x00\x00\x00\x00",
			string(appendObject(nil, &withAuto)), "\x01\x00\x00\x00\x00\x00\x00\x00\x01\x01p\x01q",
		},
		"alarm": {string(
			record.AppendAlarm([]byte{recordVersion}, record.Alarm{Due: 2, Scheduled: -1, Retries: 6}),
		), "\x01\x04\x01\x06"},
		"socket": {string(appendSocket(nil, &socket)), "\x01\x05\x04chat\x02\x01x\x00"},
		"session": {
			string(appendSession(nil, record.Session([]byte("0123456789abcdefghijklmnopqrstuv")), actor.SocketID([]byte("0123456789abcdef")))),
			"\x010123456789abcdefghijklmnopqrstuv0123456789abcdef",
		},
		"number":   {string(appendNumber(nil, 300)), "\x01\xac\x02"},
		"position": {string(appendPosition(nil, 300, []byte("h"))), "\x01\xac\x02\x02h", string(appendPosition(nil, 1, nil)), "\x01\x01\x00"},
	}
}

func TestRecordFormatsNeverChange(t *testing.T) {
	forms := recordCodecs()
	for kind, samples := range recordSamples() {
		for i := 0; i < len(samples); i += 2 {
			got, want := samples[i], samples[i+1]
			if got != want {
				t.Errorf("%s record = %q, want %q", kind, got, want)
			}
			again, err := forms[kind]([]byte(want))
			if err != nil || string(again) != want {
				t.Errorf("%s record %q round-trips as %q, %v", kind, want, again, err)
			}
		}
	}
}

func TestDecodeRejectsMalformedRecords(t *testing.T) {
	forms := recordCodecs()
	for kind, samples := range recordSamples() {
		good := samples[1]
		bad := []string{"", "\x00" + good[1:], "\x02" + good[1:], good + "\x00"}
		for n := range good {
			bad = append(bad, good[:n])
		}
		for _, data := range bad {
			if got, err := forms[kind]([]byte(data)); !errors.Is(err, record.ErrCorrupt) {
				t.Errorf("%s record %q is read as %q, %v, want ErrCorrupt", kind, data, got, err)
			}
		}
	}
}

func FuzzDecodeRecords(f *testing.F) {
	for _, samples := range recordSamples() {
		for _, s := range samples {
			f.Add([]byte(s))
		}
	}
	forms := recordCodecs()
	f.Fuzz(func(t *testing.T, data []byte) {
		for kind, form := range forms {
			again, err := form(data)
			if err != nil && !errors.Is(err, record.ErrCorrupt) {
				t.Errorf("%s: %v, want ErrCorrupt", kind, err)
			}
			if err == nil && !bytes.Equal(again, data) {
				t.Errorf("%s: two encodings, %x and %x", kind, data, again)
			}
		}
	})
}

func TestKeyLayoutNeverChanges(t *testing.T) {
	id, socket := actor.ID{0: 0xaa, 31: 0xbb}, actor.SocketID{0: 0xcc, 15: 0xdd}
	const idHex, socketHex = "aa000000000000000000000000000000000000000000000000000000000000bb", "cc0000000000000000000000000000dd"
	for want, got := range map[string][]byte{
		"010070":                                     appendKindKey(nil, 256, kindPosition),
		"00026f" + idHex:                             appendObjectKey(nil, 2, kindObject, id),
		"00026b" + idHex + "61":                      append(appendObjectKey(nil, 2, kindKey, id), 'a'),
		"000261" + idHex:                             appendObjectKey(nil, 2, kindAlarm, id),
		"000278" + idHex:                             appendObjectKey(nil, 2, kindQuarantine, id),
		"000264" + "8000000000000001" + idHex:        appendDueKey(nil, 2, 1, id),
		"000264" + "7fffffffffffffff" + idHex:        appendDueKey(nil, 2, -1, id),
		"000269" + idHex:                             appendObjectKey(nil, 2, kindIdempotency, id),
		"000265" + "8000000000000001" + idHex + "61": appendExpiryKey(nil, 2, 1, id, "a"),
		"000273" + idHex + socketHex + "02":          appendSocketKey(nil, 2, id, socket, partAttachment),
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("key = %x, want %s", got, want)
		}
	}
	due, object, ok := splitDueKey(appendDueKey(nil, 2, -1, id))
	if due != -1 || object != id || !ok {
		t.Errorf("splitDueKey = %d, %v, %v, want -1, %v", due, object, ok, id)
	}
	if _, _, ok := splitDueKey(appendObjectKey(nil, 2, kindDue, id)); ok {
		t.Error("splitDueKey of a key that is too short: ok")
	}
	expired := ExpiredIdempotencyKey{Object: id, Key: "a", Expires: -1}
	if got, ok := splitExpiryKey(appendExpiryKey(nil, 2, -1, id, "a")); got != expired || !ok {
		t.Errorf("splitExpiryKey = %+v, %v, want %+v", got, ok, expired)
	}
	if _, ok := splitExpiryKey(appendExpiryKey(nil, 2, -1, id, "")); ok {
		t.Error("splitExpiryKey of a key without an idempotency key: ok")
	}
	for prefix, want := range map[string]string{"a": "b", "a\xff": "b", "a\xff\xfe": "a\xff\xff", "\xff": ""} {
		if got := prefixEnd([]byte(prefix)); string(got) != want {
			t.Errorf("prefixEnd(%q) = %q, want %q", prefix, got, want)
		}
	}
}
