// Parses and inspects schemas, and encodes their default values.

package avrocodec

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/hamba/avro/v2"
)

// exactDefault is the property that keeps a field's default as JSON text, because the parser rounds large numbers.
const exactDefault = "barnabas.default"

// parse keeps the names of each schema apart, because its versions share them. A writer's defaults are not needed, and
// the parser rejects some that other languages accept.
func parse(text string, keepDefaults bool) (avro.Schema, error) {
	if json.Valid([]byte(text)) {
		tree := parseJSON(text)
		markDefaults(tree, keepDefaults)
		text = formatJSON(tree)
	}
	return avro.ParseWithCache(text, "", &avro.SchemaCache{})
}

func markDefaults(tree any, keep bool) {
	switch node := tree.(type) {
	case []any:
		for _, child := range node {
			markDefaults(child, keep)
		}
	case map[string]any:
		if value, ok := node["default"]; ok && keep {
			node[exactDefault] = formatJSON(value)
		} else {
			delete(node, "default")
		}
		for _, key := range []string{"type", "fields", "items", "values"} {
			markDefaults(node[key], keep)
		}
	}
}

// parseJSON requires valid JSON.
func parseJSON(text string) (tree any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&tree)
	return tree
}

// formatJSON cannot fail for a result of parseJSON.
func formatJSON(tree any) string {
	text, _ := json.Marshal(tree)
	return string(text)
}

func defaultOf(field *avro.Field) any {
	text, _ := field.Prop(exactDefault).(string)
	return parseJSON(text)
}

// appendDefault encodes a default, which the parser has validated.
func appendDefault(out []byte, schema avro.Schema, value any) []byte {
	switch schema := deref(schema).(type) {
	case *avro.UnionSchema:
		return appendDefault(append(out, 0), schema.Types()[0], value)
	case *avro.EnumSchema:
		return binary.AppendVarint(out, int64(slices.Index(schema.Symbols(), value.(string))))
	case *avro.FixedSchema:
		return append(out, append(latin1(value.(string)), make([]byte, schema.Size())...)[:schema.Size()]...)
	case *avro.ArraySchema:
		for _, item := range value.([]any) {
			out = appendDefault(binary.AppendVarint(out, 1), schema.Items(), item)
		}
		return append(out, 0)
	case *avro.MapSchema:
		for key, item := range value.(map[string]any) {
			out = appendDefault(appendBytes(binary.AppendVarint(out, 1), []byte(key)), schema.Values(), item)
		}
		return append(out, 0)
	case *avro.RecordSchema:
		for _, field := range schema.Fields() {
			member, ok := value.(map[string]any)[field.Name()]
			if !ok {
				member = defaultOf(field)
			}
			out = appendDefault(out, field.Type(), member)
		}
		return out
	}
	switch value := value.(type) {
	case bool:
		if value {
			return append(out, 1)
		}
		return append(out, 0)
	case string:
		if schema.Type() == avro.Bytes {
			return appendBytes(out, latin1(value))
		}
		return appendBytes(out, []byte(value))
	case json.Number:
		float, _ := value.Float64()
		if schema.Type() == avro.Float || schema.Type() == avro.Double {
			return appendFloat(out, schema.Type(), float)
		}
		if integer, err := value.Int64(); err == nil {
			return binary.AppendVarint(out, integer)
		}
		return binary.AppendVarint(out, int64(float))
	}
	return out
}

func latin1(text string) (data []byte) {
	for _, character := range text {
		data = append(data, byte(character))
	}
	return data
}

func appendBytes(out, data []byte) []byte {
	return append(binary.AppendVarint(out, int64(len(data))), data...)
}

func appendFloat(out []byte, kind avro.Type, value float64) []byte {
	if kind == avro.Float {
		return binary.LittleEndian.AppendUint32(out, math.Float32bits(float32(value)))
	}
	return binary.LittleEndian.AppendUint64(out, math.Float64bits(value))
}

func deref(schema avro.Schema) avro.Schema {
	if ref, ok := schema.(*avro.RefSchema); ok {
		return ref.Schema()
	}
	return schema
}

func logicalOf(schema avro.Schema) avro.LogicalSchema {
	if typed, ok := schema.(avro.LogicalTypeSchema); ok {
		return typed.Logical()
	}
	return nil
}

// fullName is empty unless the schema is a record, enum or fixed.
func fullName(schema avro.Schema) string {
	if named, ok := deref(schema).(avro.NamedSchema); ok {
		return named.FullName()
	}
	return ""
}

func branchName(schema avro.Schema) string {
	if name := fullName(schema); name != "" {
		return name
	}
	return schema.String()
}

func fieldIndex(record *avro.RecordSchema, name string) int {
	return slices.IndexFunc(record.Fields(), func(field *avro.Field) bool { return field.Name() == name })
}
