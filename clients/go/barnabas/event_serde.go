// Topics with several event types. Subjects follow Confluent's TopicRecordNameStrategy.

package barnabas

import (
	"context"
	"fmt"
	"reflect"
	"slices"
)

// A NamedCodec can tell its type from others. The codecs of avrocodec, jsoncodec and protocodec implement it.
type NamedCodec interface {
	// Named returns the full name of the type, and a schema that contains the name.
	Named() (string, Schema)
	// NameReader returns the function that names the type of payloads that were written with this schema.
	NameReader(writer string) (func([]byte) (string, error), error)
}

// EventType is one of the types of an [EventSerde]. Create it with [Event].
type EventType struct {
	kind  reflect.Type
	codec Codec[any]
	named NamedCodec
}

// Event declares T as an event type. Its name is that of the Avro record or Protobuf message, or for JSON that of T.
func Event[T any](codec Codec[T]) EventType {
	named, _ := codec.(NamedCodec)
	return EventType{reflect.TypeFor[T](), untypedCodec[T]{codec}, named}
}

// EventSerde converts the values of a topic that has several event types, each with the subject TOPIC-NAME. It is safe
// for concurrent use, and returns the same errors as [Serde].
type EventSerde struct {
	names   []string
	writers map[reflect.Type]*Serde[any]
	reader  *Serde[any]
}

// NewEventSerde returns an EventSerde. The types must have distinct names and Go types, and the same format.
func NewEventSerde(client *Client, config SerdeConfig, types ...EventType) (*EventSerde, error) {
	if len(types) == 0 {
		return nil, invalid("NewEventSerde requires at least one event type")
	}
	s := &EventSerde{writers: map[reflect.Type]*Serde[any]{}}
	for _, event := range types {
		if event.named == nil {
			return nil, invalid("the codec of event type %v does not implement NamedCodec", event.kind)
		}
		name, schema := event.named.Named()
		if name == "" || slices.Contains(s.names, name) || s.writers[event.kind] != nil {
			return nil, invalid("event type %v (%q) needs its own name and Go type", event.kind, name)
		}
		if format := types[0].codec.Schema().Type; schema.Type != format {
			return nil, invalid("event type %s has the format %s, but the first has %s", name, schema.Type, format)
		}
		writer := NewSerde(client, config, event.codec)
		writer.schema, writer.subject = schema, config.Topic+"-"+name
		writer.indexer, _ = event.named.(indexer)
		s.names, s.writers[event.kind] = append(s.names, name), writer
	}
	s.reader = NewSerde[any](client, config, dispatcher{types[0].codec, slices.Clone(types), s.names})
	return s, nil
}

// Encode returns the bytes for a [Message]. The first call for each type registers its schema.
func (s *EventSerde) Encode(ctx context.Context, event any) ([]byte, error) {
	writer := s.writers[reflect.TypeOf(event)]
	if writer == nil {
		return nil, mismatch(fmt.Errorf("cannot encode a %T: it is not among the event types %v", event, s.names))
	}
	return writer.Encode(ctx, event)
}

// Decode returns a value of one of the event types, for a type switch. A record of another type gives [ErrInvalid].
func (s *EventSerde) Decode(ctx context.Context, record *Record) (any, error) {
	return s.reader.Decode(ctx, record)
}

// dispatcher decodes each payload with the codec of its type.
type dispatcher struct {
	Codec[any]
	types []EventType
	names []string
}

func (d dispatcher) Decoder(writer string) (func([]byte) (any, error), error) {
	nameOf, err := d.types[0].named.NameReader(writer)
	decoders, errs := make([]func([]byte) (any, error), len(d.types)), make([]error, len(d.types))
	for i, event := range d.types {
		decoders[i], errs[i] = event.codec.Decoder(writer)
	}
	return func(payload []byte) (any, error) {
		name, err := nameOf(payload)
		if err != nil {
			return nil, err
		}
		index := slices.Index(d.names, name)
		if index < 0 {
			return nil, fmt.Errorf("its type %q is not among the event types %v", name, d.names)
		} else if errs[index] != nil {
			return nil, errs[index]
		}
		return decoders[index](payload)
	}, err
}

type untypedCodec[T any] struct{ Codec[T] }

func (c untypedCodec[T]) Encode(value any) ([]byte, error) { return c.Codec.Encode(value.(T)) }

func (c untypedCodec[T]) Decoder(writer string) (func([]byte) (any, error), error) {
	decode, err := c.Codec.Decoder(writer)
	return func(payload []byte) (any, error) { return decode(payload) }, err
}
