package engine

import (
	"errors"
	"fmt"
	"slices"

	lib "modernc.org/libquickjs"
)

// Mold makes and reads instances of a class without running JavaScript.
// It is for classes of the host whose state is all in private fields. It lasts as long as its VM.
type Mold struct {
	vm       *VM
	template template
	fields   []field
}

// field is a private field, and where instances have it.
type field struct {
	atom uint32
	slot int
}

// Mold returns a mold for objects like sample, which it takes over and no program may have seen. Its fields are numbered in the
// order of names, such as "#url".
func (vm *VM) Mold(sample Value, names ...string) (*Mold, error) {
	if !sample.IsObject() || objectOf(sample).Fclass_id != lib.EJS_CLASS_OBJECT {
		return nil, errors.New("engine: make a mold: the sample is no ordinary object")
	}
	m := &Mold{vm: vm, template: template{objectOf(sample), vm.Object()}}
	properties := m.template.object.properties()
	for _, name := range names {
		slot := slices.IndexFunc(properties, func(p property) bool {
			text, isString := vm.atomCharacters(p.atom)
			return !isString && utf8Of(text) == name
		})
		if slot < 0 {
			return nil, fmt.Errorf("engine: make a mold: the sample has no private field %s", name)
		}
		m.fields = append(m.fields, field{properties[slot].atom, slot})
	}
	return m, vm.takeFault()
}

// New returns an instance whose first fields have these values, which it takes over. All others are undefined.
func (m *Mold) New(values ...Value) (Value, error) {
	if !m.vm.usable() {
		return Value{}, m.vm.unusable()
	}
	v, err := m.vm.another(m.template)
	for i, value := range values {
		if err != nil {
			value.Free()
		} else {
			*objectOf(v).slot(m.fields[i].slot) = value.js()
		}
	}
	return v, err
}

// Fits reports whether v has the fields, as instances of the class and of its subclasses do.
func (m *Mold) Fits(v Value) bool {
	if !v.IsObject() || !m.vm.usable() {
		return false
	}
	properties := objectOf(v).properties()
	for _, f := range m.fields {
		if f.slot >= len(properties) || properties[f.slot].atom != f.atom {
			return false
		}
	}
	return true
}

// Field returns a field of a value that fits. It is borrowed until JavaScript runs.
func (m *Mold) Field(v Value, number int) Value {
	return m.vm.value(*objectOf(v).slot(m.fields[number].slot))
}

// SetField sets a field of a value that fits, and takes w over.
func (m *Mold) SetField(v Value, number int, w Value) {
	old := m.Field(v, number)
	*objectOf(v).slot(m.fields[number].slot) = w.js()
	old.Free()
}
