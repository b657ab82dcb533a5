// The commands for requests, replies and conditional appends.

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas.example/client/barnabas"
)

func (c command) serve(ctx context.Context) error {
	config := barnabas.QueueConfig{Topics: []string{c.Topic}, RetryBackoff: 10 * time.Minute, MaxRetryBackoff: 10 * time.Minute}
	if c.KeyPrefix != "" {
		config.Filter, config.MaxRecordsPerSecond = &barnabas.Filter{KeyPrefix: []byte(c.KeyPrefix)}, 1_000
	}
	return client.Serve(ctx, config, func(_ context.Context, request *barnabas.Record) ([]byte, error) {
		c.emit("job", fields{"n": number(request)})
		switch number(request) {
		case 404:
			return nil, barnabas.Reject(barnabas.WithFailureCode("NOT_FOUND", errors.New("no such item")))
		case 503:
			return nil, barnabas.RetryAfter(10*time.Millisecond, barnabas.WithFailureCode("BUSY", errors.New("try later")))
		case 413:
			return make([]byte, 2_000_000), nil
		}
		return fmt.Append(nil, -number(request)), nil
	})
}

func (c command) request(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.TimeoutMs*time.Millisecond)
	defer cancel()
	message := barnabas.Message{Topic: c.Topic, Value: fmt.Append(nil, c.N)}
	for name, value := range c.Headers {
		message.Headers = append(message.Headers, barnabas.Header{Key: name, Value: []byte(value)})
	}
	reply, err := client.RequestWith(ctx, barnabas.RequestConfig{RequireWorker: c.RequireWorker}, message)
	if err == nil {
		c.emit("record", fields{"n": number(reply)})
	}
	return err
}

func (c command) append(ctx context.Context) error {
	producer, err := client.NewProducer(barnabas.ProducerConfig{})
	if err != nil {
		return err
	}
	var condition barnabas.Condition
	if c.LastOffset != nil {
		condition = barnabas.IfLastOffset([]byte(c.Key), *c.LastOffset)
	}
	condition.EndOffset = c.EndOffset
	var messages []barnabas.Message
	for _, n := range c.Numbers {
		messages = append(messages, barnabas.Message{Topic: c.Topic, Key: []byte(c.Key), Value: fmt.Append(nil, n)})
	}
	written, err := producer.Append(ctx, condition, messages...)
	if conflict := (*barnabas.ConflictError)(nil); errors.As(err, &conflict) {
		c.emit("conflict", fields{"offset": conflict.ActualOffset})
		return nil
	}
	if err == nil {
		c.emit("written", fields{"offset": written[len(written)-1].Offset})
	}
	return err
}

func (c command) history(ctx context.Context) error {
	for record, err := range client.History(ctx, barnabas.HistoryConfig{Topic: c.Topic, Key: []byte(c.Key)}) {
		if err != nil {
			return err
		}
		c.emit("record", fields{"n": number(record)})
	}
	return nil
}
