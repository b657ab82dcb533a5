// Schema resolution: rewrites a payload from the writer's schema to the reader's. The resolution of hamba/avro does not
// terminate on recursive records, and selects the wrong branch of some unions.

package avrocodec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/hamba/avro/v2"
)

const (
	maxEmptyItems = 1_000_000
	maxDepth      = 10_000
)

var errTruncated = errors.New("it is truncated")

// promotions are in order of preference.
var promotions = map[avro.Type][]avro.Type{
	avro.Int: {avro.Long, avro.Double, avro.Float}, avro.Long: {avro.Double, avro.Float}, avro.Float: {avro.Double},
	avro.String: {avro.Bytes}, avro.Bytes: {avro.String},
}

// resolver keeps its first error, and reads nothing after it.
type resolver struct {
	input          []byte
	remainingItems int
	depth          int
	err            error
}

func newResolver(payload []byte) *resolver {
	return &resolver{input: payload, remainingItems: len(payload) + maxEmptyItems}
}

func (r *resolver) fail(format string, args ...any) {
	if r.err == nil {
		r.input, r.err = nil, fmt.Errorf(format, args...)
	}
}

func (r *resolver) long() int64 {
	value, size := binary.Varint(r.input)
	if size <= 0 {
		r.fail("%w", errTruncated)
		return 0
	}
	r.input = r.input[size:]
	return value
}

func (r *resolver) take(size int64) (data []byte) {
	if size < 0 || size > int64(len(r.input)) {
		r.fail("%w", errTruncated)
		return nil
	}
	data, r.input = r.input[:size], r.input[size:]
	return data
}

func pick[T any](r *resolver, items []T) (item T) {
	index := r.long()
	if index < 0 || index >= int64(len(items)) {
		r.fail("it has the invalid union or enum index %d", index)
		return item
	}
	return items[index]
}

// branch reads the index of the branch if the schema is a union.
func (r *resolver) branch(writer avro.Schema) avro.Schema {
	if union, ok := writer.(*avro.UnionSchema); ok {
		writer = pick(r, union.Types())
	}
	return deref(writer)
}

// value appends the next value to out. target is the Go type that will receive it, or nil if that is not known.
func (r *resolver) value(out []byte, reader, writer avro.Schema, target reflect.Type) []byte {
	if writer = r.branch(writer); r.err != nil {
		return out
	}
	branches := []avro.Schema{reader}
	union, isUnion := reader.(*avro.UnionSchema)
	if isUnion {
		branches = union.Types()
	}
	index := match(branches, writer)
	if index < 0 {
		r.fail("a value was written as %s, which the reader's %s cannot hold", branchName(writer), branchName(reader))
		return out
	}
	if isUnion {
		out = binary.AppendVarint(out, int64(index))
	}
	for target != nil && target.Kind() == reflect.Pointer {
		target = target.Elem()
	}
	switch own := deref(branches[index]).(type) {
	case *avro.RecordSchema:
		return r.record(out, own, writer.(*avro.RecordSchema), target)
	case *avro.ArraySchema:
		return r.blocks(out, false, own.Items(), writer.(*avro.ArraySchema).Items(), elemOf(target))
	case *avro.MapSchema:
		return r.blocks(out, true, own.Values(), writer.(*avro.MapSchema).Values(), elemOf(target))
	case *avro.FixedSchema:
		return append(out, r.take(int64(own.Size()))...)
	case *avro.EnumSchema:
		symbol := pick(r, writer.(*avro.EnumSchema).Symbols())
		if index = slices.Index(own.Symbols(), symbol); index < 0 {
			index = slices.Index(own.Symbols(), own.Default())
		}
		if index < 0 {
			r.fail("the reader's enum %s lacks the symbol %s", own.FullName(), symbol)
		}
		return binary.AppendVarint(out, int64(index))
	default:
		return r.primitive(out, own.Type(), writer.Type(), target)
	}
}

func (r *resolver) primitive(out []byte, reader, writer avro.Type, target reflect.Type) []byte {
	switch writer {
	case avro.Boolean:
		return append(out, r.take(1)...)
	case avro.Int, avro.Long:
		number := r.long()
		if reader == avro.Float || reader == avro.Double {
			return appendFloat(out, reader, float64(number))
		}
		if target != nil && overflows(reflect.Zero(target), number) {
			r.fail("%d does not fit the Go type %v", number, target)
		}
		return binary.AppendVarint(out, number)
	case avro.Float:
		if data := r.take(4); r.err == nil {
			return appendFloat(out, reader, float64(math.Float32frombits(binary.LittleEndian.Uint32(data))))
		}
	case avro.Double:
		return append(out, r.take(8)...)
	case avro.String, avro.Bytes:
		return appendBytes(out, r.take(r.long()))
	}
	return out
}

func overflows(target reflect.Value, number int64) bool {
	return target.CanInt() && target.OverflowInt(number) || target.CanUint() && (number < 0 || target.OverflowUint(uint64(number)))
}

func elemOf(target reflect.Type) reflect.Type {
	if target != nil && (target.Kind() == reflect.Slice || target.Kind() == reflect.Map) {
		return target.Elem()
	}
	return nil
}

func (r *resolver) blocks(out []byte, hasKeys bool, reader, writer avro.Schema, target reflect.Type) []byte {
	for count := r.long(); count != 0; count = r.long() {
		if count < 0 { // The size of the block follows.
			count = -count
			r.long()
		}
		if count < 0 || count > int64(r.remainingItems) {
			r.fail("it has too many items for its size")
		}
		r.remainingItems -= int(count)
		for out = binary.AppendVarint(out, count); count > 0 && r.err == nil; count-- {
			if hasKeys {
				out = appendBytes(out, r.take(r.long()))
			}
			out = r.value(out, reader, writer, target)
		}
	}
	return append(out, 0)
}

func (r *resolver) record(out []byte, reader, writer *avro.RecordSchema, target reflect.Type) []byte {
	if r.depth++; r.depth > maxDepth {
		r.fail("it has more than %d levels of records", maxDepth)
	}
	own, members := reader.Fields(), layoutOf(target).members
	encoded := make([][]byte, len(own))
	for index, field := range writer.Fields() {
		if index >= len(own) || own[index].Name() != field.Name() {
			index = fieldIndex(reader, field.Name())
		}
		if index < 0 {
			index = slices.IndexFunc(own, func(f *avro.Field) bool {
				return slices.Contains(f.Aliases(), field.Name()) && fieldIndex(writer, f.Name()) < 0
			})
		}
		if index < 0 {
			r.value(nil, field.Type(), field.Type(), nil)
		} else {
			encoded[index] = r.value([]byte{}, own[index].Type(), field.Type(), members[own[index].Name()].Type)
		}
	}
	for index, field := range own {
		if encoded[index] != nil {
			out = append(out, encoded[index]...)
		} else if field.HasDefault() {
			out = appendDefault(out, field.Type(), defaultOf(field))
		} else {
			r.fail("field %s.%s is missing in the writer's schema, and has no default", reader.Name(), field.Name())
		}
	}
	r.depth--
	return out
}

// match returns the index of the reader's branch for a written type, or -1.
func match(branches []avro.Schema, writer avro.Schema) int {
	find := func(kind avro.Type, hasName func(own, written avro.NamedSchema) bool) int {
		return slices.IndexFunc(branches, func(branch avro.Schema) bool {
			branch = deref(branch)
			named, isNamed := branch.(avro.NamedSchema)
			return branch.Type() == kind && keepsValues(branch, writer) && (!isNamed || hasName(named, writer.(avro.NamedSchema)))
		})
	}
	if index := find(writer.Type(), func(own, written avro.NamedSchema) bool { return own.FullName() == written.FullName() }); index >= 0 {
		return index
	}
	for _, kind := range promotions[writer.Type()] {
		if index := find(kind, nil); index >= 0 {
			return index
		}
	}
	return find(writer.Type(), func(own, written avro.NamedSchema) bool {
		return own.Name() == written.Name() || slices.Contains(own.Aliases(), written.FullName())
	})
}

// keepsValues is false for another size, scale or time unit.
func keepsValues(reader, writer avro.Schema) bool {
	if fixed, ok := reader.(*avro.FixedSchema); ok && fixed.Size() != writer.(*avro.FixedSchema).Size() {
		return false
	}
	own, written := logicalOf(reader), logicalOf(writer)
	if own == nil || written == nil {
		return true
	}
	if strings.TrimPrefix(string(own.Type()), "local-") != strings.TrimPrefix(string(written.Type()), "local-") {
		return false
	}
	decimal, ok := own.(*avro.DecimalLogicalSchema)
	return !ok || decimal.Scale() == written.(*avro.DecimalLogicalSchema).Scale()
}
