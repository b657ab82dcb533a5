// The features of struct tags that rename, omit or convert a field, and the schemas that release 0.2 derived for them.

package barnabas_test

import (
	"errors"
	"fmt"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas.example/client/barnabas"
	"barnabas.example/client/barnabas/avrocodec"
	"barnabas.example/client/barnabas/jsoncodec"
)

func roundTrip[T any](codec barnabas.Codec[T], value T) (T, error) {
	payload, err := codec.Encode(value)
	if err != nil {
		return value, err
	}
	return must(codec.Decoder(codec.Schema().Text))(payload)
}

func viaJSON[T any](value T) (T, error) { return roundTrip(must(jsoncodec.New[T]()), value) }

func viaAvro[T any](value T) (T, error) {
	return roundTrip(must(avrocodec.New[T](`{"type": "record", "name": "Order", "fields": [
		{"name": "order_id", "type": "long", "default": 0, "aliases": ["Number"]}]}`)), value)
}

type (
	Left struct {
		ID int64 `avro:"order_id"`
	}
	Right Left
	Label string
	money struct {
		Cents    int
		Currency string
	}
)

func (m money) IsZero() bool { return m.Cents == 0 }

type point struct{ X int }

func (p *point) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `{"X": %d}`, p.X), nil }

func TestTaggedFieldsComeBackEqual(t *testing.T) {
	type value struct {
		Renamed int       `json:"other"`
		Dash    int       `json:"-,"`
		Invalid int       `json:"a€"`
		Quoted  *int64    `json:",string"`
		Lower   int       `json:"name,omitempty"`
		Upper   int       `json:"NAME,omitempty"`
		Price   money     `json:",omitzero"`
		At      time.Time `json:",omitzero"`
		Left
		*Right
	}
	given := value{Renamed: 1, Dash: 2, Invalid: 3, Quoted: ptr[int64](1 << 60), Upper: 4, Price: money{5, "EUR"}}
	equal(t, must(viaJSON(given)), given)
	equal(t, must(viaJSON(map[string]point{"a": {1}})), map[string]point{"a": {1}})
	equal(t, must(viaAvro(struct{ Left }{Left{1}})).ID, 1)
}

// nullTime has its own marshaler, which writes a valid time just as the embedded one does.
type nullTime struct {
	time.Time
	Valid bool
}

func (n nullTime) MarshalJSON() ([]byte, error) {
	if !n.Valid {
		return []byte("null"), nil
	}
	return n.Time.MarshalJSON()
}

// day restores the field that the promoted marshaler omits.
type day struct {
	time.Time
	IsSet bool
}

func (d *day) UnmarshalJSON(payload []byte) error {
	d.IsSet = true
	return d.Time.UnmarshalJSON(payload)
}

func TestAStructMayUseTheMarshalerOfAnEmbeddedField(t *testing.T) {
	at := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	equal(t, string(must(must(jsoncodec.New[nullTime]()).Encode(nullTime{at, true}))), `"2026-01-02T00:00:00Z"`)
	equal(t, must(viaJSON(day{at, true})), day{at, true})
}

// sighting omits its witness on purpose, although its JSON is that of the embedded field.
type sighting struct {
	time.Time
	Witness string
}

func (s sighting) MarshalJSON() ([]byte, error) { return s.Time.MarshalJSON() }

type sightingByPointer sighting

func (s *sightingByPointer) MarshalJSON() ([]byte, error) { return s.Time.MarshalJSON() }

type profileURL string

func (p profileURL) MarshalText() ([]byte, error) { return []byte("/users/" + p), nil }

func asJSON[T any](value T) string { return string(must(must(jsoncodec.New[T]()).Encode(value))) }

func TestAMarshalerMayBeOneWay(t *testing.T) {
	at := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	equal(t, asJSON(sighting{at, "ann"}), `"2026-01-02T00:00:00Z"`)
	equal(t, asJSON(sightingByPointer{at, "ann"}), `"2026-01-02T00:00:00Z"`)
	type visit struct {
		User profileURL `avro:"user"`
	}
	equal(t, asJSON(visit{"ann"}), `{"User":"/users/ann"}`)
	codec := must(avrocodec.New[visit](`{"type": "record", "name": "Visit", "fields": [{"name": "user", "type": "string"}]}`))
	equal(t, string(must(codec.Encode(visit{"ann"}))), "\x14/users/ann")
}

func TestAnEmptyFieldMayHideAnEmbeddedOne(t *testing.T) {
	type public struct {
		Left
		OmitID *struct{} `json:"ID,omitempty"`
	}
	equal(t, asJSON(public{Left: Left{1}}), `{}`)
}

func TestAStructMayOmitFields(t *testing.T) {
	type value struct {
		Left
		ID       int64  `avro:"order_id"`
		Password string `json:"-" avro:"-"`
		Lock     *sync.Mutex
		cache    int
	}
	given := value{Left{1}, 2, "hush", &sync.Mutex{}, 3}
	given.Lock.Lock()
	equal(t, must(viaJSON(given)), value{ID: 2, Lock: &sync.Mutex{}})
	equal(t, must(viaAvro(given)), value{ID: 2})
}

func TestFieldsThatWouldBeDroppedAreRejected(t *testing.T) {
	type ambiguous struct {
		Left
		*Right
	}
	type conflict struct {
		Left
		Key int64 `json:"ID" avro:"order_id"`
	}
	type unexported struct {
		Left
		note string `avro:"note"`
	}
	type promoted struct {
		time.Time
		Note string
	}
	type omitted struct {
		Price money `json:",omitzero"`
	}
	type embedded struct {
		Label `avro:"label"`
	}
	for _, one := range []struct {
		reason string
		err    error
	}{
		{`several fields named "ID"`, errorOf(viaJSON(ambiguous{Left: Left{1}}))},
		{`has the name "order_id" too`, errorOf(viaAvro(ambiguous{Left{1}, &Right{2}}))},
		{`Key has the name "ID" too`, errorOf(viaJSON(conflict{Left{1}, 2}))},
		{`Key has the name "order_id" too`, errorOf(viaAvro(conflict{Left{1}, 2}))},
		{"it is unexported", errorOf(viaAvro(unexported{note: "a"}))},
		{"no exported fields", errorOf(viaJSON(map[string]any{"error": errors.New("failed")}))},
		{"marshaler of its embedded Time", errorOf(viaJSON(promoted{Note: "a"}))},
		{"without its marshaler", errorOf(viaJSON(map[string]big.Int{"a": *big.NewInt(1)}))},
		{"omitzero omits", errorOf(viaJSON(omitted{money{0, "EUR"}}))},
		{"it is embedded", errorOf(viaAvro(embedded{"a"}))},
		{"calls it order_id", errorOf(viaAvro(struct{ OrderID int64 }{1}))},
		{"calls it order_id", errorOf(viaAvro(struct{ Number int64 }{1}))},
	} {
		if one.err == nil || !strings.Contains(one.err.Error(), one.reason) {
			t.Errorf("expected an error with %q, but got %v", one.reason, one.err)
		}
	}
}

type state int

func (s state) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "status-%d", int(s)), nil }

type level int

func (l *level) MarshalText() ([]byte, error) { return []byte("high"), nil }

// withSchema is the codec of a program that has derived another schema.
type withSchema[T any] struct {
	barnabas.Codec[T]
	text string
}

func (c withSchema[T]) Schema() barnabas.Schema { return barnabas.Schema{Type: "JSON", Text: c.text} }

// writesAsRelease02 registers the schema of a struct with the one field A, and checks the payload under it.
func writesAsRelease02[T any](t *testing.T, client *barnabas.Client, config barnabas.SerdeConfig, value T, property, payload string) {
	t.Helper()
	codec := must(jsoncodec.New[T]())
	text := `{"type":"object","properties":{"A":` + property + `},"$schema":"https://json-schema.org/draft/2020-12/schema","required":["A"],"additionalProperties":false}`
	old := barnabas.NewSerde[T](client, barnabas.SerdeConfig{Topic: config.Topic, Key: config.Key}, withSchema[T]{codec, text})
	header := must(old.Encode(t.Context(), value))[:5]
	serde := barnabas.NewSerde(client, config, codec)
	for range 2 {
		equal(t, string(must(serde.Encode(t.Context(), value))), string(header)+payload)
	}
}

func TestAProducerWritesUnderTheSchemaOfRelease02(t *testing.T) {
	client, topic := setUp(t)
	const integer = `{"type":"integer"}`
	writesAsRelease02(t, client, barnabas.SerdeConfig{Topic: topic}, struct{ A state }{1}, integer, `{"A":"status-1"}`)
	writesAsRelease02(t, client, barnabas.SerdeConfig{Topic: topic, LookUpOnly: true}, struct{ A level }{1}, integer, `{"A":1}`)
	// That release lost this number.
	writesAsRelease02(t, client, barnabas.SerdeConfig{Topic: topic + "-big"}, struct{ A big.Int }{*big.NewInt(7)}, `{"type":"string"}`, `{"A":7}`)
	// The registry would accept the current schema, in which A is optional, but its id would change the key.
	type Inner struct{ A int }
	writesAsRelease02(t, client, barnabas.SerdeConfig{Topic: topic, Key: true}, struct{ *Inner }{&Inner{1}}, integer, `{"A":1}`)
}
