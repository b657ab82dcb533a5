// Selects and names the fields of a struct, as encoding/json does.

package jsoncodec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"barnabas.example/client/barnabas/internal/fields"
)

// member is a struct field that encoding/json writes.
type member struct {
	reflect.StructField
	name string
	// Among fields of one name, the lowest rank wins: the least nested, and then the tagged.
	rank                            int
	isOptional, isQuoted, omitsZero bool
}

type layout struct {
	members []member
	dropped fields.Dropped
	// embeddedMarshalers has the indexes of the embedded fields whose marshaler the struct may have.
	embeddedMarshalers []int
	// isOpaque means that the struct has state, but no exported field.
	isOpaque bool
}

var layoutCache sync.Map // reflect.Type -> *layout

func layoutOf(t reflect.Type) *layout {
	if cached, ok := layoutCache.Load(t); ok {
		return cached.(*layout)
	}
	l := &layout{}
	all := l.candidates(t, nil, nil)
	for i, own := range all {
		rivals := slices.DeleteFunc(slices.Delete(slices.Clone(all), i, i+1), func(other member) bool { return other.name != own.name })
		if len(rivals) == 0 {
			l.members = append(l.members, own)
			continue
		}
		switch best := slices.MinFunc(rivals, func(a, b member) int { return a.rank - b.rank }); {
		case own.rank < best.rank:
			l.members = append(l.members, own)
		case own.rank == best.rank:
			l.dropped.Add(own.StructField, fmt.Sprintf("encoding/json omits all of the several fields named %q. Rename one", own.name))
		default:
			l.dropped.AddConflict(own.StructField, best.StructField, own.name)
		}
	}
	for i := range t.NumField() {
		if field := t.Field(i); field.Anonymous && field.IsExported() && (isMarshaler(field.Type) || isMarshaler(reflect.PointerTo(field.Type))) {
			l.embeddedMarshalers = append(l.embeddedMarshalers, i)
		}
	}
	// A lock is not data.
	l.isOpaque = t.PkgPath() != "sync" && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
	layoutCache.Store(t, l)
	return l
}

// candidates lists the fields of a struct and of those that it embeds. index is the position of the struct itself.
func (l *layout) candidates(t reflect.Type, index []int, outer []reflect.Type) (members []member) {
	for i := 0; i < t.NumField() && !slices.Contains(outer, t); i++ {
		field := t.Field(i)
		field.Index = slices.Concat(index, field.Index)
		base, tag := field.Type, strings.Split(field.Tag.Get("json"), ",")
		if base.Kind() == reflect.Pointer {
			base = base.Elem()
		}
		if strings.ContainsFunc(tag[0], isUnusualInName) {
			tag[0] = writtenName(tag[0])
		}
		isEmbedded := field.Anonymous && base.Kind() == reflect.Struct
		switch {
		case field.Tag.Get("json") == "-":
		case !field.IsExported() && !isEmbedded:
			l.dropped.AddIfTaggedUnexported(field, "json")
		case isEmbedded && tag[0] == "":
			for _, inner := range l.candidates(base, field.Index, append(outer, t)) {
				inner.rank += 2
				inner.isOptional = inner.isOptional || base != field.Type
				members = append(members, inner)
			}
		default:
			own := member{StructField: field, name: cmp.Or(tag[0], field.Name)}
			if tag[0] == "" {
				own.rank = 1
			}
			isScalar := base.Kind() <= reflect.Float64 || base.Kind() == reflect.String
			own.isQuoted = slices.Contains(tag[1:], "string") && isScalar && !isMarshaler(reflect.PointerTo(base))
			own.omitsZero = slices.Contains(tag[1:], "omitzero")
			own.isOptional = own.omitsZero || slices.Contains(tag[1:], "omitempty")
			members = append(members, own)
		}
	}
	return members
}

// writtenName returns the name that encoding/json takes from a tag, or "" if it ignores it. Go releases differ in that.
func writtenName(name string) string {
	probe := reflect.StructField{Name: "Probe", Type: reflect.TypeFor[int](), Tag: reflect.StructTag("json:" + strconv.Quote(name))}
	data, err := json.Marshal(reflect.New(reflect.StructOf([]reflect.StructField{probe})).Interface())
	var written map[string]int
	if err != nil || json.Unmarshal(data, &written) != nil {
		return ""
	}
	for key := range written {
		if key != probe.Name {
			return key
		}
	}
	return ""
}

// isUnusualInName reports the characters for which encoding/json may ignore the name in a tag.
func isUnusualInName(character rune) bool {
	return !unicode.IsLetter(character) && !unicode.IsDigit(character) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", character)
}
