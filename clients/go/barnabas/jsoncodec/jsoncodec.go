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
	text     string
	required []string
}

// New returns the codec for T. Fields are required unless their json tag has omitempty or omitzero.
func New[T any]() (barnabas.Codec[T], error) {
	// encoding/json writes a []byte in base64, and not as the array that its kind suggests.
	types := map[reflect.Type]*jsonschema.Schema{reflect.TypeFor[[]byte](): {Types: []string{"null", "string"}}}
	schema, err := jsonschema.For[T](&jsonschema.ForOptions{TypeSchemas: types})
	if err != nil {
		return nil, fmt.Errorf("jsoncodec: cannot derive a schema: %w", err)
	}
	schema.Schema = "https://json-schema.org/draft/2020-12/schema"
	text, err := json.Marshal(schema)
	return codec[T]{string(text), schema.Required}, err
}

func (c codec[T]) Schema() barnabas.Schema { return barnabas.Schema{Type: "JSON", Text: c.text} }

func (codec[T]) Encode(value T) ([]byte, error) { return json.Marshal(value) }

// Decoder ignores unknown fields, which a newer writer may have added, but not missing ones.
func (c codec[T]) Decoder(string) (func([]byte) (T, error), error) {
	return func(payload []byte) (value T, err error) {
		var fields map[string]json.RawMessage
		if len(c.required) > 0 {
			if err := json.Unmarshal(payload, &fields); err != nil {
				return value, err
			}
		}
		for _, name := range c.required {
			if _, ok := fields[name]; !ok {
				return value, fmt.Errorf("the required field %q is missing", name)
			}
		}
		err = json.Unmarshal(payload, &value)
		return value, err
	}, nil
}
