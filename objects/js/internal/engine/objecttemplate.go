package engine

import (
	"errors"
	"fmt"
	"slices"

	lib "modernc.org/libquickjs"
)

// ObjectTemplate creates and inspects instances of a class without running JavaScript. The class
// must keep all its state in private fields. A template is valid as long as its VM.
type ObjectTemplate struct {
	vm       *VM
	template shapeTemplate
	fields   []privateField
}

type privateField struct {
	atom uint32
	slot int
}

// NewObjectTemplate returns a template for objects like sample. It takes ownership of sample, which
// user code must not have seen. names lists private fields, such as "#url". The template's methods
// identify a field by its index in names.
func (vm *VM) NewObjectTemplate(sample Value, names ...string) (*ObjectTemplate, error) {
	if !sample.IsObject() || objectOf(sample).Fclass_id != lib.EJS_CLASS_OBJECT {
		return nil, errors.New("engine: create instance template: the sample is not an ordinary object")
	}
	t := &ObjectTemplate{vm: vm, template: shapeTemplate{objectOf(sample), vm.Object()}}
	properties := t.template.object.properties()
	for _, name := range names {
		slot := slices.IndexFunc(properties, func(p shapeProperty) bool {
			text, isString := vm.atomCharacters(p.atom)
			return !isString && utf8Of(text) == name
		})
		if slot < 0 {
			return nil, fmt.Errorf("engine: create instance template: the sample has no private field %s", name)
		}
		t.fields = append(t.fields, privateField{properties[slot].atom, slot})
	}
	return t, vm.takeDeferredError()
}

// New returns a new instance. It assigns values to the fields in order, and takes ownership of the
// values. Any remaining fields are undefined.
func (t *ObjectTemplate) New(values ...Value) (Value, error) {
	if !t.vm.usable() {
		return Value{}, t.vm.unusable()
	}
	v, err := t.vm.newWithShape(t.template)
	for i, value := range values {
		if err != nil {
			value.Free()
		} else {
			*objectOf(v).slot(t.fields[i].slot) = value.js()
		}
	}
	return v, err
}

// Matches reports whether v is an instance of the class or of a subclass.
func (t *ObjectTemplate) Matches(v Value) bool {
	if !v.IsObject() || !t.vm.usable() {
		return false
	}
	properties := objectOf(v).properties()
	for _, f := range t.fields {
		if f.slot >= len(properties) || properties[f.slot].atom != f.atom {
			return false
		}
	}
	return true
}

// Field returns a field of v, for which Matches must be true. The result is borrowed, and is valid
// only until JavaScript next runs.
func (t *ObjectTemplate) Field(v Value, number int) Value {
	return t.vm.value(*objectOf(v).slot(t.fields[number].slot))
}

// SetField sets a field of v, for which Matches must be true. It takes ownership of w.
func (t *ObjectTemplate) SetField(v Value, number int, w Value) {
	old := t.Field(v, number)
	*objectOf(v).slot(t.fields[number].slot) = w.js()
	old.Free()
}
