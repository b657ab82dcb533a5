// The producer's stream: when requests are sent, and how they are repeated after a failure.

package barnabas_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"barnabas.example/client/barnabas"
	pb "barnabas.example/client/barnabas/v1"
)

// pipelined is a producer whose stream to a scripted gateway is ready.
type pipelined struct {
	*barnabas.Producer
	unary    *scripted
	stream   pb.LogService_ProduceStreamServer
	requests chan *pb.ProduceStreamRequest
	end      chan error
}

// startPipelined reports writeTime to the producer. A long one keeps small batches from being sent by age.
func startPipelined(t *testing.T, config barnabas.ProducerConfig, writeTime time.Duration, options ...barnabas.Option) *pipelined {
	p := &pipelined{requests: make(chan *pb.ProduceStreamRequest, 10), end: make(chan error)}
	var opened atomic.Bool
	p.unary = &scripted{produceStream: func(stream pb.LogService_ProduceStreamServer) error {
		if hello, _ := stream.Recv(); opened.Swap(true) || !hello.GetEnableRequestIds() {
			return status.Error(codes.Unimplemented, "the script has one stream")
		}
		p.stream = stream
		stream.Send(&pb.ProduceStreamResponse{RequestIdsEnabled: ptr(true)})
		go func() {
			for request, err := stream.Recv(); err == nil; request, err = stream.Recv() {
				p.requests <- request
			}
		}()
		select {
		case err := <-p.end:
			return err
		case <-stream.Context().Done():
			return nil
		}
	}}
	p.Producer = must(p.unary.start(t, options...).NewProducer(config))
	for isReady := false; !isReady; check(t, p.Flush(t.Context())) {
		p.Send(t.Context(), message("warm-up"))
		select {
		case <-p.unary.requests:
			p.unary.answer(&pb.ProduceResult{})
		case request := <-p.requests:
			p.stream.Send(&pb.ProduceStreamResponse{
				CorrelationId: request.CorrelationId, Response: &pb.ProduceResponse{}, WriteTimeMs: ptr(int32(writeTime.Milliseconds())),
			})
			isReady = true
		}
	}
	return p
}

func (p *pipelined) expect(t *testing.T, want string) *pb.ProduceStreamRequest {
	t.Helper()
	request := <-p.requests
	equal(t, valuesOf(request.Request), want)
	return request
}

func (p *pipelined) send(t *testing.T, values ...string) (deliveries []*barnabas.Delivery) {
	for _, value := range values {
		deliveries = append(deliveries, p.Send(t.Context(), message(value)))
	}
	return deliveries
}

func (p *pipelined) answer(request *pb.ProduceStreamRequest, results ...*pb.ProduceResult) {
	p.stream.Send(&pb.ProduceStreamResponse{CorrelationId: request.CorrelationId, Response: &pb.ProduceResponse{Results: results}})
}

var notEnoughReplicas = &pb.Error{Code: pb.ErrorCode_ERROR_CODE_NOT_ENOUGH_REPLICAS, Retriable: ptr(true)}

func TestPipelinedRequestsAreRepeatedInOrder(t *testing.T) {
	for name, fail := range map[string]func(*pipelined, *pb.ProduceStreamRequest){
		"reset":         func(p *pipelined, _ *pb.ProduceStreamRequest) { p.end <- status.Error(codes.Unavailable, "") },
		"expired token": func(p *pipelined, _ *pb.ProduceStreamRequest) { p.end <- status.Error(codes.Unauthenticated, "") },
		"shutdown":      func(p *pipelined, _ *pb.ProduceStreamRequest) { p.end <- nil },
		"silence":       func(*pipelined, *pb.ProduceStreamRequest) {},
		"partition error": func(p *pipelined, first *pb.ProduceStreamRequest) {
			p.answer(first, &pb.ProduceResult{Error: notEnoughReplicas})
		},
		"request error": func(p *pipelined, first *pb.ProduceStreamRequest) {
			p.stream.Send(&pb.ProduceStreamResponse{CorrelationId: first.CorrelationId, Error: notEnoughReplicas})
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := startPipelined(t, barnabas.ProducerConfig{BatchBytes: 1}, 0, barnabas.WithRequestTimeout(3*time.Second), barnabas.WithDialOptions(withoutHedgedCopies()))
			values := numbers(5)
			deliveries := p.send(t, values...)
			var sent []*pb.ProduceStreamRequest
			for i, value := range values[:4] {
				sent = append(sent, p.expect(t, value))
				equal(t, sent[i].GetUnordered(), i == 0)
			}
			fail(p, sent[0])
			for i, value := range values {
				if id := p.unary.expect(t, value); i < len(sent) {
					equal(t, id, sent[i].Request.GetRequestId())
				}
				p.unary.answer(&pb.ProduceResult{BaseOffset: int64(i)})
				equal(t, must(deliveries[i].Wait(t.Context())).Offset, int64(i))
			}
		})
	}
}

func TestAThrottledStreamIsLimitedOnlyByTheDeliveryTimeout(t *testing.T) {
	p := startPipelined(t, barnabas.ProducerConfig{BatchBytes: 1, DeliveryTimeout: 4 * time.Second}, 0, barnabas.WithRequestTimeout(3*time.Second))
	held := p.send(t, "a", "b")[1]
	first, _ := p.expect(t, "a"), p.expect(t, "b")
	p.stream.Send(&pb.ProduceStreamResponse{CorrelationId: first.CorrelationId, Response: &pb.ProduceResponse{ThrottleTimeMs: ptr(int32(3_600_000))}})
	select {
	case <-p.unary.requests:
		t.Fatal("the throttled request was repeated")
	case <-held.Done():
	}
	if _, err := held.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "exceeded its quota") {
		t.Fatalf("the error does not name the quota: %v", err)
	}
}

// withoutHedgedCopies holds back the copies of a call that a slow machine would cause after a timeout.
func withoutHedgedCopies() grpc.DialOption {
	var seen sync.Map
	return grpc.WithUnaryInterceptor(func(ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if _, isCopy := seen.LoadOrStore(request, true); isCopy {
			<-ctx.Done()
		}
		return invoke(ctx, method, request, response, conn, options...)
	})
}

func TestSmallRecordsShareARequestAndOnlyFailedOnesAreRepeated(t *testing.T) {
	p, large := startPipelined(t, barnabas.ProducerConfig{}, time.Hour), strings.Repeat("x", 600_000)
	p.send(t, "lone")
	first := p.expect(t, "lone")
	deliveries := p.send(t, "a", "b", large)
	second := p.expect(t, "a b "+large)
	p.answer(first, &pb.ProduceResult{})
	p.answer(second, &pb.ProduceResult{RecordIndexes: []int32{1}, Error: notEnoughReplicas}, &pb.ProduceResult{RecordIndexes: []int32{0, 2}, BaseOffset: 7})
	equal(t, p.unary.expect(t, "b"), second.Request.GetRequestId())
	p.unary.answer(&pb.ProduceResult{BaseOffset: 100})
	for i, offset := range []int64{7, 100, 8} {
		equal(t, must(deliveries[i].Wait(t.Context())).Offset, offset)
	}
}

func TestOnlyConcurrentCallsAreUnordered(t *testing.T) {
	p := startPipelined(t, barnabas.ProducerConfig{}, 0)
	impatient, giveUp := context.WithCancel(t.Context())
	go func() {
		p.SendSync(impatient, message("a"))
		p.SendSync(t.Context(), message("after a"))
	}()
	a := p.expect(t, "a")
	go p.SendSync(t.Context(), message("concurrent"))
	concurrent := p.expect(t, "concurrent")
	giveUp()
	after := p.expect(t, "after a")
	equal(t, []bool{concurrent.GetUnordered(), after.GetUnordered()}, []bool{true, false})
	for _, request := range []*pb.ProduceStreamRequest{concurrent, a, after} {
		p.answer(request, &pb.ProduceResult{})
	}
	check(t, p.Close(t.Context()))
}

func TestABatchAboveAProxysLimitIsSplitAfterTheStreamBreaks(t *testing.T) {
	p := startPipelined(t, barnabas.ProducerConfig{}, time.Hour)
	p.send(t, "first")
	first := p.expect(t, "first")
	p.send(t, "a", "b")
	p.answer(first, &pb.ProduceResult{})
	p.expect(t, "a b")
	p.end <- status.Error(codes.Internal, "reset by a proxy")
	p.unary.expect(t, "a b")
	p.unary.fail(codes.Unknown, "unexpected HTTP status code received from server: 413")
	for _, half := range []string{"a", "b"} {
		p.unary.expect(t, half)
		p.unary.answer(&pb.ProduceResult{})
	}
	check(t, p.Close(t.Context()))
}

func TestCloseGivesUpOnPipelinedRequests(t *testing.T) {
	p := startPipelined(t, barnabas.ProducerConfig{}, 0)
	p.send(t, "a")
	p.expect(t, "a")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	is(t, p.Close(ended), context.Canceled)
	<-p.stream.Context().Done()
}

func TestAnOlderServerGetsNoRecordsOnAStream(t *testing.T) {
	next := make(chan *pb.ProduceStreamRequest, 1)
	gateway := &scripted{produceStream: func(stream pb.LogService_ProduceStreamServer) error {
		stream.Recv()
		stream.Send(&pb.ProduceStreamResponse{Error: &pb.Error{Code: pb.ErrorCode_ERROR_CODE_INVALID_REQUEST}})
		request, _ := stream.Recv()
		next <- request
		return nil
	}}
	producer := must(gateway.start(t).NewProducer(barnabas.ProducerConfig{}))
	for len(next) == 0 {
		producer.Send(t.Context(), message("a"))
		gateway.expect(t, "a")
		gateway.answer(&pb.ProduceResult{})
	}
	equal(t, <-next, nil)
}

func TestAStreamIsReplacedWhenItsTokenIsDue(t *testing.T) {
	tokens := make(chan string, 100)
	observe := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		headers, _ := metadata.FromOutgoingContext(ctx)
		tokens <- headers.Get("authorization")[0]
		return open(ctx, desc, conn, method, options...)
	}
	client, topic := setUp(t, barnabas.WithShortLivedTokens(time.Second), barnabas.WithDialOptions(grpc.WithStreamInterceptor(observe)))
	producer, sent := must(client.NewProducer(barnabas.ProducerConfig{})), 0
	until(t, func() bool {
		must(producer.SendSync(t.Context(), barnabas.Message{Topic: topic, Key: []byte("k"), Value: []byte(strconv.Itoa(sent))}))
		sent++
		return len(tokens) >= 4
	})
	first, second := <-tokens, <-tokens
	equal(t, first == second, false)
	equal(t, texts(read(t, client, topic)), numbers(sent))
}

// lossyStream breaks instead of returning its tenth response.
type lossyStream struct {
	grpc.ClientStream
	received int
	broke    *atomic.Bool
}

func (s *lossyStream) RecvMsg(response any) error {
	err := s.ClientStream.RecvMsg(response)
	if r, ok := response.(*pb.ProduceStreamResponse); ok && r.Response != nil {
		if s.received++; s.received == 10 {
			s.broke.Store(true)
			return status.Error(codes.Unavailable, "the response was lost")
		}
	}
	return err
}

func TestANodeWritesRepeatedStreamRequestsOnce(t *testing.T) {
	var broke atomic.Bool
	lossy := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, conn, method, options...)
		return &lossyStream{ClientStream: stream, broke: &broke}, err
	}
	client, topic := setUp(t, barnabas.WithDialOptions(grpc.WithStreamInterceptor(lossy)))
	producer := must(client.NewProducer(barnabas.ProducerConfig{BatchBytes: 100}))
	for _, value := range numbers(100) {
		producer.Send(t.Context(), barnabas.Message{Topic: topic, Key: []byte("k"), Value: []byte(value)})
	}
	check(t, producer.Close(t.Context()))
	equal(t, broke.Load(), true)
	equal(t, texts(read(t, client, topic)), numbers(100))
}

type observedStream struct {
	grpc.ClientStream
	onRequest func(*pb.ProduceRequest)
}

func (s observedStream) SendMsg(message any) error {
	if m, ok := message.(*pb.ProduceStreamRequest); ok && m.Request != nil {
		s.onRequest(m.Request)
	}
	return s.ClientStream.SendMsg(message)
}

func TestConsecutiveRequestsShareASeries(t *testing.T) {
	streamed := make(chan *pb.ProduceRequest, 10)
	observe := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, conn, method, options...)
		return observedStream{stream, func(request *pb.ProduceRequest) { streamed <- request }}, err
	}
	client, topic := setUp(t, barnabas.WithDialOptions(grpc.WithStreamInterceptor(observe)))
	producer, sent := must(client.NewProducer(barnabas.ProducerConfig{})), 0
	until(t, func() bool {
		must(producer.SendSync(t.Context(), barnabas.Message{Topic: topic, Key: []byte("k"), Value: []byte(strconv.Itoa(sent))}))
		sent++
		return len(streamed) == 5
	})
	ids := map[string]bool{}
	for range 5 {
		request := <-streamed
		ids[request.Series.GetId()] = true
		// Only the first request has no series, so the unary calls before the stream count too.
		equal(t, strconv.Itoa(int(request.Series.GetNumber())+1), valuesOf(request))
	}
	equal(t, len(ids), 1)
	equal(t, texts(read(t, client, topic)), numbers(sent))
}
