package typescript

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"image"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/actor"
)

var update = flag.Bool("update", false, "regenerate testdata/api.d.ts")

type tags struct {
	Plain   bool
	Renamed float32 `json:"re-named"`
	Skipped func()  `json:"-"`
	Dash    int     `json:"-,"`   //nolint:staticcheck // names the field "-"
	Invalid int     `json:"a\\b"` //nolint:staticcheck // encoding/json ignores the name
	private int     //nolint:unused // is not encoded

	Empty       []int     `json:",omitempty"`
	EmptyStruct struct{}  `json:",omitempty"` //nolint:modernize // has no effect
	EmptyArray  [1]int    `json:",omitempty"`
	EmptyNested *[]int    `json:",omitempty"`
	Zero        []int     `json:",omitzero"`
	ZeroTime    time.Time `json:",omitzero"`
	ZeroMethod  neverZero `json:",omitzero"`

	Quoted        int64 `json:",string"`
	QuotedPointer *bool `json:",string"`
	QuotedSlice   []int `json:",string"` //nolint:staticcheck // has no effect
}

type neverZero []int

func (neverZero) IsZero() bool { return false }

type kinds struct {
	Pointer  **string
	Slice    []*int
	Bytes    []byte
	Array    [2]byte
	Long     [17]bool
	Map      map[int][]string
	TextKeys map[netip.Addr]bool
	Any      any
	Time     *time.Time
	Duration time.Duration
	Number   json.Number
	Raw      json.RawMessage
	Text     netip.Addr
	Suits    []suit
}

// suit is a byte that encodes itself.
type suit byte

func (suit) MarshalText() ([]byte, error) { return []byte("hearts"), nil }

type (
	left struct {
		Hidden, Ambiguous, Untagged, Promoted int
	}
	right struct {
		Ambiguous, Optional string
		Tagged              string `json:"Untagged"`
	}
	embedding struct {
		left
		*right
		*embedding //nolint:unused // makes the type recursive
		Point      `json:"at"`

		Hidden bool
	}
)

// Point has the name of a type of another package.
type Point struct{ Z int }

type tree map[string]tree

type page[T any] struct {
	Items []T
	Next  *page[T]
}

// rank is encoded as text only where it is addressable, and is decoded as a number.
type rank int

func (*rank) MarshalText() ([]byte, error) { return []byte("ace"), nil }

type card struct{ Rank rank }

type classes struct{ Hands map[string]card }

//nolint:revive // the first parameter is the object
func echo[T any](_ struct{}, _ context.Context, in T) (T, error) { return in, nil }

func classOf(methods ...actor.MethodOf[struct{}]) actor.Class {
	return actor.ClassOf(func(context.Context, actor.State) (object struct{}, _ error) { return object, nil }, methods...)
}

func testClasses() map[string]actor.Class {
	values := classOf(actor.Method("new", echo[struct{}]), actor.Method("play-card", echo[card]), actor.Method("move", echo[*Point]),
		actor.Method("secret", echo[chan int]).Internal())
	values.Channels = []actor.AnyChannel{
		actor.ChannelRef[tags]("tags"), actor.ChannelRef[kinds]("kinds"), actor.ChannelRef[embedding]("embedding"),
		actor.ChannelRef[tree]("tree"), actor.ChannelRef[page[image.Point]]("points"), actor.ChannelRef[page[Point]]("own/points"),
		actor.ChannelRef[classes]("classes"), actor.ChannelRef[card]("card"),
	}
	internal := values
	internal.Internal = true
	return map[string]actor.Class{"Values": values, "game/Plain": {}, "Internal": internal}
}

func TestDeclarations(t *testing.T) {
	got, err := Declarations(testClasses())
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		err = os.WriteFile("testdata/api.d.ts", []byte(got), 0o644)
	}
	if want, _ := os.ReadFile("testdata/api.d.ts"); got != string(want) || err != nil {
		t.Errorf("Declarations() differs from testdata/api.d.ts (%v); to see how, run the test with -update:\n%s", err, got)
	}
}

func TestUnsupportedTypes(t *testing.T) {
	_, err := Declarations(map[string]actor.Class{"Room": classOf(
		actor.Method("a", echo[page[func()]]), actor.Method("b", echo[map[Point]int]), actor.Method("c", echo[complex64]))})
	for _, want := range []string{"class Room, method a, argument, field Items: ", "func()", "map[typescript.Point]int", "complex64"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Declarations() = %v, want an error with %q", err, want)
		}
	}
}

// fill makes v and all that it contains non-zero, down to a depth.
func fill(v reflect.Value, depth int) {
	switch kind := v.Kind(); {
	case depth == 0:
	case kind == reflect.Struct:
		for _, f := range v.Fields() {
			fill(f, depth)
		}
	case !v.CanSet():
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), depth-1)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), depth-1)
	case kind == reflect.Map:
		element := reflect.New(v.Type().Elem()).Elem()
		fill(element, depth-1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), element)
	case v.CanInt():
		v.SetInt(1)
	}
}

// The compiler accepts what encoding/json writes. It would report a missing, excess or mistyped field.
func TestEncodedValuesHaveTheirTypes(t *testing.T) {
	const tsc = "../../../transport/client/js/node_modules/.bin/tsc"
	if _, err := os.Stat(tsc); err != nil || testing.Short() {
		t.Skip("needs npm packages: run make test-all")
	}
	module, err := Declarations(testClasses())
	if err != nil {
		t.Fatal(err)
	}
	add := func(channel string, value any) {
		data, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		module += fmt.Sprintf("void (%s satisfies Classes['Values']['channels'][%q])\n", data, channel)
	}
	add("embedding", embedding{right: &right{}})
	for _, channel := range testClasses()["Values"].Channels {
		for depth := range 4 {
			value := reflect.New(channel.Type())
			fill(value.Elem(), depth)
			if k, ok := reflect.TypeAssert[*kinds](value); ok && depth > 0 {
				k.Raw = json.RawMessage("[true]")
			}
			add(channel.Name(), value.Interface())
		}
	}
	file := filepath.Join(t.TempDir(), "values.ts")
	if err := os.WriteFile(file, []byte(module), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(tsc, "--strict", "--noEmit", "--lib", "es5", "--skipLibCheck", file).CombinedOutput(); err != nil {
		t.Errorf("tsc: %v\n%s\n%s", err, out, module)
	}
}
