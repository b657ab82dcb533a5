// The client against a real node.

package barnabas_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"barnabas.example/client/barnabas"
)

func group(topic string) barnabas.GroupConfig {
	return barnabas.GroupConfig{Group: topic, Topics: []string{topic}, Start: barnabas.Earliest}
}

// background runs a worker or a transform. The returned function stops it, and checks that it ended well.
func background(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- run(ctx) }()
	return func() {
		t.Helper()
		cancel()
		check(t, <-result)
	}
}

func TestAdminManagesTopics(t *testing.T) {
	client, ctx, topic := node.Client(t), t.Context(), t.Name()
	check(t, client.CreateTopic(ctx, topic, barnabas.TopicConfig{Partitions: 3, Configs: map[string]string{"retention.ms": "60000000"}}))
	check(t, client.CreateTopic(ctx, topic, barnabas.TopicConfig{IfNotExists: true}))
	is(t, client.CreateTopic(ctx, topic, barnabas.TopicConfig{}), barnabas.ErrAlreadyExists)
	is(t, client.CreateTopic(ctx, "no spaces", barnabas.TopicConfig{}), barnabas.ErrInvalid)
	described := must(client.DescribeTopic(ctx, topic))
	equal(t, len(described.Partitions), 3)
	equal(t, described.Configs["retention.ms"], "60000000")
	equal(t, slices.Contains(must(client.ListTopics(ctx)), topic), true)
	check(t, client.DeleteTopic(ctx, topic))
	is(t, client.DeleteTopic(ctx, topic), barnabas.ErrNotFound)
	_, err := client.DescribeTopic(ctx, topic)
	is(t, err, barnabas.ErrNotFound)
	_, err = client.GroupLag(ctx, topic)
	is(t, err, barnabas.ErrNotFound)
}

func TestRecordsArriveUnchanged(t *testing.T) {
	client, topic := setUp(t)
	headers := []barnabas.Header{{Key: "a", Value: []byte("1")}, {Key: "a"}}
	sent := barnabas.Message{Topic: topic, Key: []byte{}, Partition: ptr(int32(1)), Headers: headers, Timestamp: time.UnixMilli(180e9)}
	written := must(must(client.NewProducer(barnabas.ProducerConfig{})).SendSync(t.Context(), sent))
	equal(t, written, barnabas.RecordMetadata{Topic: topic, Partition: 1})
	equal(t, read(t, client, topic), []*barnabas.Record{{Topic: topic, Partition: 1, Key: []byte{}, Headers: headers, Timestamp: sent.Timestamp}})
}

func TestARecordThatIsTooLargeFailsAlone(t *testing.T) {
	client, ctx, topic := node.Client(t), t.Context(), t.Name()
	check(t, client.CreateTopic(ctx, topic, barnabas.TopicConfig{Partitions: 1, Configs: map[string]string{"max.message.bytes": "500"}}))
	producer := must(client.NewProducer(barnabas.ProducerConfig{}))
	for _, value := range slices.Insert(numbers(100), 50, strings.Repeat("x", 1000)) {
		producer.Send(ctx, barnabas.Message{Topic: topic, Value: []byte(value)})
	}
	is(t, producer.Flush(ctx), barnabas.ErrTooLarge)
	equal(t, texts(read(t, client, topic)), numbers(100))
}

func TestAGroupRepeatsOnlyTheUnfinishedRecord(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, numbers(10)...)
	for record, err := range client.Consume(t.Context(), group(topic)) {
		if check(t, err); record.Offset == 3 {
			break
		}
	}
	lag := must(client.GroupLag(t.Context(), topic))
	equal(t, []int64{lag.Total, int64(lag.Members)}, []int64{7, 0})

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	config, owned := group(topic), 0
	config.CommitInterval = time.Hour
	config.OnAssigned = func(partitions []barnabas.TopicPartition) { owned += len(partitions) }
	config.OnRevoked = func(partitions []barnabas.TopicPartition) { owned -= len(partitions) }
	for record, err := range client.Consume(ctx, config) {
		check(t, err)
		equal(t, owned, 2)
		if record.Offset == 4 {
			check(t, record.Commit(ctx))
			equal(t, must(client.GroupLag(ctx, topic)).Total, 5)
		} else if record.Offset == 6 {
			cancel()
		}
	}
	equal(t, owned, 0)
	equal(t, must(client.GroupLag(t.Context(), topic)).Total, 3)
}

func TestRenewedStreamsDeliverNoDuplicates(t *testing.T) {
	client, topic := setUp(t, barnabas.WithRenewalAfter(1000))
	fill(t, client, topic, "0")
	next := 0
	for record, err := range client.Consume(t.Context(), group(topic)) {
		check(t, err)
		equal(t, string(record.Value), strconv.Itoa(next))
		if next++; next == 40 {
			break
		}
		fill(t, client, topic, strconv.Itoa(next))
	}
}

func TestAStuckConsumerGivesUpItsPartitions(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, "a")
	config, lost := group(topic), 0
	config.MaxProcessingTime = time.Second
	config.OnLost = func(partitions []barnabas.TopicPartition) { lost += len(partitions) }
	for record, err := range client.Consume(t.Context(), config) {
		check(t, err)
		if equal(t, string(record.Value), "a"); lost > 0 {
			break
		}
		until(t, func() bool { return must(client.GroupLag(t.Context(), topic)).Members == 0 })
	}
}

func TestCloseEndsALoopAndFlushes(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, "a")
	producer := must(client.NewProducer(barnabas.ProducerConfig{}))
	closed := make(chan error, 1)
	for record, err := range client.Consume(t.Context(), group(topic)) {
		check(t, err)
		go func() { closed <- client.Close() }()
		producer.Send(t.Context(), barnabas.Message{Topic: topic + "-out", Value: record.Value})
	}
	check(t, <-closed)
	other := node.Client(t)
	equal(t, texts(read(t, other, topic+"-out")), []string{"a"})
	equal(t, must(other.GroupLag(t.Context(), topic)).Total, 0)
}

func TestAWorkerRetriesAndWritesDeadLetters(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, "good", "flaky", "panics", "invalid")
	var calls atomic.Int32
	config := barnabas.QueueConfig{Topics: []string{topic}, MaxDeliveries: 3, RetryBackoff: time.Millisecond}
	stop := background(t, func(ctx context.Context) error {
		return client.Work(ctx, config, func(_ context.Context, job *barnabas.Record) error {
			calls.Add(1)
			switch value := string(job.Value); {
			case value == "invalid":
				return fmt.Errorf("wrapped: %w", barnabas.Reject(errors.New("not an order")))
			case value == "panics":
				panic("it broke")
			case value == "flaky" && job.DeliveryCount == 1:
				return errors.New("try again")
			}
			return nil
		})
	})
	until(t, func() bool { return calls.Load() >= 7 && len(read(t, client, topic+".dead")) == 2 })
	stop()
	equal(t, calls.Load(), 7)
	for _, letter := range read(t, client, topic+".dead") {
		want := map[string]string{"invalid": "not an order", "panics": "panic: it broke"}[string(letter.Value)]
		equal(t, want != "" && strings.Contains(string(letter.Header("__dlq.errors.message")), want), true)
	}
}

func TestAWorkerKeepsItsLimitAcrossRenewals(t *testing.T) {
	client, topic := setUp(t, barnabas.WithRenewalAfter(2000))
	fill(t, client, topic, numbers(120)...)
	var (
		mu               sync.Mutex
		done             []string
		running, busiest int
		gate             = make(chan struct{})
	)
	stop := background(t, func(ctx context.Context) error {
		return client.Work(ctx, barnabas.QueueConfig{Topics: []string{topic}, Concurrency: 3}, func(_ context.Context, job *barnabas.Record) error {
			mu.Lock()
			running++
			busiest = max(busiest, running)
			mu.Unlock()
			<-gate
			mu.Lock()
			defer mu.Unlock()
			running, done = running-1, append(done, string(job.Value))
			return nil
		})
	})
	for finished := range 120 {
		until(t, func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(done) == finished && running >= min(3, 120-finished)
		})
		gate <- struct{}{}
	}
	stop()
	equal(t, busiest, 3)
	equal(t, sorted(done), sorted(numbers(120)))
	equal(t, must(client.GroupLag(t.Context(), topic)).Total, 0)
}

func TestAFailedTransformContinuesWithoutDuplicates(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, numbers(50)...)
	config, broken := barnabas.TransformConfig{Group: topic, Topics: []string{topic}}, errors.New("broken")
	copyUntil := func(offset int64) func(context.Context, *barnabas.Record) ([]barnabas.Message, error) {
		return func(_ context.Context, record *barnabas.Record) ([]barnabas.Message, error) {
			if record.Offset == offset {
				return nil, broken
			}
			return []barnabas.Message{{Topic: topic + "-out", Value: record.Value}}, nil
		}
	}
	is(t, client.Transform(t.Context(), config, copyUntil(30)), broken)
	equal(t, must(client.GroupLag(t.Context(), topic)).Total, 20)
	stop := background(t, func(ctx context.Context) error { return client.Transform(ctx, config, copyUntil(-1)) })
	until(t, func() bool { return len(read(t, client, topic+"-out")) >= 50 })
	stop()
	equal(t, sorted(texts(read(t, client, topic+"-out"))), sorted(numbers(50)))
}

func TestTheTraceContextFollowsTheRecord(t *testing.T) {
	otel.SetTextMapPropagator(propagation.TraceContext{})
	client, topic := setUp(t)
	span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}})
	must(must(client.NewProducer(barnabas.ProducerConfig{})).SendSync(trace.ContextWithSpanContext(t.Context(), span), barnabas.Message{Topic: topic}))
	equal(t, trace.SpanContextFromContext(read(t, client, topic)[0].Context(t.Context())).TraceID(), span.TraceID())

	defer background(t, func(ctx context.Context) error {
		config := barnabas.TransformConfig{Group: topic, Topics: []string{topic}}
		return client.Transform(ctx, config, func(context.Context, *barnabas.Record) ([]barnabas.Message, error) {
			return []barnabas.Message{{Topic: topic + "-out"}}, nil
		})
	})()
	seen := make(chan trace.TraceID, 1)
	defer background(t, func(ctx context.Context) error {
		return client.Work(ctx, barnabas.QueueConfig{Topics: []string{topic + "-out"}}, func(ctx context.Context, _ *barnabas.Record) error {
			seen <- trace.SpanContextFromContext(ctx).TraceID()
			return nil
		})
	})()
	equal(t, <-seen, span.TraceID())
}
