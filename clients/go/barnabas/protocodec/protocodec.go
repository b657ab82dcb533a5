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
	kind      protoreflect.MessageType
	schema    barnabas.Schema
	file      *descriptorpb.FileDescriptorProto
	prefix    []byte
	localName string // without the package
}

// New returns the codec for a generated message type, as in New[*shoppb.Order]().
func New[T proto.Message]() (barnabas.Codec[T], error) {
	var zero T
	kind := zero.ProtoReflect().Type()
	schema, err := schemaOf(kind.Descriptor().ParentFile())
	if err != nil {
		return nil, err
	}
	name := strings.TrimPrefix(string(kind.Descriptor().FullName()), string(kind.Descriptor().ParentFile().Package())+".")
	c := codec[T]{kind: kind, localName: name, schema: schema, file: protodesc.ToFileDescriptorProto(kind.Descriptor().ParentFile())}
	c.prefix, err = c.Indexes(schema.Text)
	return c, err
}

// Indexes returns the encoded path to the message type in a version of its file.
func (c codec[T]) Indexes(schema string) ([]byte, error) {
	file, err := parseFile(schema)
	if err != nil {
		return nil, err
	}
	if path := indexesOf(file, c.localName); path != nil {
		return path, nil
	}
	return nil, fmt.Errorf("protocodec: the registered schema has no message %s", c.localName)
}

// indexesOf returns nil if the file has no such message.
func indexesOf(file *descriptorpb.FileDescriptorProto, localName string) []byte {
	messages, names := file.MessageType, strings.Split(localName, ".")
	path := binary.AppendVarint(nil, int64(len(names)))
	for _, name := range names {
		index := slices.IndexFunc(messages, func(m *descriptorpb.DescriptorProto) bool { return m.GetName() == name })
		if index < 0 {
			return nil
		} else if index == 0 && len(names) == 1 {
			return []byte{0}
		}
		messages, path = messages[index].NestedType, binary.AppendVarint(path, int64(index))
	}
	return path
}

func parseFile(text string) (*descriptorpb.FileDescriptorProto, error) {
	file := &descriptorpb.FileDescriptorProto{}
	data, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		err = proto.Unmarshal(data, file)
	}
	return file, err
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

func (c codec[T]) Named() (string, barnabas.Schema) {
	return string(c.kind.Descriptor().FullName()), c.schema
}

func (codec[T]) NameReader(writer string) (func([]byte) (string, error), error) {
	file, err := parseFile(writer)
	return func(payload []byte) (string, error) {
		name, _, err := readName(file, payload)
		return strings.TrimPrefix(file.GetPackage()+"."+name, "."), err
	}, err
}

func (c codec[T]) Decoder(writer string) (func([]byte) (T, error), error) {
	file, err := parseFile(writer)
	return func(payload []byte) (value T, err error) {
		name, rest, err := readName(file, payload)
		if err != nil {
			return value, err
		}
		// Protobuf would parse another message type without an error. The package may differ, as it is not on the wire.
		if name != c.localName && !c.hasMoved(file, name) {
			return value, fmt.Errorf("it is a message of type %s, not %s", name, c.kind.Descriptor().FullName())
		}
		value = c.kind.New().Interface().(T)
		return value, proto.Unmarshal(rest, value)
	}, err
}

// hasMoved reports whether the message was moved into or out of another one, so that neither file has both names.
func (c codec[T]) hasMoved(writer *descriptorpb.FileDescriptorProto, written string) bool {
	isSameEnd := strings.HasSuffix(written, "."+c.localName) || strings.HasSuffix(c.localName, "."+written)
	return isSameEnd && indexesOf(writer, c.localName) == nil && indexesOf(c.file, written) == nil
}

func readName(file *descriptorpb.FileDescriptorProto, payload []byte) (name string, rest []byte, err error) {
	count, size := binary.Varint(payload)
	messages := file.MessageType
	if size <= 0 || count < 0 || len(messages) == 0 {
		return "", nil, errIndexes
	}
	if rest = payload[size:]; count == 0 {
		return messages[0].GetName(), rest, nil
	}
	for range count {
		index, size := binary.Varint(rest)
		if size <= 0 || index < 0 || index >= int64(len(messages)) {
			return "", nil, errIndexes
		}
		message := messageAt(messages, int(index))
		name, messages, rest = name+"."+message.GetName(), message.NestedType, rest[size:]
	}
	return name[1:], rest, nil
}

// messageAt allows for a writer that has counted map entry types before the messages, if it can mean only one message.
// The registry lists entry types last.
func messageAt(messages []*descriptorpb.DescriptorProto, index int) *descriptorpb.DescriptorProto {
	isEntry := func(m *descriptorpb.DescriptorProto) bool { return m.GetOptions().GetMapEntry() }
	if isEntry(messages[index]) {
		if declared := slices.IndexFunc(messages, isEntry); declared == 1 || declared > 1 && index == len(messages)-1 {
			return messages[declared-1]
		}
	}
	return messages[index]
}
