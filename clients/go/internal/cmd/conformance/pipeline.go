// The command "stream", and the interceptors that report its requests.

package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"barnabas.example/client/barnabas"
	pb "barnabas.example/client/barnabas/v1"
)

var (
	streaming   atomic.Pointer[command]
	streamedIDs sync.Map
)

func (c command) stream(ctx context.Context) error {
	producer, err := client.NewProducer(barnabas.ProducerConfig{BatchBytes: c.BatchBytes})
	if err != nil {
		return err
	}
	streaming.Store(&c)
	defer streaming.Store(nil)
	n := c.First
	send := func() {
		producer.Send(context.Background(), barnabas.Message{Topic: c.Topic, Key: fmt.Appendf(nil, "k%d", n%c.Keys), Value: fmt.Append(nil, n)})
		n++
	}
	for ctx.Err() == nil {
		send()
		time.Sleep(c.IntervalMs * time.Millisecond)
	}
	c.emit("sent", fields{"total": n - c.First + c.Count})
	for range c.Count {
		send()
	}
	return producer.Close(context.Background())
}

func observeCall(ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if produce, ok := request.(*pb.ProduceRequest); ok {
		if c, wasStreamed := streamedIDs.Load(produce.GetRequestId()); wasStreamed {
			c.(*command).emit("retried", fields{})
		}
	}
	return invoke(ctx, method, request, response, conn, options...)
}

func observeStream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	if c := streaming.Load(); err == nil && c != nil && method == pb.LogService_ProduceStream_FullMethodName {
		return &observedStream{ClientStream: stream, command: c}, nil
	}
	return stream, err
}

type observedStream struct {
	grpc.ClientStream
	command  *command
	mu       sync.Mutex
	inFlight int
}

func (s *observedStream) add(requests int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight += requests
	s.command.emit("pipeline", fields{"total": s.inFlight})
}

func (s *observedStream) SendMsg(message any) error {
	if request := message.(*pb.ProduceStreamRequest).Request; request != nil {
		streamedIDs.Store(request.GetRequestId(), s.command)
		s.add(1)
	}
	return s.ClientStream.SendMsg(message)
}

func (s *observedStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	if err == nil && message.(*pb.ProduceStreamResponse).CorrelationId > 0 {
		s.add(-1)
	}
	return err
}
