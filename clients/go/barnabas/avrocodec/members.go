// Matches the fields of a struct with those of a record, as hamba/avro does.

package avrocodec

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/hamba/avro/v2"

	"barnabas.example/client/barnabas/internal/fields"
)

type layout struct {
	// members has the fields by their Avro names.
	members map[string]reflect.StructField
	// others has the fields that have a name but are not written under it: embedded ones, and the losers of conflicts.
	others  []reflect.StructField
	dropped fields.Dropped
}

var (
	layoutCache sync.Map // reflect.Type -> *layout
	noLayout    = &layout{}
)

// layoutOf returns an empty layout unless the type is a struct.
func layoutOf(t reflect.Type) *layout {
	if t == nil || t.Kind() != reflect.Struct {
		return noLayout
	}
	if cached, ok := layoutCache.Load(t); ok {
		return cached.(*layout)
	}
	l := &layout{members: map[string]reflect.StructField{}}
	// The first field of a name wins, in breadth-first order.
	structs := []reflect.StructField{{Type: t}}
	for next := 0; next < len(structs); next++ {
		outer := structs[next]
		for i := range outer.Type.NumField() {
			field := outer.Type.Field(i)
			field.Index = slices.Concat(outer.Index, field.Index)
			base := field.Type
			if base.Kind() == reflect.Pointer {
				base = base.Elem()
			}
			_, isTaken := l.members[nameOf(field)]
			switch {
			case field.Anonymous && base.Kind() == reflect.Struct:
				l.others = append(l.others, field)
				if !slices.ContainsFunc(structs, func(one reflect.StructField) bool { return one.Type == base }) {
					structs = append(structs, reflect.StructField{Type: base, Index: field.Index})
				}
			case nameOf(field) == "-":
			case !field.IsExported():
				l.dropped.AddIfTaggedUnexported(field, "avro")
			case field.Anonymous && isTagged(field):
				l.dropped.Add(field, embeddedReason)
			case field.Anonymous || isTaken:
				l.others = append(l.others, field)
			default:
				l.members[nameOf(field)] = field
			}
		}
	}
	layoutCache.Store(t, l)
	return l
}

const embeddedReason = "it is embedded. Give it a name"

func isTagged(field reflect.StructField) bool { return field.Tag.Get("avro") != "" }

func nameOf(field reflect.StructField) string {
	if tag, ok := field.Tag.Lookup("avro"); ok {
		name, _, _ := strings.Cut(tag, ",")
		return name
	}
	return field.Name
}

// droppedBy lists the fields that are meant for the record, but would not be written. An untagged field that resembles
// none of the record's is not meant for it.
func (l *layout) droppedBy(schema *avro.RecordSchema) fields.Dropped {
	dropped := slices.Clone(l.dropped)
	for _, field := range l.others {
		winner, isTaken := l.members[nameOf(field)]
		if !field.Anonymous && isTaken && fieldIndex(schema, nameOf(field)) >= 0 {
			dropped.AddConflict(field, winner, nameOf(field))
		} else if field.Anonymous && l.unmatchedLike(schema, nameOf(field)) != "" {
			dropped.Add(field, embeddedReason)
		}
	}
	for name, field := range l.members {
		if fieldIndex(schema, name) >= 0 {
			continue
		}
		if like := l.unmatchedLike(schema, name); like != "" {
			dropped.Add(field, "the record calls it "+like+". Tag it `avro:\""+like+"\"`")
		}
	}
	return dropped
}

// unmatchedLike returns the name of a record field that no member supplies, and whose name or alias resembles this one.
func (l *layout) unmatchedLike(schema *avro.RecordSchema, name string) string {
	resembles := func(other string) bool {
		return strings.EqualFold(strings.ReplaceAll(name, "_", ""), strings.ReplaceAll(other, "_", ""))
	}
	for _, field := range schema.Fields() {
		if _, isMatched := l.members[field.Name()]; !isMatched && (resembles(field.Name()) || slices.ContainsFunc(field.Aliases(), resembles)) {
			return field.Name()
		}
	}
	return ""
}
