// Request and reply, conditional appends, topic patterns and compression.

package barnabas_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas.example/client/barnabas"
)

func TestEachRequestGetsItsOwnReply(t *testing.T) {
	client, topic := setUp(t)
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() {
		served <- client.Serve(ctx, barnabas.QueueConfig{Topics: []string{topic}}, func(_ context.Context, r *barnabas.Record) ([]byte, error) {
			return bytes.ToUpper(r.Value), nil
		})
	}()
	var requests sync.WaitGroup
	replies := make([]*barnabas.Record, 3)
	for i, value := range []string{"a", "b", ""} {
		requests.Go(func() { replies[i] = must(client.Request(ctx, barnabas.Message{Topic: topic, Value: []byte(value)})) })
	}
	requests.Wait()
	equal(t, texts(replies), []string{"A", "B", ""})
	stop()
	check(t, <-served)

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := client.Request(ctx, barnabas.Message{Topic: topic})
	is(t, err, barnabas.ErrUnavailable)
	check(t, client.Close())
	_, err = client.Request(t.Context(), barnabas.Message{Topic: topic})
	is(t, err, barnabas.ErrClosed)
}

func TestConditionalAppends(t *testing.T) {
	client, topic, ctx, key := node.Client(t), t.Name(), t.Context(), []byte("ann")
	check(t, client.CreateTopic(ctx, topic, barnabas.TopicConfig{Partitions: 3, Configs: map[string]string{"key.index.enable": "true"}}))
	producer, event := must(client.NewProducer(barnabas.ProducerConfig{})), barnabas.Message{Topic: topic, Key: key}
	equal(t, must(producer.Append(ctx, barnabas.IfLastOffset(key, -1), event, event))[1].Offset, 1)
	_, err := producer.Append(ctx, barnabas.IfLastOffset(key, 0), event)
	var conflict *barnabas.ConflictError
	equal(t, errors.As(err, &conflict), true)
	equal(t, []any{conflict.Key, conflict.ActualOffset}, []any{key, int64(1)})
	_, err = producer.Append(ctx, barnabas.IfEndOffset(1), event)
	is(t, err, barnabas.ErrConflict)
	must(producer.Append(ctx, barnabas.IfEndOffset(2), slices.Repeat([]barnabas.Message{event}, 1_200)...))
	equal(t, len(must(collect(client.History(ctx, barnabas.HistoryConfig{Topic: topic, Key: key, From: 1})))), 1_201)

	// The records choose the partition, not the condition.
	var messages []barnabas.Message
	for n := range 10 {
		messages = append(messages, barnabas.Message{Topic: topic, Key: []byte("äbcdefghi")[:n]})
		written := must(producer.Append(ctx, barnabas.IfLastOffset([]byte("other"), -1), messages[n]))
		equal(t, written[0].Partition, must(producer.SendSync(ctx, messages[n])).Partition)
	}
	_, err = producer.Append(ctx, barnabas.IfEndOffset(0), messages...)
	is(t, err, barnabas.ErrInvalid)
}

func TestAPatternIncludesNewTopics(t *testing.T) {
	client, topic := node.Client(t), t.Name()
	fill(t, client, topic+"-1", "old")
	fill(t, client, topic+"-1x", "other")
	var seen []string
	for record, err := range client.Consume(t.Context(), barnabas.GroupConfig{Group: topic, Pattern: topic + `-\d`, Start: barnabas.Earliest}) {
		check(t, err)
		if seen = append(seen, string(record.Value)); len(seen) == 2 {
			break
		}
		fill(t, client, topic+"-2", "new")
	}
	equal(t, seen, []string{"old", "new"})
	_, err := collect(client.Consume(t.Context(), barnabas.GroupConfig{Group: topic, Pattern: "("}))
	is(t, err, barnabas.ErrInvalid)
}

func TestCompressedRecordsFitALimitThatTheyWouldExceed(t *testing.T) {
	client, topic, ctx := node.Client(t), t.Name(), t.Context()
	check(t, client.CreateTopic(ctx, topic, barnabas.TopicConfig{Partitions: 1, Configs: map[string]string{"max.message.bytes": "5000"}}))
	value := strings.Repeat("tea", 3_000)
	large := barnabas.Message{Topic: topic, Value: []byte(value)}
	_, err := must(client.NewProducer(barnabas.ProducerConfig{})).SendSync(ctx, large)
	is(t, err, barnabas.ErrTooLarge)
	for _, codec := range []barnabas.Compression{barnabas.Gzip, barnabas.Snappy, barnabas.LZ4, barnabas.Zstd} {
		producer := must(client.NewProducer(barnabas.ProducerConfig{Compression: codec}))
		for range 6 { // The later ones use a stream.
			must(producer.SendSync(ctx, large))
		}
	}
	equal(t, texts(read(t, client, topic)), slices.Repeat([]string{value}, 24))
	_, err = client.NewProducer(barnabas.ProducerConfig{Compression: "zip"})
	is(t, err, barnabas.ErrInvalid)
}
