// Typed keys and values in Confluent's wire format: a zero byte, the id of a registered schema, and the payload.

package barnabas

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	pb "barnabas.example/client/barnabas/v1"
)

const schemaHeaderBytes = 5

// Schema is a schema in the form that the registry takes.
type Schema struct {
	// Type is "AVRO", "JSON" or "PROTOBUF".
	Type string
	// Text is JSON, or for Protobuf a FileDescriptorProto in base64.
	Text string
	// Imports has the schemas that this one refers to. Each is registered with its name as the subject.
	Imports []Import
}

// Import is a schema that another one refers to by name.
type Import struct {
	Name   string
	Schema Schema
}

// A Codec converts payloads. The packages avrocodec, jsoncodec and protocodec provide one each.
type Codec[T any] interface {
	Schema() Schema
	Encode(T) ([]byte, error)
	// Decoder returns the function for payloads that were written with this schema.
	Decoder(writer string) (func([]byte) (T, error), error)
}

// An indexer is a codec whose payloads start with the position of their type in its schema, which may differ from the
// position in the registered version.
type indexer interface {
	Indexes(schema string) ([]byte, error)
}

// A legacyProvider is a codec for whose type release 0.2 may have derived another schema.
type legacyProvider[T any] interface {
	// Legacy returns the codec for that schema, or nil.
	Legacy() Codec[T]
}

// framing has the header of each record, and the number of leading payload bytes that it replaces.
type framing[T any] struct {
	legacy   Codec[T] // set if the header names the schema of release 0.2
	header   []byte
	replaced int
}

// SerdeConfig configures a [Serde]. Topic is required.
type SerdeConfig struct {
	Topic string
	// Key converts keys instead of values.
	Key bool
	// LookUpOnly makes encoding fail unless the schema is registered already.
	LookUpOnly bool
}

// Serde converts the values or keys of one topic. It is safe for concurrent use. A value or record that does not match
// gives [ErrInvalid]; other errors come from the registry.
type Serde[T any] struct {
	client   *Client
	config   SerdeConfig
	codec    Codec[T]
	schema   Schema
	subject  string
	indexer  indexer
	framing  atomic.Pointer[framing[T]]
	decoders sync.Map // schema id -> func([]byte) (T, error)
}

// NewSerde returns a Serde. Nothing is sent until its first use.
func NewSerde[T any](client *Client, config SerdeConfig, codec Codec[T]) *Serde[T] {
	s := &Serde[T]{client: client, config: config, codec: codec, schema: codec.Schema()}
	s.subject = config.Topic + "-" + s.part()
	s.indexer, _ = codec.(indexer)
	return s
}

func (s *Serde[T]) part() string {
	if s.config.Key {
		return "key"
	}
	return "value"
}

// Encode returns the bytes for a [Message]. The first call registers the schema.
func (s *Serde[T]) Encode(ctx context.Context, value T) ([]byte, error) {
	if s.config.Topic == "" {
		return nil, invalid("SerdeConfig.Topic is required")
	}
	frame := s.framing.Load()
	codec := s.codec
	if frame != nil && frame.legacy != nil {
		codec = frame.legacy
	}
	payload, err := codec.Encode(value)
	if err != nil {
		return nil, cannot(fmt.Sprintf("encode a %s for subject %q", s.part(), s.subject), mismatch(err))
	}
	if frame == nil {
		if frame, err = s.newFraming(ctx); err != nil {
			return nil, err
		}
		if s.framing.Store(frame); frame.legacy != nil {
			return s.Encode(ctx, value)
		}
	}
	return slices.Concat(frame.header, payload[frame.replaced:]), nil
}

// writerVersion uses the schema that release 0.2 derived if the subject has it, and cannot get the current one. It
// then returns the codec for that schema too.
func (s *Serde[T]) writerVersion(ctx context.Context) (*pb.SchemaVersion, Codec[T], error) {
	var legacy Codec[T]
	if provider, ok := s.codec.(legacyProvider[T]); ok {
		legacy = provider.Legacy()
	}
	// A new id would move each key to another partition, so the current schema is registered only as the last resort.
	version, err := s.publish(ctx, s.subject, s.schema, s.config.LookUpOnly || legacy != nil && s.config.Key)
	if err == nil || legacy == nil || !isFinal(err) {
		return version, nil, err
	}
	version, legacyErr := s.publish(ctx, s.subject, legacy.Schema(), true)
	if legacyErr == nil || !isFinal(legacyErr) {
		return version, legacy, legacyErr
	}
	if s.config.Key && !s.config.LookUpOnly {
		version, err = s.publish(ctx, s.subject, s.schema, false)
	}
	return version, nil, err
}

// isFinal reports whether the registry has rejected a request, as opposed to a timeout or an outage.
func isFinal(err error) bool { return details(err).Code != "" && !details(err).Retriable }

func (s *Serde[T]) newFraming(ctx context.Context) (*framing[T], error) {
	version, legacy, err := s.writerVersion(ctx)
	header := binary.BigEndian.AppendUint32([]byte{0}, uint32(version.GetId()))
	if err != nil || s.indexer == nil {
		return &framing[T]{header: header, legacy: legacy}, err
	}
	registered, err := s.fetchSchema(ctx, version.GetId())
	if err != nil {
		return nil, err
	}
	own, err := s.indexer.Indexes(s.schema.Text)
	if err != nil {
		return nil, err
	}
	indexes, err := s.indexer.Indexes(registered.GetText())
	return &framing[T]{header: append(header, indexes...), replaced: len(own)}, err
}

// Decode returns the record's value or key. A tombstone is an error, so check for a nil Value first.
func (s *Serde[T]) Decode(ctx context.Context, record *Record) (T, error) {
	data := record.Value
	if s.config.Key {
		data = record.Key
	}
	value, err := s.decode(ctx, data)
	if err != nil {
		err = cannot(fmt.Sprintf("decode the %s at offset %d of topic %q, partition %d", s.part(), record.Offset, record.Topic, record.Partition), err)
	}
	return value, err
}

func (s *Serde[T]) decode(ctx context.Context, data []byte) (value T, err error) {
	if len(data) < schemaHeaderBytes || data[0] != 0 {
		return value, final("INVALID_RECORD", "it does not start with a schema id")
	}
	id := int32(binary.BigEndian.Uint32(data[1:]))
	decoder, ok := s.decoders.Load(id)
	if !ok {
		if decoder, err = s.fetchDecoder(ctx, id); err != nil {
			return value, err
		}
		s.decoders.Store(id, decoder)
	}
	if value, err = decoder.(func([]byte) (T, error))(data[schemaHeaderBytes:]); err != nil {
		return value, mismatch(err)
	}
	return value, nil
}

func mismatch(err error) error { return final("INVALID_RECORD", "%v", err) }

func schemaType(name string) pb.SchemaType {
	return pb.SchemaType(pb.SchemaType_value["SCHEMA_TYPE_"+name])
}

func (s *Serde[T]) fetchSchema(ctx context.Context, id int32) (*pb.Schema, error) {
	what, response := fmt.Sprintf("fetch schema %d", id), &pb.GetSchemaResponse{}
	err := s.client.request(ctx, what, func(ctx context.Context) error {
		request := &pb.GetSchemaRequest{Id: id, Serialized: true, Resolved: ptr(true)}
		return s.client.attempt(ctx, what, pb.SchemaService_GetSchema_FullMethodName, request, response)
	})
	return response.Schema, err
}

func (s *Serde[T]) fetchDecoder(ctx context.Context, id int32) (func([]byte) (T, error), error) {
	writer, err := s.fetchSchema(ctx, id)
	if details(err).Code == "RESOURCE_NOT_FOUND" {
		return nil, mismatch(err)
	} else if err != nil {
		return nil, err
	}
	if found := cmp.Or(writer.GetType(), pb.SchemaType_SCHEMA_TYPE_AVRO); found != schemaType(s.schema.Type) {
		return nil, final("INVALID_RECORD", "its schema %d is a %v", id, found)
	}
	decoder, err := s.codec.Decoder(writer.GetText())
	if err != nil {
		return nil, mismatch(err)
	}
	return decoder, nil
}

func (s *Serde[T]) publish(ctx context.Context, subject string, schema Schema, lookUpOnly bool) (version *pb.SchemaVersion, err error) {
	message := &pb.Schema{Type: schemaType(schema.Type), Text: schema.Text}
	for _, imported := range schema.Imports {
		if version, err = s.publish(ctx, imported.Name, imported.Schema, lookUpOnly); err != nil {
			return nil, err
		}
		message.References = append(message.References, &pb.SchemaReference{Name: imported.Name, Subject: imported.Name, Version: version.GetVersion()})
	}
	what := fmt.Sprintf("get a schema id for subject %q", subject)
	err = s.client.request(ctx, what, func(ctx context.Context) (err error) {
		// Registering a known Protobuf file could add a version that differs only in its message indexes.
		if lookUpOnly || s.indexer != nil {
			response := &pb.LookupSchemaResponse{}
			err = s.client.attempt(ctx, what, pb.SchemaService_LookupSchema_FullMethodName, &pb.LookupSchemaRequest{Subject: subject, Schema: message}, response)
			version = response.Version
			if lookUpOnly || details(err).Code != "RESOURCE_NOT_FOUND" {
				return err
			}
		}
		response := &pb.RegisterSchemaResponse{}
		err = s.client.attempt(ctx, what, pb.SchemaService_RegisterSchema_FullMethodName, &pb.RegisterSchemaRequest{Subject: subject, Schema: message}, response)
		version = response.Version
		return err
	})
	return version, err
}
