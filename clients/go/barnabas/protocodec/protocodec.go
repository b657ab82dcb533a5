// Package protocodec is the codec of a [barnabas.Serde] for Protobuf messages.
//
// A payload starts with the path to its message type in the file: a count and the indexes, as zigzag varints.
package protocodec

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"barnabas.example/client/barnabas"
)

var errIndexes = errors.New("its Protobuf message indexes are invalid")

type codec[T proto.Message] struct {
	kind   protoreflect.MessageType
	schema barnabas.Schema
	prefix []byte
}

// New returns the codec for a generated message type, as in New[*shoppb.Order]().
func New[T proto.Message]() (barnabas.Codec[T], error) {
	var zero T
	kind := zero.ProtoReflect().Type()
	var path []int
	for d := protoreflect.Descriptor(kind.Descriptor()); d.Parent() != nil; d = d.Parent() {
		path = slices.Insert(path, 0, d.Index())
	}
	prefix := []byte{0}
	if !slices.Equal(path, []int{0}) {
		prefix = binary.AppendVarint(nil, int64(len(path)))
		for _, index := range path {
			prefix = binary.AppendVarint(prefix, int64(index))
		}
	}
	schema, err := schemaOf(kind.Descriptor().ParentFile())
	return codec[T]{kind, schema, prefix}, err
}

func schemaOf(file protoreflect.FileDescriptor) (barnabas.Schema, error) {
	data, err := proto.Marshal(protodesc.ToFileDescriptorProto(file))
	schema := barnabas.Schema{Type: "PROTOBUF", Text: base64.StdEncoding.EncodeToString(data)}
	for i := 0; i < file.Imports().Len() && err == nil; i++ {
		if other := file.Imports().Get(i); !strings.HasPrefix(other.Path(), "google/protobuf/") {
			imported := barnabas.Import{Name: other.Path()}
			imported.Schema, err = schemaOf(other.FileDescriptor)
			schema.Imports = append(schema.Imports, imported)
		}
	}
	return schema, err
}

func (c codec[T]) Schema() barnabas.Schema { return c.schema }

func (c codec[T]) Encode(value T) ([]byte, error) {
	return proto.MarshalOptions{}.MarshalAppend(slices.Clone(c.prefix), value)
}

func (c codec[T]) Decoder(writer string) (func([]byte) (T, error), error) {
	file := &descriptorpb.FileDescriptorProto{}
	data, err := base64.StdEncoding.DecodeString(writer)
	if err == nil {
		err = proto.Unmarshal(data, file)
	}
	return func(payload []byte) (value T, err error) {
		name, rest, err := readName(file, payload)
		if err != nil {
			return value, err
		}
		// Protobuf would parse another message type without an error. The package may differ, as it is not on the wire.
		if wanted := c.kind.Descriptor(); name != string(wanted.Name()) {
			return value, fmt.Errorf("it is a message of type %s, not %s", name, wanted.FullName())
		}
		value = c.kind.New().Interface().(T)
		return value, proto.Unmarshal(rest, value)
	}, err
}

func readName(file *descriptorpb.FileDescriptorProto, payload []byte) (name string, rest []byte, err error) {
	count, size := binary.Varint(payload)
	messages := file.MessageType
	if size <= 0 || count < 0 || len(messages) == 0 {
		return "", nil, errIndexes
	}
	name, rest = messages[0].GetName(), payload[size:]
	for range count {
		index, size := binary.Varint(rest)
		if size <= 0 || index < 0 || index >= int64(len(messages)) {
			return "", nil, errIndexes
		}
		name, messages, rest = messages[index].GetName(), messages[index].NestedType, rest[size:]
	}
	return name, rest, nil
}
