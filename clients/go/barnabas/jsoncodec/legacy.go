// Release 0.2 derived another schema for types with marshalers, ",string" and some embedded fields. Subjects still have it.

package jsoncodec

import (
	"bytes"
	"encoding/json"
	"reflect"

	"github.com/google/jsonschema-go/jsonschema"

	"barnabas.example/client/barnabas"
)

type legacyCodec[T any] struct {
	codec[T]
	text string
}

// Legacy returns the codec for the schema that release 0.2 derived, or nil if that is the same schema.
func (c codec[T]) Legacy() barnabas.Codec[T] {
	types := map[reflect.Type]*jsonschema.Schema{reflect.TypeFor[[]byte](): {Types: []string{"null", "string"}}}
	schema, err := jsonschema.For[T](&jsonschema.ForOptions{TypeSchemas: types})
	if err != nil {
		return nil // That release rejected the type.
	}
	schema.Schema = c.schema.Schema
	text, err := json.Marshal(schema)
	if err != nil || string(text) == c.text {
		return nil
	}
	return legacyCodec[T]{c, string(text)}
}

func (c legacyCodec[T]) Schema() barnabas.Schema { return barnabas.Schema{Type: "JSON", Text: c.text} }

// Encode writes the bytes of release 0.2, which did not call marshalers with a pointer receiver, unless they lose data.
func (c legacyCodec[T]) Encode(value T) ([]byte, error) {
	current, err := c.codec.Encode(value)
	if err != nil {
		return nil, err
	}
	legacy, err := json.Marshal(value)
	if err != nil || bytes.Equal(legacy, current) {
		return current, nil
	}
	if received, err := c.decode(legacy); err == nil {
		if again, err := c.codec.Encode(received); err == nil && bytes.Equal(again, current) {
			return legacy, nil
		}
	}
	return current, nil
}
