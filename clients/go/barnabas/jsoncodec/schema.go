// Derives the schema of the JSON that encoding/json writes for a type.

package jsoncodec

import (
	"encoding"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/big"
	"reflect"
	"slices"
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
	for _, member := range layoutOf(t).members {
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
