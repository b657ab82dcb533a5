// The Go library as a party of the matrix. See main.ts for the input and output. programs.ts generates the cases.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"os"
	"reflect"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"barnabas.example/client/barnabas"
)

type serde struct {
	encode func(context.Context, any) ([]byte, error)
	decode func(context.Context, *barnabas.Record) (any, error)
}

type sample struct{ written, read any }

type testCase struct {
	writer, reader serde
	samples        []sample
}

type record struct {
	Case   int    `json:"case"`
	Sample int    `json:"sample"`
	Hex    string `json:"hex"`
	Error  string `json:"error"`
}

var (
	client = must(barnabas.Connect(""))
	cases  []testCase
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func ptr[T any](value T) *T { return &value }

func float(text string) float64 { return must(strconv.ParseFloat(text, 64)) }

func decimal(text string) *big.Rat {
	value := new(big.Rat)
	return must(value, value.UnmarshalText([]byte(text)))
}

func message(value proto.Message, text string) any {
	return must(value, protojson.Unmarshal([]byte(text), value))
}

func single[T any](topic string, codec barnabas.Codec[T]) serde {
	s := barnabas.NewSerde(client, barnabas.SerdeConfig{Topic: topic}, codec)
	return serde{
		func(ctx context.Context, value any) ([]byte, error) { return s.Encode(ctx, value.(T)) },
		func(ctx context.Context, record *barnabas.Record) (any, error) { return s.Decode(ctx, record) },
	}
}

func events(topic string, types ...barnabas.EventType) serde {
	s := must(barnabas.NewEventSerde(client, barnabas.SerdeConfig{Topic: topic}, types...))
	return serde{s.Encode, s.Decode}
}

// show is equal for equal values of the same types. A nil slice or map equals an empty one.
func show(given any) string {
	switch value := given.(type) {
	case proto.Message:
		return fmt.Sprintf("%T%s", value, must(protojson.Marshal(value)))
	case *big.Rat, time.Time:
		return fmt.Sprint(value)
	}
	value, parts := reflect.ValueOf(given), map[string]string{}
	switch value.Kind() {
	case reflect.Pointer:
		if !value.IsNil() {
			return "&" + show(value.Elem().Interface())
		}
	case reflect.Struct:
		for i := range value.NumField() {
			parts[value.Type().Field(i).Name] = show(value.Field(i).Interface())
		}
	case reflect.Slice, reflect.Map:
		for key, item := range value.Seq2() {
			parts[fmt.Sprintf("%#v", key)] = show(item.Interface())
		}
	default:
		return fmt.Sprintf("%T(%#v)", given, given)
	}
	return fmt.Sprintf("%T %v", given, parts)
}

func handle(r *record) error {
	own := cases[r.Case]
	if os.Args[1] == "write" {
		data, err := own.writer.encode(context.Background(), own.samples[r.Sample].written)
		r.Hex = hex.EncodeToString(data)
		return err
	}
	value, err := own.reader.decode(context.Background(), &barnabas.Record{Value: must(hex.DecodeString(r.Hex))})
	if expected := show(own.samples[r.Sample].read); err == nil && show(value) != expected {
		return fmt.Errorf("read %s instead of %s", show(value), expected)
	}
	return err
}

func main() {
	var records []*record
	must(0, json.NewDecoder(os.Stdin).Decode(&records))
	for _, r := range records {
		if err := handle(r); err != nil {
			r.Error = err.Error()
		}
	}
	must(0, json.NewEncoder(os.Stdout).Encode(records))
}
