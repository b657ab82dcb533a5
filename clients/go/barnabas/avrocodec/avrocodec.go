// Package avrocodec is the codec of a [barnabas.Serde] for Avro. Struct fields are matched by their avro tags.
package avrocodec

import (
	"bytes"
	"fmt"

	"github.com/hamba/avro/v2"

	"barnabas.example/client/barnabas"
)

type codec[T any] struct {
	text   string
	schema avro.Schema
}

// New returns the codec for T with this schema. Records of other versions are resolved to it by Avro's rules.
func New[T any](schema string) (barnabas.Codec[T], error) {
	parsed, err := parse(schema)
	if err != nil {
		return nil, fmt.Errorf("avrocodec: invalid schema: %w", err)
	}
	return codec[T]{schema, parsed}, nil
}

// parse keeps the names of each schema apart, because its versions share them.
func parse(text string) (avro.Schema, error) {
	return avro.ParseWithCache(text, "", &avro.SchemaCache{})
}

// api lifts the default limit of 1 MiB on strings to the size of the largest record.
var api = avro.Config{MaxByteSliceSize: 64 << 20, MaxSliceAllocSize: 64 << 20}.Freeze()

func (c codec[T]) Schema() barnabas.Schema { return barnabas.Schema{Type: "AVRO", Text: c.text} }

func (c codec[T]) Encode(value T) ([]byte, error) { return api.Marshal(c.schema, value) }

func (c codec[T]) Decoder(writer string) (func([]byte) (T, error), error) {
	written, err := parse(writer)
	if err != nil {
		return nil, err
	}
	resolved, err := avro.NewSchemaCompatibility().Resolve(c.schema, written)
	if err != nil {
		return nil, err
	}
	return func(payload []byte) (value T, err error) {
		// Unmarshal would accept a truncated payload.
		reader := avro.NewReader(bytes.NewReader(payload), 512, avro.WithReaderConfig(api))
		reader.ReadVal(resolved, &value)
		return value, reader.Error
	}, nil
}
