// Values that a codec must keep or reject. The suite typed-values compares the languages.

package barnabas_test

import (
	"encoding/base64"
	"encoding/json"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/jsonschema-go/jsonschema"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"barnabas.example/client/barnabas/avrocodec"
	"barnabas.example/client/barnabas/jsoncodec"
	"barnabas.example/client/barnabas/protocodec"
	pb "barnabas.example/client/barnabas/v1"
)

func errorOf[T any](_ T, err error) error { return err }

func avroError[T any](schema string, value T) error {
	return errorOf(must(avrocodec.New[T](schema)).Encode(value))
}

func fromJSON[T any](payload string) (T, error) {
	return must(must(jsoncodec.New[T]()).Decoder(""))([]byte(payload))
}

func TestCodecsRejectValuesThatWouldChange(t *testing.T) {
	large := 1 << 40
	for reason, err := range map[string]error{
		"fit an Avro int": avroError(`["null", "int"]`, &large),
		"valid UTF-8":     avroError(`"string"`, "\xff"),
		"scale 2":         avroError(`{"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}`, big.NewRat(1, 8)),
		"as 2026-01-30":   avroError(`{"type": "int", "logicalType": "date"}`, time.Date(2026, 1, 31, 0, 0, 0, 0, time.FixedZone("", 3600))),
		"note is set":     avroError(`{"type": "record", "name": "Order", "fields": []}`, order{Note: "a"}),
		"Go type uint8":   errorOf(must(must(avrocodec.New[uint8](`"int"`)).Decoder(`"int"`))([]byte{1})),
		"Use []byte":      errorOf(must(jsoncodec.New[order]()).Encode(order{Note: "\xff"})),
		`"id" is missing`: errorOf(fromJSON[order](`{}`)),
	} {
		if err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("expected an error with %q, but got %v", reason, err)
		}
	}
}

func TestJSONValuesMatchTheirSchema(t *testing.T) {
	type Extra struct{ Size int }
	type value struct {
		order `json:"order"`
		*Extra
		Count int64 `json:"count,string"`
		Tags  map[string]string
		Raw   json.RawMessage
		From  net.IP
		Large big.Int
	}
	codec := must(jsoncodec.New[value]())
	var schema jsonschema.Schema
	var written any
	check(t, json.Unmarshal([]byte(codec.Schema().Text), &schema))
	check(t, json.Unmarshal(must(codec.Encode(value{Raw: []byte(`{"a":1}`), From: net.IPv4zero})), &written))
	check(t, must(schema.Resolve(nil)).Validate(written))
}

// A different text would get another schema id, and so change the bytes of keys.
func TestJSONSchemaOfPlainTypesIsThatOfTheLibrary(t *testing.T) {
	type value struct {
		order
		Items []*order `jsonschema:"the items"`
		Sizes map[string][2]uint16
		At    *time.Time
		Other any
		Empty struct{}
	}
	schema := must(jsonschema.For[value](nil))
	schema.Schema = "https://json-schema.org/draft/2020-12/schema"
	equal(t, must(jsoncodec.New[value]()).Schema().Text, string(must(json.Marshal(schema))))
}

func TestJSONDecodingLeavesZeroValuesForNullAndMissingNestedFields(t *testing.T) {
	equal(t, must(fromJSON[[]order](`[{}, {"id": null}]`)), []order{{}, {}})
}

func TestJSONKeepsLargeFloatsAndIntegersApart(t *testing.T) {
	given := map[string]any{
		"floats": []any{1e16, -float64(1 << 60), 1e300}, "integer": int64(1e16),
		"nested": map[int]any{1: struct{ Size float64 }{1e16}},
	}
	equal(t, must(viaJSON(given)), map[string]any{
		"floats": given["floats"], "integer": json.Number("10000000000000000"),
		"nested": map[string]any{"1": map[string]any{"Size": 1e16}},
	})
	equal(t, must(viaJSON[any](1e16)), 1e16)
}

func TestProtobufReadsAMessageThatHasMovedButNotItsNamesake(t *testing.T) {
	read := func(others ...*descriptorpb.DescriptorProto) error {
		outer := &descriptorpb.DescriptorProto{Name: ptr("Outer"), NestedType: []*descriptorpb.DescriptorProto{{Name: ptr("Header")}}}
		file := must(proto.Marshal(&descriptorpb.FileDescriptorProto{MessageType: append([]*descriptorpb.DescriptorProto{outer}, others...)}))
		return errorOf(must(must(protocodec.New[*pb.Header]()).Decoder(base64.StdEncoding.EncodeToString(file)))([]byte{4, 0, 0}))
	}
	check(t, read())
	if read(&descriptorpb.DescriptorProto{Name: ptr("Header")}) == nil {
		t.Error("Outer.Header was read as Header")
	}
}

func TestJSONDecodingKeepsValues(t *testing.T) {
	equal(t, must(fromJSON[order](`{"id": 1.0, "ID": 2}`)), order{ID: 1})
	equal(t, must(fromJSON[map[string]any](`{"a": [1, 9007199254740993]}`)), map[string]any{"a": []any{1.0, json.Number("9007199254740993")}})
}
