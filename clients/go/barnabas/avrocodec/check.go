// Finds the values that hamba/avro would change or drop without an error. Mismatched types are left to it.

package avrocodec

import (
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/hamba/avro/v2"
)

func check(schema avro.Schema, value reflect.Value) error {
	if union, ok := schema.(*avro.UnionSchema); ok {
		return checkUnion(union, value)
	}
	for value.Kind() == reflect.Pointer || value.Kind() == reflect.Interface {
		value = value.Elem()
	}
	if !value.IsValid() {
		if schema.Type() == avro.Null {
			return nil
		}
		return fmt.Errorf("nil is not a value of %s", branchName(schema))
	}
	switch schema := deref(schema).(type) {
	case *avro.RecordSchema:
		return checkRecord(schema, value)
	case *avro.ArraySchema:
		for i := 0; value.Kind() == reflect.Slice && i < value.Len(); i++ {
			if err := check(schema.Items(), value.Index(i)); err != nil {
				return fmt.Errorf("item %d: %w", i, err)
			}
		}
	case *avro.MapSchema:
		if value.Kind() != reflect.Map {
			return nil
		}
		for key, item := range value.Seq2() {
			if err := errors.Join(checkScalar(schema, key), check(schema.Values(), item)); err != nil {
				return fmt.Errorf("key %v: %w", key, err)
			}
		}
	default:
		return checkScalar(schema, value)
	}
	return nil
}

func checkRecord(schema *avro.RecordSchema, value reflect.Value) error {
	checkMember := func(name string, member reflect.Value, mustExist bool) error {
		if index := fieldIndex(schema, name); index >= 0 {
			if err := check(schema.Fields()[index].Type(), member); err != nil {
				return fmt.Errorf("field %s: %w", name, err)
			}
		} else if mustExist {
			return fmt.Errorf("field %s is set, but record %s lacks it", name, schema.FullName())
		}
		return nil
	}
	if value.Kind() == reflect.Map && value.Type().Key().Kind() == reflect.String {
		for key, member := range value.Seq2() {
			if err := checkMember(key.String(), member, true); err != nil {
				return err
			}
		}
	}
	layout := layoutOf(value.Type())
	for name, field := range layout.members {
		member, err := value.FieldByIndexErr(field.Index)
		if err != nil {
			continue // An embedded pointer is nil.
		}
		if err := checkMember(name, member, isTagged(field) && !member.IsZero()); err != nil {
			return err
		}
	}
	return layout.droppedBy(schema).Check(value)
}

func checkUnion(union *avro.UnionSchema, value reflect.Value) error {
	if value.Kind() == reflect.Interface {
		value = value.Elem()
	}
	if !value.IsValid() || value.IsZero() {
		return nil
	}
	switch given := value.Interface().(type) {
	case avro.UnionConverter:
		inner, err := given.ToAny()
		if err != nil {
			return err
		}
		return checkUnion(union, reflect.Indirect(reflect.ValueOf(inner)))
	case map[string]any:
		for name, inner := range given {
			if branch, _ := union.Types().Get(name); branch != nil && (inner != nil || branch.Type() != avro.Array) {
				return check(branch, reflect.ValueOf(inner))
			}
			return nil
		}
		return errors.New("an empty map would be written as null. Use nil, or the name of a union branch as the only key")
	}
	// Each check applies only to the Go types that select its branch.
	for _, branch := range union.Types() {
		if branch.Type() == avro.Int && value.Kind() == reflect.Int64 {
			continue
		}
		if err := check(branch, value); err != nil {
			return err
		}
	}
	return nil
}

func checkScalar(schema avro.Schema, value reflect.Value) error {
	logical := logicalOf(schema)
	switch {
	case value.Kind() == reflect.String && !utf8.ValidString(value.String()):
		return fmt.Errorf("%.50q is not valid UTF-8", value.String())
	case schema.Type() == avro.Int && value.CanInt():
		number := value.Int()
		if value.Kind() == reflect.Int64 { // A time.Duration for time-millis.
			number /= int64(time.Millisecond)
		}
		if number != int64(int32(number)) {
			return fmt.Errorf("%v does not fit an Avro int", value)
		}
	case logical == nil:
	case logical.Type() == avro.Decimal && value.CanConvert(reflect.TypeFor[big.Rat]()):
		number, scale := value.Convert(reflect.TypeFor[big.Rat]()).Interface().(big.Rat), logical.(*avro.DecimalLogicalSchema).Scale()
		if digits, isExact := number.FloatPrec(); !isExact || digits > scale {
			return fmt.Errorf("%v does not fit a decimal with scale %d", &number, scale)
		}
	case logical.Type() == avro.Date && value.CanConvert(reflect.TypeFor[time.Time]()):
		given := value.Convert(reflect.TypeFor[time.Time]()).Interface().(time.Time)
		written := time.Unix(given.Unix()/86400*86400, 0).UTC()
		// A time of day selects its date in UTC, but midnight stands for the date in its own zone.
		hour, minute, second := given.Clock()
		if written.After(given) || hour+minute+second+given.Nanosecond() == 0 && written.Day() != given.Day() {
			return fmt.Errorf("%v would be written as %s. Use midnight in UTC for a date", given, written.Format(time.DateOnly))
		}
	}
	return nil
}
