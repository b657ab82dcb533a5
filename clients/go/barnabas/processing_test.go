// The rules for commits and closing, and concurrent handlers.

package barnabas_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas.example/client/barnabas"
)

// fillKeys writes one record for each letter.
func fillKeys(t *testing.T, client *barnabas.Client, topic string, partition int32, keys string) {
	producer := must(client.NewProducer(barnabas.ProducerConfig{}))
	for _, key := range []byte(keys) {
		producer.Send(t.Context(), barnabas.Message{Topic: topic, Partition: &partition, Key: []byte{key}})
	}
	check(t, producer.Close(t.Context()))
}

// startRun returns a function that stops the run and returns its error.
func startRun(t *testing.T, consumer *barnabas.Consumer, handler func(context.Context, *barnabas.Record) error) func() error {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- consumer.Run(ctx, barnabas.RunConfig{Concurrency: 2}, handler) }()
	return func() error {
		cancel()
		return <-done
	}
}

func TestACommitOmitsABatchThatIsBeingCollected(t *testing.T) {
	client, topic := setUp(t)
	fill(t, client, topic, numbers(5)...)
	config := groupOf(topic)
	config.DisableAutoCommit = true
	consumer := client.NewConsumer(config)
	go func() {
		for range consumer.Batches(t.Context(), barnabas.BatchConfig{MaxRecords: 3, MaxWait: time.Minute}) {
		}
	}()
	until(t, func() bool { return barnabas.StateOf(consumer).Taken == 5 })
	check(t, consumer.Commit(t.Context()))
	equal(t, lagOf(t, client, topic), 2)
}

func TestCommitPartitionLeavesTheOtherPartitions(t *testing.T) {
	client, topic := setUp(t)
	fillKeys(t, client, topic, 0, "abc")
	fillKeys(t, client, topic, 1, "abc")
	config := groupOf(topic)
	config.DisableAutoCommit = true
	for batch, err := range client.NewConsumer(config).Batches(t.Context(), barnabas.BatchConfig{MaxRecords: 6, MaxWait: time.Minute}) {
		check(t, err)
		check(t, batch[len(batch)-1].CommitPartition(t.Context()))
		break
	}
	equal(t, lagOf(t, client, topic), 3)
}

func TestACommitCoversFilteredRecords(t *testing.T) {
	client, topic := setUp(t)
	fillKeys(t, client, topic, 0, "babbbb")
	config := groupOf(topic)
	config.DisableAutoCommit, config.Filter = true, barnabas.Filter{Key: []byte("a")}
	consumer := client.NewConsumer(config)
	for _, err := range consumer.Records(t.Context()) {
		check(t, err)
		until(t, func() bool { return consumer.Commit(t.Context()) == nil && lagOf(t, client, topic) == 0 })
		break
	}
}

func TestASlowKeyDelaysOnlyItselfAndTheCommit(t *testing.T) {
	client, topic := setUp(t)
	// The first part is larger than the stream's credit, and the whole is larger than the backlog.
	fillKeys(t, client, topic, 0, "a"+strings.Repeat("s", 6_000)+"b"+strings.Repeat("s", 4_500))
	consumer, release := client.NewConsumer(groupOf(topic)), make(chan struct{})
	var slow, others, last atomic.Int64
	stop := startRun(t, consumer, func(_ context.Context, r *barnabas.Record) error {
		if r.Key[0] != 's' {
			others.Add(1)
			return nil
		}
		<-release
		if slow.Add(1); last.Swap(r.Offset) >= r.Offset {
			return errors.New("out of order")
		}
		return nil
	})
	until(t, func() bool { return others.Load() == 2 && barnabas.StateOf(consumer).Full == 1 })
	check(t, consumer.Commit(t.Context()))
	equal(t, lagOf(t, client, topic), 10_501)
	fillKeys(t, client, topic, 1, "c")
	until(t, func() bool { return others.Load() == 3 })
	close(release)
	until(t, func() bool { return slow.Load() == 10_500 })
	check(t, stop())
	equal(t, lagOf(t, client, topic), 0)
}

func TestRunCommitsUpToTheRecordThatFailed(t *testing.T) {
	client, topic := setUp(t)
	fillKeys(t, client, topic, 0, "abbc")
	config, overtaken, failure := groupOf(topic), make(chan struct{}), errors.New("failure")
	var consumer *barnabas.Consumer
	config.OnRevoked = func([]barnabas.TopicPartition) { check(t, consumer.Commit(t.Context())) }
	consumer = client.NewConsumer(config)
	is(t, consumer.Run(t.Context(), barnabas.RunConfig{}, func(_ context.Context, r *barnabas.Record) error {
		switch r.Offset {
		case 1:
			<-overtaken
			return failure
		case 2:
			t.Error("a record has overtaken the failed one of its key")
		case 3:
			close(overtaken)
		}
		return nil
	}), failure)
	err := consumer.Run(t.Context(), barnabas.RunConfig{}, func(context.Context, *barnabas.Record) error { panic("bug") })
	equal(t, strings.Contains(err.Error(), "panic: bug"), true)
	equal(t, lagOf(t, client, topic), 3)
}

func TestAPartitionMovesOnlyAfterItsHandlers(t *testing.T) {
	client, topic := setUp(t)
	fillKeys(t, client, topic, 0, "aaa")
	fillKeys(t, client, topic, 1, "bbb")
	var started [2]atomic.Int64
	release := make(chan struct{})
	handle := func(_ context.Context, r *barnabas.Record) error {
		if started[r.Partition].Add(1) != r.Offset+1 {
			return errors.New("repeated or skipped")
		}
		<-release
		return nil
	}
	first, second := client.NewConsumer(groupOf(topic)), client.NewConsumer(groupOf(topic))
	stopFirst := startRun(t, first, handle)
	until(t, func() bool { return started[0].Load()+started[1].Load() == 2 })
	stopSecond := startRun(t, second, handle)
	until(t, func() bool { return barnabas.StateOf(first).Revoked == 1 })
	close(release)
	until(t, func() bool { return started[0].Load()+started[1].Load() >= 6 })
	check(t, errors.Join(stopFirst(), stopSecond()))
	equal(t, lagOf(t, client, topic), 0)
}

func TestCloseWaitsForHandlersAndTheirSends(t *testing.T) {
	client, topic := setUp(t)
	fillKeys(t, client, topic, 0, "ab")
	closing := node.Client(t)
	var started sync.WaitGroup
	started.Add(2)
	stop := startRun(t, closing.NewConsumer(groupOf(topic)), func(ctx context.Context, r *barnabas.Record) error {
		started.Done()
		<-barnabas.Stopping(closing)
		must(closing.NewProducer(barnabas.ProducerConfig{})).Send(ctx, barnabas.Message{Topic: topic + "-out", Value: r.Key})
		return ctx.Err()
	})
	started.Wait()
	check(t, errors.Join(closing.Close(), stop()))
	equal(t, sorted(texts(read(t, client, topic+"-out"))), []string{"a", "b"})
	equal(t, lagOf(t, client, topic), 0)
}
