// The Go driver of the conformance suite. test/conformance/driver.ts describes its commands and events.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"barnabas.example/client/barnabas"
)

type command struct {
	ID, Target                                    int
	Op, Topic, Group, To                          string
	Addresses                                     []string
	Mechanism, Username, Password                 string
	Partitions, ReplicationFactor                 int32
	First, Count, Keys, Padding, BatchBytes       int
	Concurrency, DeliveryLimit                    int
	RequestTimeoutMs, IntervalMs, DelayMs, LockMs time.Duration
	MaxRecords                                    int
	MaxWaitMs                                     time.Duration
	KeyPrefix                                     string
	FailOn, RejectOn, CommitOn                    *int

	Compression                                       barnabas.Compression
	Pattern, Key, Style, Outcome                      string
	N, Limit, Delivery                                int
	Numbers                                           []int
	Headers                                           map[string]string
	TimeoutMs                                         time.Duration
	LastOffset, EndOffset                             *int64
	AutoCommit, CommitInCallbacks, CommitAfterFailure bool
	RequireWorker                                     bool
}

type fields map[string]any

var (
	client     *barnabas.Client
	connection command
	output     sync.Mutex
	stops      sync.Map // command id -> func() that stops it and waits
)

// hostDialOptions are added by test/conformance/drivers/otelgrpc.go.
var hostDialOptions []grpc.DialOption

func (c command) emit(event string, values fields) {
	values["id"], values["event"] = c.ID, event
	output.Lock()
	defer output.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(values)
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	commands := make(chan command)
	go func() {
		defer stop()
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			var c command
			if err := json.Unmarshal(lines.Bytes(), &c); err != nil {
				panic(err)
			}
			commands <- c
		}
	}()
	var running sync.WaitGroup
	for ctx.Err() == nil {
		select {
		case c := <-commands:
			ctx, cancel := context.WithCancel(ctx)
			done := make(chan struct{})
			stops.Store(c.ID, func() { cancel(); <-done })
			running.Go(func() {
				defer close(done)
				c.report(c.run(ctx))
			})
			if c.Op == "connect" {
				<-done
			}
		case <-ctx.Done():
		}
	}
	running.Wait()
	if client != nil {
		if err := client.Close(); err != nil {
			panic(err)
		}
	}
}

func (c command) report(err error) {
	if err == nil {
		c.emit("done", fields{})
	} else {
		c.emit("failed", describe(err))
	}
}

func describe(err error) fields {
	if known := (*barnabas.Error)(nil); errors.As(err, &known) {
		return fields{"code": known.Code, "message": err.Error()}
	}
	return fields{"code": "UNKNOWN", "message": err.Error()}
}

func (c command) connect() (*barnabas.Client, error) {
	options := []barnabas.Option{
		barnabas.WithRequestTimeout(c.RequestTimeoutMs * time.Millisecond),
		barnabas.WithDialOptions(grpc.WithUnaryInterceptor(observeCall), grpc.WithStreamInterceptor(observeStream)),
		barnabas.WithDialOptions(hostDialOptions...),
	}
	switch c.Mechanism {
	case "PLAIN":
		options = append(options, barnabas.WithPlain(c.Username, c.Password))
	case "SCRAM-SHA-512":
		options = append(options, barnabas.WithScramSHA512(c.Username, c.Password))
	}
	return barnabas.Connect(strings.Join(c.Addresses, ","), options...)
}

func (c command) run(ctx context.Context) (err error) {
	switch c.Op {
	case "connect":
		connection = c
		client, err = c.connect()
		return err
	case "ping":
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return client.Ping(ctx)
	case "createTopic":
		return client.CreateTopic(ctx, c.Topic, barnabas.TopicConfig{Partitions: c.Partitions, ReplicationFactor: c.ReplicationFactor})
	case "produce":
		return c.produce(ctx)
	case "stream":
		return c.stream(ctx)
	case "consume":
		return c.consume(ctx)
	case "batches":
		return c.batches(ctx)
	case "work":
		return c.work(ctx)
	case "transform":
		config := barnabas.TransformConfig{Group: c.Group, Topics: []string{c.Topic}}
		return client.Transform(ctx, config, func(_ context.Context, record *barnabas.Record) ([]barnabas.Message, error) {
			return []barnabas.Message{{Topic: c.To, Key: record.Key, Value: record.Value}}, nil
		})
	case "service":
		return c.runService(ctx)
	case "finish":
		c.target().finish(c.Delivery, c.Outcome)
		return nil
	case "commit":
		c.target().commit()
		return nil
	case "serve":
		return c.serve(ctx)
	case "request":
		return c.request(ctx)
	case "append":
		return c.append(ctx)
	case "history":
		return c.history(ctx)
	case "stop":
		stop, _ := stops.Load(c.Target)
		stop.(func())()
		return nil
	case "lag":
		lag, err := client.GroupLag(ctx, c.Group)
		if err == nil {
			c.emit("lag", fields{"total": lag.Total})
		}
		return err
	}
	return fmt.Errorf("unknown op %q", c.Op)
}

func number(record *barnabas.Record) int {
	n, err := strconv.Atoi(strings.TrimSpace(string(record.Value)))
	if err != nil {
		panic(err)
	}
	return n
}

func (c command) produce(ctx context.Context) error {
	producer, err := client.NewProducer(barnabas.ProducerConfig{Compression: c.Compression})
	if err != nil {
		return err
	}
	for n := c.First; n < c.First+c.Count && ctx.Err() == nil; n++ {
		value := strconv.Itoa(n) + strings.Repeat(" ", c.Padding)
		producer.Send(ctx, barnabas.Message{Topic: c.Topic, Key: fmt.Appendf(nil, "k%d", n%c.Keys), Value: []byte(value)})
		time.Sleep(c.IntervalMs * time.Millisecond)
	}
	return producer.Close(context.Background())
}

func (c command) reportPartitions(event string) func([]barnabas.TopicPartition) {
	return func(names []barnabas.TopicPartition) {
		var partitions []int32
		for _, name := range names {
			partitions = append(partitions, name.Partition)
		}
		c.emit(event, fields{"partitions": partitions})
	}
}

func (c command) filter() (filter barnabas.Filter) {
	if c.KeyPrefix != "" {
		filter.KeyPrefix = []byte(c.KeyPrefix)
	}
	return filter
}

func (c command) consume(ctx context.Context) error {
	report, filter, topics := c.reportPartitions, c.filter(), []string{c.Topic}
	if c.Pattern != "" {
		topics = nil
	}
	records := client.Read(ctx, barnabas.ReadConfig{Topic: c.Topic, Start: barnabas.Earliest, Filter: filter})
	if c.Group != "" {
		records = client.Consume(ctx, barnabas.GroupConfig{
			Group: c.Group, Topics: topics, Pattern: c.Pattern, Start: barnabas.Earliest, Filter: filter, DisableAutoCommit: c.CommitOn != nil,
			OnAssigned: report("assigned"), OnRevoked: report("revoked"), OnLost: report("lost"),
		})
	}
	for record, err := range records {
		if err != nil {
			return err
		}
		time.Sleep(c.DelayMs * time.Millisecond)
		c.emit("record", fields{"partition": record.Partition, "offset": record.Offset, "n": number(record)})
		if c.CommitOn != nil && number(record) == *c.CommitOn {
			if err := record.Commit(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c command) batches(ctx context.Context) error {
	consumer := client.NewConsumer(barnabas.GroupConfig{Group: c.Group, Topics: []string{c.Topic}, Start: barnabas.Earliest})
	fails := func(record *barnabas.Record) bool { return c.FailOn != nil && number(record) == *c.FailOn }
	for batch, err := range consumer.Batches(ctx, barnabas.BatchConfig{MaxRecords: c.MaxRecords, MaxWait: c.MaxWaitMs * time.Millisecond}) {
		if err != nil {
			return err
		}
		if slices.ContainsFunc(batch, fails) {
			return errors.New("failed as requested")
		}
		for _, record := range batch {
			c.emit("record", fields{"n": number(record)})
		}
		c.emit("batch", fields{"total": len(batch)})
	}
	return nil
}

func (c command) work(ctx context.Context) error {
	config := barnabas.QueueConfig{
		Topics: []string{c.Topic}, Group: c.Group, Concurrency: c.Concurrency, MaxDeliveries: c.DeliveryLimit,
		LockDuration: c.LockMs * time.Millisecond, RetryBackoff: 50 * time.Millisecond,
	}
	return client.Work(ctx, config, func(_ context.Context, record *barnabas.Record) error {
		n := number(record)
		c.emit("job", fields{"n": n, "deliveryCount": record.DeliveryCount})
		time.Sleep(c.DelayMs * time.Millisecond)
		if c.FailOn != nil && n == *c.FailOn {
			return errors.New("failed as requested")
		}
		if c.RejectOn != nil && n == *c.RejectOn {
			return barnabas.Reject(errors.New("rejected as requested"))
		}
		return nil
	})
}
