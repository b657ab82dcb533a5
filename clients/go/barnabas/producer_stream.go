// A lane's ProduceStream, and the client's limits on such streams.
//
// A stream is only the fast path: the lane repeats whatever fails on it with unary calls, which also handle failover and
// authentication. It needs no heartbeats, because its requests time out and the lane closes it when it is idle.

package barnabas

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	// Proxies limit the concurrent calls of a connection, typically to 100. Further lanes make unary calls.
	maxProduceStreams = 16
	// Renewing streams lets a connection drain after GOAWAY, and spreads the load over new gateways.
	maxStreamAge  = 30 * time.Second
	maxStreamIdle = 5 * time.Second
	// After a stream breaks, no other is opened for this long.
	brokenStreamPause = time.Second
	// How long the client remembers an older server, or a proxy's limit on the size of a stream.
	streamLimitMemory = time.Minute
	// More than a request's bytes apart from its records.
	requestOverhead = 512
)

// produceStreams is shared by the lanes of a client.
type produceStreams struct {
	mu                        sync.Mutex
	open                      int
	pausedUntil, limitedUntil time.Time
}

func (a *produceStreams) acquire() (ok, isLimited bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open >= maxProduceStreams || time.Now().Before(a.pausedUntil) {
		return false, false
	}
	a.open++
	return true, time.Now().Before(a.limitedUntil)
}

func (a *produceStreams) release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open--
}

func (a *produceStreams) pause(duration time.Duration, suspectsLimit bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pausedUntil = time.Now().Add(duration)
	if suspectsLimit {
		a.limitedUntil = time.Now().Add(streamLimitMemory)
	}
}

type produceStream struct {
	client  *Client
	gateway *gateway
	cancel  context.CancelFunc
	outbox  chan *pb.ProduceStreamRequest
	inbox   chan *pb.ProduceStreamResponse
	err     error     // set before inbox is closed
	renewAt time.Time // of the stream's credentials; set before the first response

	// Only the lane uses these.
	opened, lastSent time.Time
	isReady          bool // The server has confirmed that it deduplicates. An older one would ignore the request ids.
	isLimited        bool
	throttledUntil   time.Time // The server reads no request before then, because the client has exceeded a quota.
	sentBytes        int
	lastID           uint64
}

// openProduceStream starts the call in the background. It returns nil if the client may not open another one now.
func (c *Client) openProduceStream(codec Compression) *produceStream {
	ok, isLimited := c.produceStreams.acquire()
	if !ok {
		return nil
	}
	s := &produceStream{
		client: c, gateway: c.gateway(), isLimited: isLimited, opened: time.Now(), lastSent: time.Now(),
		outbox: make(chan *pb.ProduceStreamRequest, maxInFlight),
		inbox:  make(chan *pb.ProduceStreamResponse, maxInFlight),
	}
	ctx, cancel := context.WithCancel(c.closed)
	s.cancel = cancel
	s.outbox <- &pb.ProduceStreamRequest{EnableRequestIds: ptr(true)}
	go func() {
		defer close(s.inbox)
		defer s.cancel()
		s.err = s.read(ctx, codec)
	}()
	return s
}

func (s *produceStream) read(ctx context.Context, codec Compression) error {
	ctx, err := s.client.withHeaders(ctx, s.gateway)
	if err != nil {
		return err
	}
	s.client.mu.Lock()
	s.renewAt = s.client.renewAt
	s.client.mu.Unlock()
	call, err := pb.NewLogServiceClient(s.gateway).ProduceStream(ctx, withStreamCodec, codec.callOption())
	if err != nil {
		return err
	}
	go func() {
		for request := range s.outbox {
			if call.Send(request) != nil {
				return // Recv returns the reason.
			}
		}
		_ = call.CloseSend()
	}()
	for {
		response, err := call.Recv()
		if err != nil {
			return err
		}
		select {
		case s.inbox <- response:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// fits reports whether the stream can take a batch of this size without exceeding a proxy's limit.
func (s *produceStream) fits(size int) bool {
	return !s.isLimited || s.sentBytes+size <= s.client.renewAfterBytes
}

// isStale reports whether a ready stream should be replaced.
func (s *produceStream) isStale(now time.Time) bool {
	return now.Sub(s.opened) >= maxStreamAge || (s.client.authenticator != nil && now.After(s.renewAt))
}

// send returns the request's correlation id. It does not block, because outbox has space for all requests in flight.
func (s *produceStream) send(request *pb.ProduceRequest, size int, unordered bool) uint64 {
	s.lastID++
	s.sentBytes += size + requestOverhead
	s.lastSent = time.Now()
	s.outbox <- &pb.ProduceStreamRequest{CorrelationId: s.lastID, Request: request, Unordered: &unordered}
	return s.lastID
}

// noteEnd returns the error of a stream whose inbox is closed, and adapts the client's next streams to it.
func (s *produceStream) noteEnd() error {
	if status.Code(s.err) == codes.Unimplemented {
		s.client.produceStreams.pause(streamLimitMemory, false)
	} else {
		s.client.produceStreams.pause(brokenStreamPause, s.sentBytes > s.client.renewAfterBytes)
	}
	return transient("NETWORK_EXCEPTION", "the stream to %s ended: %v", s.gateway.address, s.err)
}

// close ends the stream cleanly if the server responds in time, so that proxies and metrics count no error.
func (s *produceStream) close() {
	close(s.outbox)
	time.AfterFunc(time.Second, s.cancel)
	s.client.produceStreams.release()
}
