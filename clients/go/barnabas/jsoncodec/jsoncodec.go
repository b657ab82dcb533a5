// Package jsoncodec is the codec of a [barnabas.Serde] for JSON with a schema that is derived from a Go type.
package jsoncodec

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/google/jsonschema-go/jsonschema"

	"barnabas.example/client/barnabas"
)

type codec[T any] struct {
	schema *jsonschema.Schema
	name   string
	// Only the schema of an event type has the name as its title.
	text, titledText string
}

// New returns the codec for T. Fields are required unless their json tag has omitempty or omitzero.
func New[T any]() (barnabas.Codec[T], error) {
	t := reflect.TypeFor[T]()
	schema, err := schemaOf(t, nil)
	if err != nil {
		return nil, fmt.Errorf("jsoncodec: cannot derive a schema: %w", err)
	}
	schema.Schema = "https://json-schema.org/draft/2020-12/schema"
	text, err := json.Marshal(schema)
	if err != nil {
		return nil, err
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	schema.Title = t.Name()
	titled, err := json.Marshal(schema)
	return codec[T]{schema, t.Name(), string(text), string(titled)}, err
}

func (c codec[T]) Schema() barnabas.Schema { return barnabas.Schema{Type: "JSON", Text: c.text} }

func (c codec[T]) Named() (string, barnabas.Schema) {
	return c.name, barnabas.Schema{Type: "JSON", Text: c.titledText}
}

func (codec[T]) NameReader(writer string) (func([]byte) (string, error), error) {
	var schema struct{ Title string }
	err := json.Unmarshal([]byte(writer), &schema)
	return func([]byte) (string, error) { return schema.Title, nil }, err
}

// Encode writes a nil map as an empty object, and a large whole float in an interface with a fraction.
func (c codec[T]) Encode(value T) ([]byte, error) {
	// Marshalers with a pointer receiver are called only for addressable values.
	payload, err := json.Marshal(&value)
	if err != nil {
		return nil, err
	}
	var in inspector
	if err := in.inspect(reflect.ValueOf(&value)); err != nil {
		return nil, err
	}
	if in.hasNilMap {
		payload, err = conformed(c.schema, payload)
	}
	if err == nil && len(in.largeFloats) > 0 {
		return withFractions(payload, in.largeFloats)
	}
	return payload, err
}

// Decoder ignores unknown fields, which a newer writer may have added, but not missing ones at the top level. As in
// encoding/json, null or a missing nested field leaves the zero value.
func (c codec[T]) Decoder(string) (func([]byte) (T, error), error) { return c.decode, nil }

func (c codec[T]) decode(payload []byte) (value T, err error) {
	if payload, err = conformed(c.schema, payload); err != nil {
		return value, err
	}
	err = unmarshalExactly(payload, &value)
	restoreFloats(reflect.ValueOf(&value))
	return value, err
}
