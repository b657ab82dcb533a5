// Failures that a scripted gateway can produce exactly.

package barnabas_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"barnabas.example/client/barnabas"
	pb "barnabas.example/client/barnabas/v1"
)

// scripted hands each Produce request to the test, which answers it.
type scripted struct {
	pb.UnimplementedLogServiceServer
	requests chan *pb.ProduceRequest
	replies  chan func() (*pb.ProduceResponse, error)
	consume  func(*pb.ConsumeRequest, pb.LogService_ConsumeServer) error
	// Without produceStream, the gateway has only unary calls.
	produceStream func(pb.LogService_ProduceStreamServer) error
}

func (s *scripted) ProduceStream(stream pb.LogService_ProduceStreamServer) error {
	if s.produceStream == nil {
		return s.UnimplementedLogServiceServer.ProduceStream(stream)
	}
	return s.produceStream(stream)
}

func (s *scripted) Produce(_ context.Context, request *pb.ProduceRequest) (*pb.ProduceResponse, error) {
	s.requests <- request
	return (<-s.replies)()
}

func (s *scripted) Consume(request *pb.ConsumeRequest, stream pb.LogService_ConsumeServer) error {
	return s.consume(request, stream)
}

func (s *scripted) answer(results ...*pb.ProduceResult) {
	s.replies <- func() (*pb.ProduceResponse, error) { return &pb.ProduceResponse{Results: results}, nil }
}

func (s *scripted) fail(code codes.Code, text string) {
	s.replies <- func() (*pb.ProduceResponse, error) { return nil, status.Error(code, text) }
}

// expect returns the id of the next request, which must have these values.
func (s *scripted) expect(t *testing.T, want string) string {
	t.Helper()
	request := <-s.requests
	equal(t, valuesOf(request), want)
	return request.GetRequestId()
}

func valuesOf(request *pb.ProduceRequest) string {
	var got []string
	for _, record := range request.Entries[0].GetRecords().Records {
		got = append(got, string(record.Value))
	}
	return strings.Join(got, " ")
}

// start returns a client without request timeouts or pings, unless the options set them. On a busy machine, either one
// would cause a retry that the script does not expect.
func (s *scripted) start(t *testing.T, options ...barnabas.Option) *barnabas.Client {
	s.requests, s.replies = make(chan *pb.ProduceRequest), make(chan func() (*pb.ProduceResponse, error))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server := grpc.NewServer()
	pb.RegisterLogServiceServer(server, s)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	defaults := []barnabas.Option{
		barnabas.WithRequestTimeout(time.Hour),
		barnabas.WithDialOptions(grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: time.Hour})),
	}
	client := must(barnabas.Connect(listener.Addr().String(), append(defaults, options...)...))
	t.Cleanup(func() { client.Close() })
	return client
}

func message(value string) barnabas.Message {
	return barnabas.Message{Topic: "t", Value: []byte(value)}
}

func TestRetriesKeepTheRequestIDAndTheOrder(t *testing.T) {
	gateway, ctx := &scripted{}, t.Context()
	producer := must(gateway.start(t).NewProducer(barnabas.ProducerConfig{}))
	producer.Send(ctx, message("first"))
	first := gateway.expect(t, "first")
	var deliveries []*barnabas.Delivery
	for _, value := range []string{"a", "b", "c"} {
		deliveries = append(deliveries, producer.Send(ctx, message(value)))
	}
	for _, code := range []codes.Code{codes.Unavailable, codes.Internal, codes.Canceled, codes.Unknown} {
		gateway.fail(code, "reset by a proxy")
		equal(t, gateway.expect(t, "first"), first)
	}
	gateway.answer(&pb.ProduceResult{})

	second := gateway.expect(t, "a b c")
	equal(t, second == first, false)
	producer.Send(ctx, message("later"))
	gateway.answer(
		&pb.ProduceResult{RecordIndexes: []int32{0, 2}, Error: &pb.Error{Code: pb.ErrorCode_ERROR_CODE_NOT_ENOUGH_REPLICAS, Retriable: ptr(true)}},
		&pb.ProduceResult{RecordIndexes: []int32{1}, Partition: 1, BaseOffset: 7},
	)
	equal(t, gateway.expect(t, "a c"), second)
	gateway.answer(&pb.ProduceResult{BaseOffset: 100})
	gateway.expect(t, "later")
	gateway.answer(&pb.ProduceResult{})
	for i, offset := range []int64{100, 7, 101} {
		equal(t, must(deliveries[i].Wait(ctx)).Offset, offset)
	}
	check(t, producer.Close(ctx))
}

func TestALargeBatchStaysBelowTheLimitOnHeaders(t *testing.T) {
	gateway, ctx := &scripted{}, t.Context()
	config := barnabas.ProducerConfig{BatchBytes: 1 << 30, BufferBytes: 1 << 30, DeliveryTimeout: 9 * time.Minute}
	producer := must(gateway.start(t).NewProducer(config))
	producer.Send(ctx, message("first"))
	gateway.expect(t, "first")
	headers := slices.Repeat([]barnabas.Header{{Key: "h"}}, 170_000)
	for _, value := range []string{"a", "b", "c"} {
		producer.Send(ctx, barnabas.Message{Topic: "t", Value: []byte(value), Headers: headers})
	}
	for _, values := range []string{"a b", "c"} {
		gateway.answer(&pb.ProduceResult{})
		gateway.expect(t, values)
	}
	gateway.answer(&pb.ProduceResult{})
	check(t, producer.Close(ctx))
}

func TestSendWaitsWhileTheBufferIsFull(t *testing.T) {
	gateway, large := &scripted{}, strings.Repeat("x", 1000)
	producer := must(gateway.start(t).NewProducer(barnabas.ProducerConfig{BufferBytes: 1500}))
	producer.Send(t.Context(), message(large))
	gateway.expect(t, large)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := producer.Send(ended, message(large)).Wait(t.Context())
	is(t, err, context.Canceled)
	_, err = producer.SendSync(t.Context(), message(large+large))
	is(t, err, barnabas.ErrTooLarge)
	gateway.answer(&pb.ProduceResult{})
	check(t, producer.Close(t.Context()))
}

func TestAFailureIsReportedOnce(t *testing.T) {
	gateway, ctx := &scripted{}, t.Context()
	producer := must(gateway.start(t).NewProducer(barnabas.ProducerConfig{}))
	seen := producer.Send(ctx, message("seen"))
	gateway.expect(t, "seen")
	gateway.fail(codes.Unknown, "unexpected HTTP status code received from server: 413 (Request Entity Too Large)")
	_, err := seen.Wait(ctx)
	is(t, err, barnabas.ErrTooLarge)
	equal(t, strings.Contains(err.Error(), "client_max_body_size"), true)
	check(t, producer.Flush(ctx))

	producer.Send(ctx, message("unseen"))
	gateway.expect(t, "unseen")
	gateway.fail(codes.PermissionDenied, "denied")
	is(t, producer.Close(ctx), barnabas.ErrAuthorization)
	_, err = producer.SendSync(ctx, message("late"))
	is(t, err, barnabas.ErrClosed)
}

func TestReadResumesAfterASilentStream(t *testing.T) {
	var calls atomic.Int32
	gateway := &scripted{consume: func(request *pb.ConsumeRequest, stream pb.LogService_ConsumeServer) error {
		stream.SendHeader(metadata.Pairs("barnabas-heartbeat-interval-ms", "500"))
		if calls.Add(1) == 1 {
			start := []*pb.ConsumePosition{{Partition: 0, Offset: 5}, {Partition: 1, Offset: 20}}
			stream.Send(&pb.ConsumeResponse{Positions: &pb.ConsumePositions{Partitions: start}, Records: []*pb.ConsumedRecord{{Offset: 5}}})
			<-stream.Context().Done()
			return nil
		}
		for _, at := range request.GetPositions().GetPartitions() {
			stream.Send(&pb.ConsumeResponse{Records: []*pb.ConsumedRecord{{Partition: at.Partition, Offset: at.Offset}}})
		}
		return nil
	}}
	var offsets []int64
	client := gateway.start(t, barnabas.WithRequestTimeout(time.Second))
	for record, err := range client.Read(t.Context(), barnabas.ReadConfig{Topic: "t", StopAtEnd: true}) {
		check(t, err)
		offsets = append(offsets, record.Offset)
	}
	equal(t, slices.Sorted(slices.Values(offsets)), []int64{5, 6, 20})
}

func TestATimeoutNamesItsCause(t *testing.T) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	go func() {
		for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
			connection.Close()
		}
	}()
	client := must(barnabas.Connect(listener.Addr().String()))
	defer client.Close()
	_, err := must(client.NewProducer(barnabas.ProducerConfig{DeliveryTimeout: time.Second})).SendSync(t.Context(), message("a"))
	is(t, err, barnabas.ErrUnavailable)
	is(t, err, context.DeadlineExceeded)
	equal(t, strings.Contains(err.Error(), listener.Addr().String()), true)
}

func TestInvalidArgumentsAreRejected(t *testing.T) {
	client, ctx := (&scripted{}).start(t), t.Context()
	second := func(_ any, err error) error { return err }
	for _, err := range []error{
		second(barnabas.Connect("localhost")),
		second(barnabas.Connect("http://localhost:7600")),
		second(client.NewProducer(barnabas.ProducerConfig{DeliveryTimeout: time.Hour})),
		second(must(client.NewProducer(barnabas.ProducerConfig{})).SendSync(ctx, barnabas.Message{})),
		second(collect(client.Consume(ctx, barnabas.GroupConfig{Topics: []string{"t"}}))),
		second(collect(client.Consume(ctx, barnabas.GroupConfig{Group: "g", Topics: []string{"t"}, Start: barnabas.AtOffset(1)}))),
		client.Work(ctx, barnabas.QueueConfig{Topics: []string{"t"}, Concurrency: -1}, nil),
		new(barnabas.Record).Commit(ctx),
	} {
		is(t, err, barnabas.ErrInvalid)
	}
	check(t, client.Close())
	equal(t, errors.Is(second(collect(client.Read(ctx, barnabas.ReadConfig{Topic: "t"}))), barnabas.ErrClosed), true)
}

func TestScramRepeatsOnlyTheFailedStep(t *testing.T) {
	var states []string
	gateways := func(_ context.Context, _ string, request, response any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
		step, reply := request.(*pb.AuthenticateRequest), response.(*pb.AuthenticateResponse)
		if states = append(states, step.State); len(states) == 2 {
			return status.Error(codes.DeadlineExceeded, "the gateway is frozen")
		}
		_, nonce, _ := strings.Cut(step.Message, ",r=")
		reply.Message, reply.State = "r="+nonce+",s=c2FsdA==,i=4096", "second"
		return nil
	}
	client := (&scripted{}).start(t, barnabas.WithScramSHA256("ann", "secret"), barnabas.WithDialOptions(grpc.WithUnaryInterceptor(gateways)))
	_, err := client.ListTopics(t.Context())
	is(t, err, barnabas.ErrAuthentication) // The scripted reply has no valid signature.
	equal(t, states, []string{"", "second", "second"})
}

func TestAdminRetriesShareARequestID(t *testing.T) {
	var ids []string
	gateways := func(ctx context.Context, _ string, _, response any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
		headers, _ := metadata.FromOutgoingContext(ctx)
		if ids = append(ids, headers.Get("barnabas-request-id")...); len(ids) == 1 {
			return status.Error(codes.Unavailable, "the response was lost")
		}
		response.(*pb.CreateTopicsResponse).Results = []*pb.CreateTopicsResult{{Error: &pb.Error{Code: pb.ErrorCode_ERROR_CODE_TOPIC_ALREADY_EXISTS}}}
		return nil
	}
	client := (&scripted{}).start(t, barnabas.WithDialOptions(grpc.WithUnaryInterceptor(gateways)))
	for range 2 {
		is(t, client.CreateTopic(t.Context(), "t", barnabas.TopicConfig{}), barnabas.ErrAlreadyExists)
	}
	equal(t, []bool{ids[0] == ids[1], ids[1] == ids[2]}, []bool{true, false})
}

// brokenQueue reports the name of each call, and fails every ShareConsume stream with a retriable error.
type brokenQueue struct {
	pb.UnimplementedMetadataServiceServer
	pb.UnimplementedShareServiceServer
	calls chan string
}

func (b *brokenQueue) GetMetadata(context.Context, *pb.GetMetadataRequest) (*pb.GetMetadataResponse, error) {
	b.calls <- "GetMetadata"
	return &pb.GetMetadataResponse{}, nil
}

func (b *brokenQueue) ShareConsume(pb.ShareService_ShareConsumeServer) error {
	b.calls <- "ShareConsume"
	return status.Error(codes.Unavailable, "reset by a proxy")
}

// With two calls for each retry, a round-robin proxy would send every stream to the same one of two gateways.
func TestAWorkerRetriesWithASingleCall(t *testing.T) {
	gateway := &brokenQueue{calls: make(chan string, 100)}
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server := grpc.NewServer()
	pb.RegisterMetadataServiceServer(server, gateway)
	pb.RegisterShareServiceServer(server, gateway)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	client := must(barnabas.Connect(listener.Addr().String()))
	t.Cleanup(func() { client.Close() })

	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		done <- client.Work(ctx, barnabas.QueueConfig{Topics: []string{"t"}}, func(context.Context, *barnabas.Record) error { return nil })
	}()
	for _, want := range []string{"GetMetadata", "ShareConsume", "ShareConsume", "ShareConsume"} {
		equal(t, <-gateway.calls, want)
	}
	stop()
	<-done
}

func TestAReplacedChannelIsClosedAfterItsCalls(t *testing.T) {
	gateway, ctx := &scripted{}, t.Context()
	client := gateway.start(t)
	delivery := must(client.NewProducer(barnabas.ProducerConfig{})).Send(ctx, message("slow"))
	gateway.expect(t, "slow")
	old := barnabas.ReplaceChannel(client)
	equal(t, old.GetState(), connectivity.Ready)
	gateway.answer(&pb.ProduceResult{BaseOffset: 7})
	equal(t, must(delivery.Wait(ctx)).Offset, 7)
	for state := old.GetState(); state != connectivity.Shutdown; state = old.GetState() {
		old.WaitForStateChange(ctx, state)
	}
}
