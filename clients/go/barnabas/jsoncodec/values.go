// Adjusts the payloads and numbers that encoding/json would read as other values without an error.

package jsoncodec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
)

// maxExactInteger is the end of the range in which a float64 has every integer.
const maxExactInteger = 1 << 53

// conformed checks the structure of a payload, and rewrites it only if it needs one of the conformer's changes.
func conformed(schema *jsonschema.Schema, payload []byte) ([]byte, error) {
	var tree any
	if err := unmarshalExactly(payload, &tree); err != nil {
		return nil, err
	}
	c := conformer{root: schema}
	tree, err := c.conform(schema, tree)
	if err != nil || !c.isChanged {
		return payload, err
	}
	return json.Marshal(tree)
}

func unmarshalExactly(payload []byte, target any) error {
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber()
	err := decoder.Decode(target)
	if err == nil && len(bytes.TrimSpace(payload[decoder.InputOffset():])) > 0 {
		return errors.New("it has data after the JSON value")
	}
	return err
}

// conformer replaces null maps by empty ones and integers such as 1.0 by 1, and removes unknown properties that
// encoding/json would take for known ones because it ignores case.
type conformer struct {
	root      *jsonschema.Schema
	isChanged bool
}

func (c *conformer) conform(schema *jsonschema.Schema, tree any) (_ any, err error) {
	isMap := schema.AdditionalProperties != nil && schema.AdditionalProperties.Not == nil
	switch node := tree.(type) {
	case nil:
		if schema.Type != "" && isMap {
			c.isChanged = true
			return map[string]any{}, nil
		} else if schema == c.root && len(schema.Required) > 0 {
			return nil, fmt.Errorf("the required field %q is missing", schema.Required[0])
		}
	case json.Number:
		if whole, ok := strings.CutSuffix(string(node), ".0"); ok && (schema.Type == "integer" || slices.Contains(schema.Types, "integer")) {
			c.isChanged = true
			return json.Number(whole), nil
		}
	case []any:
		if schema.MaxItems != nil && len(node) > *schema.MaxItems {
			return nil, fmt.Errorf("an array has %d items instead of %d", len(node), *schema.MaxItems)
		}
		for i := 0; schema.Items != nil && i < len(node) && err == nil; i++ {
			node[i], err = c.conform(schema.Items, node[i])
		}
	case map[string]any:
		if !isMap {
			return node, c.conformStruct(schema, node)
		}
		for key, item := range node {
			if node[key], err = c.conform(schema.AdditionalProperties, item); err != nil {
				break
			}
		}
	}
	return tree, err
}

func (c *conformer) conformStruct(schema *jsonschema.Schema, node map[string]any) (err error) {
	var unknown []string
	for key := range node {
		if schema.Properties[key] == nil {
			unknown = append(unknown, key)
		}
	}
	slices.Sort(unknown)
	for _, name := range schema.PropertyOrder {
		_, exists := node[name]
		for _, key := range unknown {
			if item, ok := node[key]; ok && strings.EqualFold(key, name) {
				if !exists {
					node[name], exists = item, true
				}
				delete(node, key)
				c.isChanged = true
			}
		}
		if node[name] == nil && !slices.Contains(schema.Required, name) {
			continue
		}
		if !exists && schema == c.root {
			return fmt.Errorf("the required field %q is missing", name)
		} else if !exists {
			continue
		}
		if node[name], err = c.conform(schema.Properties[name], node[name]); err != nil {
			return fmt.Errorf("field %s: %w", name, err)
		}
	}
	return nil
}

// restoreFloats replaces each json.Number in an interface by a float64, except for integers of 2^53 or more.
func restoreFloats(value reflect.Value) {
	if !value.IsValid() || reflect.PointerTo(value.Type()).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return
	}
	switch value.Kind() {
	case reflect.Interface:
		if number, ok := value.Interface().(json.Number); !ok {
			restoreFloats(value.Elem())
		} else if float, err := number.Float64(); err == nil && (math.Abs(float) < maxExactInteger || strings.ContainsAny(string(number), ".eE")) {
			value.Set(reflect.ValueOf(float))
		}
	case reflect.Pointer:
		restoreFloats(value.Elem())
	case reflect.Slice, reflect.Array:
		for i := 0; i < value.Len() && value.Type().Elem().Kind() != reflect.Uint8; i++ {
			restoreFloats(value.Index(i))
		}
	case reflect.Map:
		for key, item := range value.Seq2() {
			settable := reflect.New(item.Type()).Elem()
			settable.Set(item)
			restoreFloats(settable)
			value.SetMapIndex(key, settable)
		}
	case reflect.Struct:
		for _, member := range layoutOf(value.Type()).members {
			field, _ := value.FieldByIndexErr(member.Index)
			restoreFloats(field)
		}
	}
}
