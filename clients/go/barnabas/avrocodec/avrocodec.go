// Package avrocodec is the codec of a [barnabas.Serde] for Avro. Struct fields are matched by their avro tags.
package avrocodec

import (
	"fmt"
	"reflect"

	"github.com/hamba/avro/v2"

	"barnabas.example/client/barnabas"
)

type codec[T any] struct {
	text   string
	schema avro.Schema
}

// New returns the codec for T with this schema. Records of other versions are resolved to it by Avro's rules.
func New[T any](schema string) (barnabas.Codec[T], error) {
	parsed, err := parse(schema, true)
	if err != nil {
		return nil, fmt.Errorf("avrocodec: invalid schema: %w", err)
	}
	return codec[T]{schema, parsed}, nil
}

// api lifts the default limit of 1 MiB on strings to the size of the largest record.
var api = avro.Config{MaxByteSliceSize: 64 << 20, MaxSliceAllocSize: 64 << 20}.Freeze()

func (c codec[T]) Schema() barnabas.Schema { return barnabas.Schema{Type: "AVRO", Text: c.text} }

func (c codec[T]) Encode(value T) ([]byte, error) {
	if err := check(c.schema, reflect.ValueOf(value)); err != nil {
		return nil, err
	}
	return api.Marshal(c.schema, value)
}

func (c codec[T]) Named() (string, barnabas.Schema) { return fullName(c.schema), c.Schema() }

func (codec[T]) NameReader(writer string) (func([]byte) (string, error), error) {
	written, err := parse(writer, false)
	return func(payload []byte) (string, error) {
		r := newResolver(payload)
		name := fullName(r.branch(written))
		return name, r.err
	}, err
}

func (c codec[T]) Decoder(writer string) (func([]byte) (T, error), error) {
	written, err := parse(writer, false)
	return func(payload []byte) (value T, err error) {
		r := newResolver(payload)
		resolved := r.value(make([]byte, 0, len(payload)), c.schema, written, reflect.TypeFor[T]())
		if r.err != nil {
			return value, r.err
		}
		err = api.Unmarshal(c.schema, resolved, &value)
		return value, err
	}, err
}
