// Batches, manual commits, seeks, filters and typed values.

package barnabas_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"barnabas.example/client/barnabas"
	"barnabas.example/client/barnabas/avrocodec"
	"barnabas.example/client/barnabas/jsoncodec"
	"barnabas.example/client/barnabas/protocodec"
	pb "barnabas.example/client/barnabas/v1"
)

func groupOf(topic string) barnabas.GroupConfig {
	return barnabas.GroupConfig{Group: topic, Topics: []string{topic}, Start: barnabas.Earliest}
}

func lagOf(t *testing.T, client *barnabas.Client, group string) int64 {
	return must(client.GroupLag(t.Context(), group)).Total
}

func TestABatchIsCommittedOnlyAfterItIsProcessed(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, numbers(12_000)...)
	seen := 0
	// A batch is larger than the stream's credit.
	for batch, err := range client.NewConsumer(groupOf(topic)).Batches(t.Context(), barnabas.BatchConfig{MaxRecords: 5_500, MaxWait: time.Minute}) {
		check(t, err)
		if seen += len(batch); seen > 5_500 {
			break
		}
	}
	equal(t, lagOf(t, client, topic), 6_500)
}

func TestWithoutAutoCommitOnlyTheGivenRecordIsCommitted(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, numbers(10)...)
	config := groupOf(topic)
	config.DisableAutoCommit = true
	var records []*barnabas.Record
	for record, err := range client.Consume(t.Context(), config) {
		check(t, err)
		if records = append(records, record); len(records) == 8 {
			check(t, records[3].Commit(t.Context()))
			check(t, records[1].Commit(t.Context()))
			break
		}
	}
	equal(t, lagOf(t, client, topic), 6)
}

func TestPauseResumeAndSeek(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, "a", "b", "c")
	producer := must(client.NewProducer(barnabas.ProducerConfig{}))
	must(producer.SendSync(t.Context(), barnabas.Message{Topic: topic, Partition: ptr(int32(1)), Value: []byte("other")}))
	first, config := barnabas.TopicPartition{Topic: topic}, groupOf(topic)
	var consumer *barnabas.Consumer
	var seen []string
	config.OnAssigned = func(names []barnabas.TopicPartition) {
		if len(seen) == 0 && slices.Contains(names, first) {
			check(t, consumer.Pause(first))
		}
	}
	consumer = client.NewConsumer(config)
	for record, err := range consumer.Records(t.Context()) {
		check(t, err)
		if seen = append(seen, string(record.Value)); len(seen) == 1 {
			until(t, func() bool { return len(consumer.Assignment()) == 2 })
			check(t, consumer.Resume())
		} else if len(seen) == 4 {
			check(t, consumer.Commit(t.Context()))
			check(t, consumer.Seek(t.Context(), first, barnabas.Earliest))
		} else if len(seen) == 6 {
			break
		}
	}
	equal(t, seen, []string{"other", "a", "b", "c", "a", "b"})
	equal(t, lagOf(t, client, topic), 2)
	is(t, consumer.Pause(), barnabas.ErrInvalid)
}

func TestAFilterSelectsRecords(t *testing.T) {
	client, topic := setUp(t)
	producer := must(client.NewProducer(barnabas.ProducerConfig{}))
	for _, key := range []string{"a", "ab", "b"} {
		headers := []barnabas.Header{{Key: "name", Value: []byte(key)}}
		producer.Send(t.Context(), barnabas.Message{Topic: topic, Partition: ptr(int32(0)), Key: []byte(key), Value: []byte(key), Headers: headers})
	}
	check(t, producer.Flush(t.Context()))
	for want, filter := range map[string]barnabas.Filter{
		"a":      {Key: []byte("a")},
		"a ab":   {KeyPrefix: []byte("a")},
		"b":      {Headers: []barnabas.Header{{Key: "name", Value: []byte("b")}}},
		"a ab b": {Headers: []barnabas.Header{{Key: "name"}}},
		"":       {Key: []byte{}},
	} {
		records := must(collect(client.Read(t.Context(), barnabas.ReadConfig{Topic: topic, StopAtEnd: true, Filter: filter})))
		equal(t, strings.Join(texts(records), " "), want)
	}
}

func TestTheClientDoesNotKeepIdleProducers(t *testing.T) {
	client, topic := setUp(t)
	for range 10 {
		must(must(client.NewProducer(barnabas.ProducerConfig{})).SendSync(t.Context(), barnabas.Message{Topic: topic}))
	}
	until(t, func() bool { return barnabas.RegisteredProducers(client) == 0 })
	idle := must(client.NewProducer(barnabas.ProducerConfig{}))
	check(t, client.Close())
	_, err := idle.SendSync(t.Context(), barnabas.Message{Topic: topic})
	is(t, err, barnabas.ErrClosed)
}

type order struct {
	ID   int64  `json:"id" avro:"id"`
	Note string `json:"note,omitempty" avro:"note"`
}

func write[T any](t *testing.T, client *barnabas.Client, topic string, codec barnabas.Codec[T], value T) *barnabas.Record {
	data := must(barnabas.NewSerde(client, barnabas.SerdeConfig{Topic: topic}, codec).Encode(t.Context(), value))
	return &barnabas.Record{Topic: topic, Value: data}
}

func decode[T any](client *barnabas.Client, codec barnabas.Codec[T], record *barnabas.Record) (T, error) {
	return barnabas.NewSerde(client, barnabas.SerdeConfig{Topic: record.Topic}, codec).Decode(context.Background(), record)
}

func TestCodecsRoundTripTypedValues(t *testing.T) {
	client := node.Client(t)
	asJSON := must(jsoncodec.New[order]())
	record := write(t, client, "json", asJSON, order{ID: 7})
	equal(t, string(record.Value[5:]), `{"id":7}`)
	equal(t, must(decode(client, asJSON, record)), order{ID: 7})
	_, err := decode(client, asJSON, &barnabas.Record{Value: append(record.Value[:5:5], "{}"...)})
	is(t, err, barnabas.ErrInvalid)

	const start = `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}`
	older, newer := must(avrocodec.New[order](start+`]}`)), must(avrocodec.New[order](start+`, {"name": "note", "type": "string", "default": "new"}]}`))
	record = write(t, client, "avro", older, order{ID: 7})
	equal(t, record.Value[5:], []byte{14})
	equal(t, must(decode(client, newer, record)), order{7, "new"})
	_, err = decode(client, asJSON, record)
	is(t, err, barnabas.ErrInvalid)
	_, err = decode(client, newer, &barnabas.Record{Value: record.Value[:5]})
	is(t, err, barnabas.ErrInvalid)

	asProto, message := must(protocodec.New[*pb.ConsumedRecord]()), &pb.ConsumedRecord{Topic: "tea"}
	record = write(t, client, "proto", asProto, message)
	equal(t, record.Value[5:7], []byte{2, 4}) // One index: the third message of its file.
	equal(t, proto.Equal(must(decode(client, asProto, record)), message), true)
	_, err = decode(client, must(protocodec.New[*pb.Header]()), record)
	is(t, err, barnabas.ErrInvalid)
}
