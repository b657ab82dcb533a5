// One streaming call: its heartbeats, the detection of a silent gateway, and the bytes that it has sent.

package barnabas

import (
	"context"
	"errors"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

const (
	intervalHeader   = "barnabas-heartbeat-interval-ms"
	missedHeartbeats = 3
	tickInterval     = 100 * time.Millisecond
	frameHeaderBytes = 5
	// nginx ends a stream after 1 MiB of requests by default. The rest is for finishing the work in progress.
	renewAfterBytes = 512 << 10
)

// Any goroutine may send on a stream, without blocking. One receives, and must keep doing so to drive the heartbeats.
type stream[Response any] struct {
	client        *Client
	gateway       *gateway
	what          string
	heartbeat     proto.Message // nil if only the server streams
	interval      time.Duration
	ctx           context.Context
	cancel        context.CancelFunc
	inbox         chan *Response
	err           error // set before inbox is closed
	woken         chan struct{}
	ticker        *time.Ticker
	lastHeard     time.Time
	pauses        *backoff
	silenceFactor time.Duration
	failures      int // of the attempts before this one

	hasHeaders, hasHeartbeats atomic.Bool

	mu         sync.Mutex
	outbox     []proto.Message
	queued     notifier
	halfClosed bool
	sentBytes  int
	lastSent   time.Time
}

// openStream starts the call in the background. Its errors, including those of connecting, come from receive.
func openStream[Response any](ctx context.Context, pauses *backoff, method string, first, heartbeat proto.Message) (*stream[Response], error) {
	c := pauses.client
	g, started := c.gateway(), time.Now()
	ctx, err := c.withHeaders(ctx, g)
	if err != nil {
		return nil, err
	}
	s := &stream[Response]{
		client: c, gateway: g, what: pauses.what, heartbeat: heartbeat, failures: pauses.failures,
		pauses: pauses, silenceFactor: pauses.silenceFactor(),
		interval:  min(max(500*time.Millisecond, c.requestTimeout*3/10), 3*time.Second),
		inbox:     make(chan *Response, 2),
		woken:     make(chan struct{}, 1),
		ticker:    time.NewTicker(tickInterval),
		lastHeard: time.Now(),
	}
	ctx = metadata.AppendToOutgoingContext(ctx, intervalHeader, strconv.FormatInt(s.interval.Milliseconds(), 10))
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.send(first)
	if heartbeat == nil {
		s.halfClose()
	}
	go func() {
		defer close(s.inbox)
		trailer, err := s.read(method)
		if s.err = err; s.ctx.Err() != nil {
			s.err = s.ctx.Err()
		} else if !errors.Is(err, io.EOF) {
			s.err = c.translate(err, trailer, g, started, true)
		}
	}()
	return s, nil
}

func (s *stream[Response]) read(method string) (metadata.MD, error) {
	began := time.Now()
	call, err := s.gateway.NewStream(s.ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method, withStreamCodec)
	if err != nil {
		return nil, err
	}
	go s.write(call)
	header, _ := call.Header() // RecvMsg returns the same error.
	s.hasHeartbeats.Store(len(header.Get(intervalHeader)) > 0)
	s.hasHeaders.Store(true)
	if s.hasHeartbeats.Load() {
		s.client.hedging.noteLatency(time.Since(began))
	}
	for {
		response := new(Response)
		if err := call.RecvMsg(response); err != nil {
			return call.Trailer(), err
		}
		select {
		case s.inbox <- response:
		case <-s.ctx.Done():
			return nil, s.ctx.Err()
		}
	}
}

func (s *stream[Response]) write(call grpc.ClientStream) {
	for {
		s.mu.Lock()
		messages, halfClosed, queued := s.outbox, s.halfClosed, s.queued.changed()
		s.outbox = nil
		s.mu.Unlock()
		for _, message := range messages {
			if call.SendMsg(message) != nil {
				return // RecvMsg returns the reason.
			}
		}
		if halfClosed {
			_ = call.CloseSend()
			return
		}
		select {
		case <-queued:
		case <-s.ctx.Done():
			return
		}
	}
}

func (s *stream[Response]) send(message proto.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.halfClosed {
		s.outbox = append(s.outbox, message)
		s.sentBytes += proto.Size(message) + frameHeaderBytes
		s.lastSent = time.Now()
		s.queued.notify()
	}
}

func (s *stream[Response]) halfClose() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.halfClosed = true
	s.queued.notify()
}

func (s *stream[Response]) needsRenewal() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sentBytes > s.client.renewAfterBytes
}

func (s *stream[Response]) close() {
	s.cancel()
	s.ticker.Stop()
}

// wake makes receive return now.
func (s *stream[Response]) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// receive returns the next message, or nil after a short wait. io.EOF means that the server ended the stream normally.
func (s *stream[Response]) receive() (*Response, error) {
	select {
	case response, ok := <-s.inbox:
		if !ok {
			return nil, s.err
		}
		s.lastHeard = time.Now()
		return response, nil
	case <-s.woken:
		return nil, nil
	case <-s.ticker.C:
		return nil, s.checkLiveness()
	}
}

func (s *stream[Response]) checkLiveness() error {
	s.mu.Lock()
	idle := time.Since(s.lastSent) >= s.interval
	s.mu.Unlock()
	if idle && s.heartbeat != nil && s.hasHeartbeats.Load() {
		s.send(s.heartbeat)
	}
	silence := time.Since(s.lastHeard)
	if len(s.inbox) > 0 || (s.hasHeaders.Load() && !s.hasHeartbeats.Load()) {
		return nil
	}
	if silence >= warnAfter && !s.hasHeaders.Load() {
		s.client.warnSilent(s.what, s.gateway)
	}
	if silence < missedHeartbeats*s.interval {
		if s.hasHeaders.Load() || silence < s.client.hedging.shortTimeout(0, s.failures) || !s.client.hedging.isActive() {
			return nil
		}
		s.client.avoid(s.gateway)
		return transient("REQUEST_TIMED_OUT", "%s has not responded for %v", s.gateway.address, silence.Round(tickInterval))
	}
	if s.hasHeaders.Load() {
		if silence < missedHeartbeats*s.interval*s.silenceFactor {
			return nil
		}
		s.pauses.noteSilence(s.silenceFactor)
	}
	s.client.avoid(s.gateway)
	s.client.hedging.activate()
	err := transient("REQUEST_TIMED_OUT", "%s has sent nothing for %v", s.gateway.address, silence.Round(time.Second))
	s.client.warn("reconnecting to "+s.what, err)
	return err
}

// unlessExpected turns the end of a stream that should have continued into a retriable error.
func (s *stream[Response]) unlessExpected(err error, expected bool) error {
	if !errors.Is(err, io.EOF) || expected {
		return err
	}
	s.client.avoid(s.gateway)
	return transient("NETWORK_EXCEPTION", "%s ended the stream", s.gateway.address)
}
