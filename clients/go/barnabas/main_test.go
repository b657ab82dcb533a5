// The node that the tests share, and their helpers.

package barnabas_test

import (
	"errors"
	"iter"
	"log"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"barnabas.example/client/barnabas"
	"barnabas.example/client/barnabas/barnabastest"
)

var node *barnabastest.Node

func TestMain(m *testing.M) {
	os.Setenv("PATH", must(filepath.Abs("../../../bin"))+string(os.PathListSeparator)+os.Getenv("PATH"))
	var err error
	if node, err = barnabastest.New("group.consumer.heartbeat.interval.ms=500"); err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	m.Run()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func until(t *testing.T, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the condition never held")
		}
	}
}

// setUp returns a client, and a new topic with two partitions.
func setUp(t *testing.T, options ...barnabas.Option) (*barnabas.Client, string) {
	client := node.Client(t, options...)
	check(t, client.CreateTopic(t.Context(), t.Name(), barnabas.TopicConfig{Partitions: 2}))
	return client, t.Name()
}

func numbers(count int) (values []string) {
	for n := range count {
		values = append(values, strconv.Itoa(n))
	}
	return values
}

// fill writes the values to partition 0.
func fill(t *testing.T, client *barnabas.Client, topic string, values ...string) {
	t.Helper()
	producer := must(client.NewProducer(barnabas.ProducerConfig{}))
	for _, value := range values {
		producer.Send(t.Context(), barnabas.Message{Topic: topic, Partition: ptr(int32(0)), Value: []byte(value)})
	}
	check(t, producer.Close(t.Context()))
}

func collect(records iter.Seq2[*barnabas.Record, error]) (all []*barnabas.Record, err error) {
	for record, err := range records {
		if err != nil {
			return all, err
		}
		all = append(all, record)
	}
	return all, nil
}

func read(t *testing.T, client *barnabas.Client, topic string) []*barnabas.Record {
	return must(collect(client.Read(t.Context(), barnabas.ReadConfig{Topic: topic, StopAtEnd: true})))
}

func texts(records []*barnabas.Record) (values []string) {
	for _, record := range records {
		values = append(values, string(record.Value))
	}
	return values
}

func sorted(values []string) []string { return slices.Sorted(slices.Values(values)) }

func ptr[T any](value T) *T { return &value }
