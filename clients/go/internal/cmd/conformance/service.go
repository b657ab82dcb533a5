// The service command: a consumer whose handlers wait for the scenario's instructions.

package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"barnabas.example/client/barnabas"
)

var (
	errRequested = errors.New("failed as requested")
	services     sync.Map // command id -> *service
)

type service struct {
	command
	client   *barnabas.Client
	consumer *barnabas.Consumer
	mu       sync.Mutex
	waiting  []chan string
}

func (c command) target() *service {
	s, _ := services.Load(c.Target)
	return s.(*service)
}

func (c command) runService(stop context.Context) (err error) {
	s := &service{command: c}
	if s.client, err = connection.connect(); err != nil {
		return err
	}
	report := func(event string) func([]barnabas.TopicPartition) {
		return func(names []barnabas.TopicPartition) {
			if c.CommitInCallbacks {
				s.commit()
			}
			c.reportPartitions(event)(names)
		}
	}
	s.consumer = s.client.NewConsumer(barnabas.GroupConfig{
		Group: c.Topic, Topics: []string{c.Topic}, Start: barnabas.Earliest, Filter: c.filter(),
		DisableAutoCommit: !c.AutoCommit, CommitInterval: 50 * time.Millisecond,
		OnAssigned: report("assigned"), OnRevoked: report("revoked"), OnLost: report("lost"),
	})
	services.Store(c.ID, s)
	c.emit("started", fields{})
	closed := make(chan error, 1)
	context.AfterFunc(stop, func() {
		c.emit("closing", fields{})
		err := s.client.Close()
		c.emit("closed", fields{})
		closed <- err
	})
	for stop.Err() == nil {
		if err := s.read(context.Background()); errors.Is(err, errRequested) {
			if c.CommitAfterFailure {
				s.commit()
			}
			c.emit("interrupted", fields{})
		} else if err != nil && !errors.Is(err, barnabas.ErrClosed) {
			return err
		}
	}
	return <-closed
}

func (s *service) read(ctx context.Context) error {
	handler := func(ctx context.Context, record *barnabas.Record) error { return s.handle(ctx, record) }
	switch s.Style {
	case "queue":
		return s.client.Work(ctx, barnabas.QueueConfig{
			Topics: []string{s.Topic}, Concurrency: s.Limit, MaxDeliveries: 1000,
			RetryBackoff: 10 * time.Millisecond, MaxRetryBackoff: 10 * time.Millisecond,
		}, handler)
	case "run":
		return s.consumer.Run(ctx, barnabas.RunConfig{Concurrency: s.Limit}, handler)
	case "batches":
		for batch, err := range s.consumer.Batches(ctx, barnabas.BatchConfig{MaxRecords: s.Limit, MaxWait: s.MaxWaitMs * time.Millisecond}) {
			if err == nil {
				err = s.handle(ctx, batch...)
			}
			if err != nil {
				return err
			}
		}
	default:
		for record, err := range s.consumer.Records(ctx) {
			if err == nil {
				err = s.handle(ctx, record)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *service) handle(ctx context.Context, records ...*barnabas.Record) error {
	var numbers []int
	for _, record := range records {
		numbers = append(numbers, number(record))
	}
	outcome := make(chan string, 1)
	s.mu.Lock()
	s.emit("delivered", fields{"delivery": len(s.waiting), "numbers": numbers})
	s.waiting = append(s.waiting, outcome)
	s.mu.Unlock()
	switch <-outcome {
	case "fail":
		return errRequested
	case "commit":
		s.commit()
	case "send":
		producer, err := s.client.NewProducer(barnabas.ProducerConfig{})
		if err != nil {
			return err
		}
		producer.Send(ctx, barnabas.Message{Topic: s.Topic + ".out", Value: []byte("sent")})
	}
	return nil
}

func (s *service) finish(delivery int, outcome string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting[delivery] <- outcome
}

func (s *service) commit() {
	if err := s.consumer.Commit(context.Background()); err != nil {
		s.emit("commitFailed", describe(err))
	}
}
