package bundle

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func sample() *Bundle {
	return &Bundle{
		Script: "quiz", Main: "index.js",
		Modules: []Module{
			{Name: "index.js", Kind: ModuleJS, Body: []byte("export class Quiz {}")},
			{Name: "./rules.txt", Kind: ModuleText, Body: []byte("be fair <&>")},
		},
		SourceMap:         json.RawMessage(`{"version":3,"sources":["src/index.ts"]}`),
		CompatibilityDate: "2026-12-20",
		Flags:             []string{"a", "b"},
		Objects:           []Binding{{Name: "QUIZ", Class: "Quiz"}, {Name: "COUNTER", Class: "Counter", Script: NativeScript}},
		Vars:              map[string]json.RawMessage{"LEVEL": json.RawMessage(`"easy"`), "LIMITS": json.RawMessage(`{"players":8}`)},
		Migrations:        []Migration{{Tag: "v1", New: []string{"Quiz"}}},
		CPUMillis:         50,
	}
}

func TestPackRoundTrip(t *testing.T) {
	want := sample()
	data, err := want.Pack()
	if err != nil {
		t.Fatal(err)
	}
	got, err := Open(data)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("Open(Pack()) = %+v, want %+v", got, want)
	}
	hash, err := got.Hash()
	if err != nil {
		t.Fatal(err)
	}
	if first, _ := want.Hash(); hash != first || len(hash) != 64 {
		t.Errorf("hash after Open = %s, want %s", hash, first)
	}
	got.Modules[1].Body = []byte("be fair")
	if other, _ := got.Hash(); other == hash {
		t.Error("changing a module did not change the hash")
	}
}

func TestClasses(t *testing.T) {
	b := &Bundle{
		Script: "s",
		Migrations: []Migration{
			{Tag: "1", New: []string{"Room", "Old", "Gone"}},
			{Tag: "2", Renamed: []ClassRename{{From: "Old", To: "Young"}}, Deleted: []string{"Gone"}},
		},
		Objects: []Binding{{Name: "A", Class: "Room"}, {Name: "B", Class: "Extra"}, {Name: "C", Class: "Theirs", Script: "other"}},
	}
	if got, want := b.Classes(), []string{"Extra", "Room", "Young"}; !slices.Equal(got, want) {
		t.Errorf("Classes() = %v, want %v", got, want)
	}
}

func TestIDNamesSurviveRenames(t *testing.T) {
	b := &Bundle{Script: "s", Migrations: []Migration{
		{Tag: "1", New: []string{"Room", "Old"}},
		{Tag: "2", Renamed: []ClassRename{{From: "Old", To: "Young"}}, Deleted: []string{"Room"}},
		{Tag: "3", New: []string{"Room", "Old"}},
	}, Objects: []Binding{{Name: "X", Class: "Unannounced"}}}
	want := map[string]string{"Room": "s/Room.2", "Young": "s/Old", "Old": "s/Old.2", "Unannounced": "s/Unannounced"}
	if got := b.IDNames(); !maps.Equal(got, want) {
		t.Errorf("IDNames() = %v, want %v", got, want)
	}
}

func TestValidate(t *testing.T) {
	for want, change := range map[string]func(b *Bundle){
		"script name":            func(b *Bundle) { b.Script = "no/slashes" },
		"main module":            func(b *Bundle) { b.Main = "./rules.txt" },
		"unknown kind":           func(b *Bundle) { b.Modules[1].Kind = "wasm" },
		"empty or duplicate":     func(b *Bundle) { b.Modules[1].Name = "index.js" },
		"compatibility date":     func(b *Bundle) { b.CompatibilityDate = "today" },
		"not sorted":             func(b *Bundle) { b.Flags = []string{"b", "a"} },
		"duplicate binding":      func(b *Bundle) { b.Objects[1].Name = "LEVEL" },
		`class "1st"`:            func(b *Bundle) { b.Objects[0].Class = "1st" },
		"the value of LEVEL is":  func(b *Bundle) { b.Vars["LEVEL"] = json.RawMessage("{") },
		"CPU limit of -1 ms":     func(b *Bundle) { b.CPUMillis = -1 },
		"at most 128 letters, d": func(b *Bundle) { b.Objects[0].Name = strings.Repeat("x", 129) },
	} {
		b := sample()
		change(b)
		if err := b.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Validate() = %v, want an error with %q", err, want)
		}
		if _, err := b.Pack(); err == nil {
			t.Errorf("Pack() succeeded, want an error with %q", want)
		}
	}
}

func TestLimits(t *testing.T) {
	b := sample()
	noise := make([]byte, MaxPackedBytes+1)
	rand.NewChaCha8([32]byte{}).Read(noise)
	b.Modules[1].Body = noise
	if _, err := b.Pack(); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Pack() of %d random bytes = %v, want %v", len(noise), err, ErrTooLarge)
	}
	b.Modules[1].Body = make([]byte, MaxBytes)
	if _, err := b.Pack(); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Pack() of %d zeros = %v, want %v", MaxBytes, err, ErrTooLarge)
	}
	var member bytes.Buffer // one member of a multi-member gzip file
	w := gzip.NewWriter(&member)
	if _, err := w.Write(make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(bytes.Repeat(member.Bytes(), 2*MaxBytes>>20)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Open() of a %d MiB decompression bomb = %v, want %v", 2*MaxBytes>>20, err, ErrTooLarge)
	}
}

func TestOpenRejectsNewerVersion(t *testing.T) {
	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	fmt.Fprintf(w, `{"version":%d,"newField":1}`, formatVersion+1)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(data.Bytes()); err == nil || !strings.Contains(err.Error(), "upgrade the node") {
		t.Errorf("Open() of a newer version = %v, want advice to upgrade", err)
	}
}

func FuzzOpen(f *testing.F) {
	data, err := sample().Pack()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add([]byte("\x1f\x8b"))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := Open(data)
		if err != nil {
			return
		}
		again, err := b.Pack()
		if err != nil {
			t.Fatalf("Pack() after Open() = %v", err)
		}
		same, err := Open(again)
		if err != nil {
			t.Fatalf("Open() after Pack() = %v", err)
		}
		want, _ := b.Hash()
		if got, _ := same.Hash(); got != want {
			t.Fatalf("Open(Pack()) = %+v, want %+v", same, b)
		}
	})
}
