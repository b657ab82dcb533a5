// Derives the schema of the JSON that encoding/json writes for a type.

package jsoncodec

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/jsonschema-go/jsonschema"
)

var (
	jsonMarshaler = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
	knownTypes    = map[reflect.Type]string{
		reflect.TypeFor[time.Time](): "string", reflect.TypeFor[slog.Level](): "string",
		reflect.TypeFor[big.Int](): "integer", reflect.TypeFor[json.Number](): "number",
	}
)

func isMarshaler(t reflect.Type) bool {
	return t.Implements(jsonMarshaler) || t.Implements(textMarshaler)
}

// schemaOf takes the types that contain t, to detect recursion.
func schemaOf(t reflect.Type, outer []reflect.Type) (*jsonschema.Schema, error) {
	if slices.Contains(outer, t) {
		return nil, fmt.Errorf("type %v is recursive", t)
	}
	outer = append(outer, t)
	switch kind := t.Kind(); {
	case knownTypes[t] != "":
		return &jsonschema.Schema{Type: knownTypes[t]}, nil
	case reflect.PointerTo(t).Implements(jsonMarshaler):
		return &jsonschema.Schema{}, nil
	case reflect.PointerTo(t).Implements(textMarshaler):
		return &jsonschema.Schema{Type: "string"}, nil
	case kind == reflect.Struct:
		return structSchema(t, outer)
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !isMarshaler(reflect.PointerTo(t.Elem())):
		return nullable(&jsonschema.Schema{Type: "string"}), nil // base64
	case kind != reflect.Pointer && kind != reflect.Slice && kind != reflect.Array && kind != reflect.Map:
		return jsonschema.ForType(t, nil)
	}
	elem, err := schemaOf(t.Elem(), outer)
	if err != nil {
		return nil, err
	}
	switch t.Kind() {
	case reflect.Pointer:
		return nullable(elem), nil
	case reflect.Slice:
		return nullable(&jsonschema.Schema{Type: "array", Items: elem}), nil
	case reflect.Array:
		size := t.Len()
		return &jsonschema.Schema{Type: "array", Items: elem, MinItems: &size, MaxItems: &size}, nil
	default:
		return &jsonschema.Schema{Type: "object", AdditionalProperties: elem}, nil
	}
}

func nullable(schema *jsonschema.Schema) *jsonschema.Schema {
	if schema.Type != "" {
		schema.Type, schema.Types = "", []string{"null", schema.Type}
	}
	return schema
}

func structSchema(t reflect.Type, outer []reflect.Type) (*jsonschema.Schema, error) {
	schema := &jsonschema.Schema{Type: "object", AdditionalProperties: &jsonschema.Schema{Not: &jsonschema.Schema{}}}
	if t.NumField() > 0 {
		schema.Properties = map[string]*jsonschema.Schema{}
	}
	for _, member := range membersOf(t) {
		if member.isAmbiguous {
			return nil, fmt.Errorf("%v has several fields named %q, which encoding/json omits", t, member.name)
		}
		property, err := schemaOf(member.Type, outer)
		if err != nil {
			return nil, err
		}
		if member.isQuoted {
			property = &jsonschema.Schema{Type: "string"}
			if member.Type.Kind() == reflect.Pointer {
				nullable(property)
			}
		}
		property.Description = member.Tag.Get("jsonschema")
		schema.Properties[member.name] = property
		schema.PropertyOrder = append(schema.PropertyOrder, member.name)
		if !member.isOptional {
			schema.Required = append(schema.Required, member.name)
		}
	}
	return schema, nil
}

// member is a struct field that encoding/json writes.
type member struct {
	reflect.StructField
	name string
	// Among fields of one name, the lowest rank wins: the least nested, and then the tagged.
	rank                              int
	isOptional, isQuoted, isAmbiguous bool
}

var memberCache sync.Map // reflect.Type -> []member

func membersOf(t reflect.Type) (members []member) {
	if cached, ok := memberCache.Load(t); ok {
		return cached.([]member)
	}
	all := candidates(t, nil)
	for i, own := range all {
		isHidden := false
		for j, other := range all {
			if i != j && other.name == own.name {
				isHidden = isHidden || other.rank < own.rank
				own.isAmbiguous = own.isAmbiguous || other.rank == own.rank
			}
		}
		if !isHidden {
			members = append(members, own)
		}
	}
	memberCache.Store(t, members)
	return members
}

// candidates lists the fields of a struct and of those that it embeds.
func candidates(t reflect.Type, outer []reflect.Type) (members []member) {
	for i := 0; i < t.NumField() && !slices.Contains(outer, t); i++ {
		field := t.Field(i)
		base, tag := field.Type, strings.Split(field.Tag.Get("json"), ",")
		if base.Kind() == reflect.Pointer {
			base = base.Elem()
		}
		isEmbedded := field.Anonymous && base.Kind() == reflect.Struct
		switch {
		case field.Tag.Get("json") == "-" || !field.IsExported() && !isEmbedded:
		case isEmbedded && tag[0] == "":
			for _, inner := range candidates(base, append(outer, t)) {
				inner.Index, inner.rank = append([]int{i}, inner.Index...), inner.rank+2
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
			own.isOptional = slices.Contains(tag[1:], "omitempty") || slices.Contains(tag[1:], "omitzero")
			members = append(members, own)
		}
	}
	return members
}
