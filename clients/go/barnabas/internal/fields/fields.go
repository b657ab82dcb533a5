// Package fields finds the struct fields that an encoder would drop although the program means them to be written.
//
// A field is omitted on purpose if its tag is "-", if it is unexported and has no tag, if a field of the same Go name
// hides it, or if an empty struct takes its name.
package fields

import (
	"fmt"
	"reflect"
)

type droppedField struct {
	field  reflect.StructField
	winner []int // the index of the field that is written in its place, if any
	reason string
}

// Dropped lists fields of one struct type. Their indexes lead from that struct through any embedded ones.
type Dropped []droppedField

// Add adds a field that is never written. The reason includes the remedy.
func (d *Dropped) Add(field reflect.StructField, reason string) {
	*d = append(*d, droppedField{field: field, reason: reason})
}

// AddIfTaggedUnexported adds a field whose tag has no effect because the field is unexported.
func (d *Dropped) AddIfTaggedUnexported(field reflect.StructField, tagKey string) {
	if tag := field.Tag.Get(tagKey); !field.IsExported() && tag != "" && tag != "-" {
		d.Add(field, "it is unexported. Export it, or remove its "+tagKey+" tag")
	}
}

// AddConflict adds a field whose name in the payload belongs to the winner, unless the winner hides it on purpose.
func (d *Dropped) AddConflict(field, winner reflect.StructField, name string) {
	isEmpty := winner.Type.Size() == 0 || winner.Type.Kind() == reflect.Pointer && winner.Type.Elem().Size() == 0
	if field.Name != winner.Name && !isEmpty || len(field.Index) <= len(winner.Index) {
		*d = append(*d, droppedField{field, winner.Index, fmt.Sprintf("field %s has the name %q too. Rename one", winner.Name, name)})
	}
}

// Check returns an error if one of the fields is set.
func (d Dropped) Check(value reflect.Value) error {
	for _, one := range d {
		field, err := value.FieldByIndexErr(one.field.Index)
		if err != nil || field.IsZero() { // The error means that an embedded pointer is nil.
			continue
		}
		if winner, err := value.FieldByIndexErr(one.winner); one.winner != nil && err == nil && winner.Comparable() && winner.Equal(field) {
			continue
		}
		return fmt.Errorf("field %s of %v is set, but would not be written, because %s", one.field.Name, value.Type(), one.reason)
	}
	return nil
}
