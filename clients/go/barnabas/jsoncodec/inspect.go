// Finds the values that encoding/json would drop or change without an error when it encodes them.

package jsoncodec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// inspector checks a value that is being encoded.
type inspector struct {
	hasNilMap bool
	// path has the keys and indexes that lead to the current value. interfaces counts the interfaces that contain it.
	path       []step
	interfaces int
	// largeFloats has the paths of the floats that a reader would take for 64-bit integers.
	largeFloats [][]step
}

// step is a member's name, a map's key or an index.
type step struct {
	name  string
	key   reflect.Value
	index int
}

func (in *inspector) inspectAt(at step, value reflect.Value) error {
	in.path = append(in.path, at)
	err := in.inspect(value)
	in.path = in.path[:len(in.path)-1]
	return err
}

func (in *inspector) inspect(value reflect.Value) (err error) {
	if !value.IsValid() {
		return nil
	}
	if isMarshaler(value.Type()) || value.CanAddr() && isMarshaler(reflect.PointerTo(value.Type())) {
		return checkPromotedMarshaler(value)
	}
	if isMarshaler(reflect.PointerTo(value.Type())) && !in.needsNoMarshaler(value) {
		return fmt.Errorf("a %v in a map or interface would be encoded without its marshaler. Use a pointer", value.Type())
	}
	switch value.Kind() {
	case reflect.String:
		if !utf8.ValidString(value.String()) {
			return fmt.Errorf("%.50q is not valid UTF-8. Use []byte for binary data", value.String())
		}
	case reflect.Float32, reflect.Float64:
		if in.interfaces > 0 && math.Abs(value.Float()) >= maxExactInteger {
			in.largeFloats = append(in.largeFloats, append([]step(nil), in.path...))
		}
	case reflect.Pointer:
		return in.inspect(value.Elem())
	case reflect.Interface:
		in.interfaces++
		err = in.inspect(value.Elem())
		in.interfaces--
	case reflect.Slice, reflect.Array:
		for i := 0; i < value.Len() && err == nil && value.Type().Elem().Kind() != reflect.Uint8; i++ {
			err = in.inspectAt(step{index: i}, value.Index(i))
		}
	case reflect.Map:
		in.hasNilMap = in.hasNilMap || value.IsNil()
		for entry := value.MapRange(); err == nil && entry.Next(); {
			key := entry.Key()
			err = errors.Join(in.inspect(key), in.inspectAt(step{key: key}, entry.Value()))
		}
	case reflect.Struct:
		return in.inspectStruct(value)
	}
	return err
}

// needsNoMarshaler reports whether the schema allows the value's plain encoding, and a reader gets it back from that.
func (in *inspector) needsNoMarshaler(value reflect.Value) bool {
	isUnconstrained := in.interfaces > 0 || knownTypes[value.Type()] == "" && reflect.PointerTo(value.Type()).Implements(jsonMarshaler)
	if !isUnconstrained || !value.CanInterface() {
		return false
	}
	payload, err := json.Marshal(value.Interface())
	received := reflect.New(value.Type())
	return err == nil && json.Unmarshal(payload, received.Interface()) == nil && reflect.DeepEqual(received.Elem().Interface(), value.Interface())
}

func (in *inspector) inspectStruct(value reflect.Value) error {
	layout := layoutOf(value.Type())
	if layout.isOpaque && !value.IsZero() {
		return fmt.Errorf("a %v would be written as {}, because it has no exported fields. Convert it, or tag it `json:\"-\"`", value.Type())
	}
	if err := layout.dropped.Check(value); err != nil {
		return err
	}
	for _, member := range layout.members {
		// The value is invalid, and so skipped, if an embedded pointer is nil.
		field, _ := value.FieldByIndexErr(member.Index)
		err := in.inspectAt(step{name: member.name}, field)
		if member.omitsZero {
			err = errors.Join(err, checkOmittedAsZero(field))
		}
		if err != nil {
			return fmt.Errorf("field %s: %w", member.name, err)
		}
	}
	return nil
}

// checkOmittedAsZero rejects a value that omitzero omits because of its IsZero method, unless its JSON is that of the zero value.
func checkOmittedAsZero(field reflect.Value) error {
	if field = reflect.Indirect(field); !field.IsValid() || !field.CanInterface() || field.IsZero() || field.Type() == reflect.TypeFor[time.Time]() {
		return nil
	}
	given := reflect.New(field.Type())
	given.Elem().Set(field)
	if value, ok := given.Interface().(interface{ IsZero() bool }); !ok || !value.IsZero() {
		return nil
	}
	own, err := json.Marshal(given.Interface())
	zero, _ := json.Marshal(reflect.New(field.Type()).Interface())
	// A nil slice or map equals an empty one.
	asNil := strings.NewReplacer("[]", "null", "{}", "null").Replace
	if err != nil || asNil(string(own)) == asNil(string(zero)) {
		return nil
	}
	return fmt.Errorf("omitzero omits %.80s, which would be read as %.80s. Remove the option", own, zero)
}

// checkPromotedMarshaler rejects a struct that has the marshaler of an embedded field, such as a time.Time, if its
// other fields are set.
func checkPromotedMarshaler(value reflect.Value) error {
	if value = reflect.Indirect(value); value.Kind() != reflect.Struct || !value.CanInterface() {
		return nil
	}
	for _, index := range layoutOf(value.Type()).embeddedMarshalers {
		for _, member := range layoutOf(value.Type()).members {
			field, err := value.FieldByIndexErr(member.Index)
			if member.Index[0] == index || err != nil || field.IsZero() {
				continue
			}
			if keepsOnly(value, index) {
				return fmt.Errorf("field %s is set, but %v has the marshaler of its embedded %s, which omits it. Give the embedded field a name",
					member.name, value.Type(), value.Type().Field(index).Name)
			}
			break
		}
	}
	return nil
}

// keepsOnly reports whether a struct's JSON is that of its embedded field, does not depend on the other fields, and does
// not restore them. Otherwise the struct has methods of its own.
func keepsOnly(value reflect.Value, index int) bool {
	whole, bare, received := reflect.New(value.Type()), reflect.New(value.Type()), reflect.New(value.Type())
	whole.Elem().Set(value)
	own, err := json.Marshal(whole.Interface())
	if err != nil {
		return false
	}
	bare.Elem().Field(index).Set(value.Field(index))
	for _, part := range []reflect.Value{bare.Elem().Field(index).Addr(), bare} {
		if payload, err := json.Marshal(part.Interface()); err != nil || !bytes.Equal(payload, own) {
			return false
		}
	}
	// An unmarshaler that is promoted through a nil pointer or interface would panic.
	if kind := value.Field(index).Kind(); kind == reflect.Pointer || kind == reflect.Interface || json.Unmarshal(own, received.Interface()) != nil {
		return true
	}
	received.Elem().Field(index).Set(value.Field(index))
	return !reflect.DeepEqual(received.Interface(), whole.Interface())
}

// withFractions appends ".0" to the whole numbers at these paths, so that readers know that they are floats.
func withFractions(payload []byte, paths [][]step) ([]byte, error) {
	var tree any
	if err := unmarshalExactly(payload, &tree); err != nil {
		return nil, err
	}
	isChanged := false
	var mark func(node any, path []step) any
	mark = func(node any, path []step) any {
		switch node := node.(type) {
		case json.Number:
			if len(path) == 0 && !strings.ContainsAny(string(node), ".eE") {
				isChanged = true
				return node + ".0"
			}
		case []any:
			node[path[0].index] = mark(node[path[0].index], path[1:])
		case map[string]any:
			if item, ok := node[path[0].property()]; ok {
				node[path[0].property()] = mark(item, path[1:])
			}
		}
		return node
	}
	for _, path := range paths {
		tree = mark(tree, path)
	}
	if !isChanged {
		return payload, nil
	}
	return json.Marshal(tree)
}

// property returns the name that encoding/json gives the member or key.
func (s step) property() string {
	if !s.key.IsValid() {
		return s.name
	} else if s.key.Kind() == reflect.String {
		return s.key.String()
	} else if marshaler, ok := s.key.Interface().(encoding.TextMarshaler); ok {
		text, _ := marshaler.MarshalText() // It has succeeded for the payload.
		return string(text)
	} else if s.key.CanInt() {
		return strconv.FormatInt(s.key.Int(), 10)
	}
	return strconv.FormatUint(s.key.Uint(), 10)
}
