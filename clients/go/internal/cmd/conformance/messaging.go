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
	return client.Serve(ctx, barnabas.QueueConfig{Topics: []string{c.Topic}}, func(_ context.Context, request *barnabas.Record) ([]byte, error) {
		c.emit("job", fields{"n": number(request)})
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
	reply, err := client.Request(ctx, message)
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
