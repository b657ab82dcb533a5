// Both ends of a request: the caller's call, and the worker's reply (docs/protocols/calls.md).

package barnabas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	replyToHeader        = "barnabas.reply.to"
	correlationIDHeader  = "barnabas.correlation.id"
	acceptsFailureHeader = "barnabas.reply.failures"
	failureCodeHeader    = "barnabas.failure.code"
	failureMessageHeader = "barnabas.failure.message"
	expiresAtHeader      = "barnabas.expires.at.ms"
	replyTimeout         = 30 * time.Second
	replyCheckInterval   = 5 * time.Second
)

var errUnsent error = transient("REQUEST_TIMED_OUT", "the request was not acknowledged; check that the cluster is reachable")

// RequestFailedError reports a request that has failed and will not be delivered again. It wraps an [Error] with the
// code REQUEST_FAILED, and so matches [ErrRequestFailed].
type RequestFailedError struct {
	// FailureCode is the handler's own code (see [WithFailureCode]), or REJECTED, DELIVERY_LIMIT_REACHED,
	// REPLY_NOT_SENT or NO_WORKER.
	FailureCode string
	// FailureMessage is the text of the handler's error, or a description of the failure.
	FailureMessage string
	// Reply is the reply that reported the failure. It is nil with NO_WORKER.
	Reply *Record
}

func (e *RequestFailedError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the failure as an [Error].
func (e *RequestFailedError) Unwrap() error {
	return final("REQUEST_FAILED", "the request failed with %s: %s", e.FailureCode, e.FailureMessage)
}

// RequestConfig configures [Client.RequestWith].
type RequestConfig struct {
	// RequireWorker fails the request with the failure code NO_WORKER, without sending it, if no worker is connected.
	// The answer may be a second old. It requires DESCRIBE on the group.
	RequireWorker bool
	// Group is the share group for RequireWorker. It defaults to the name of the topic.
	Group string
}

// Serve is [Client.Work] with a handler that replies to [Client.Request]. No reply is sent for a nil result, or for a
// record that is not a request. A record is accepted once its reply is written or has failed.
func (c *Client) Serve(ctx context.Context, config QueueConfig, handler func(context.Context, *Record) ([]byte, error)) error {
	producer, err := c.NewProducer(ProducerConfig{})
	if err != nil {
		return err
	}
	producer.forgetsFailures = true
	isStopping := func() bool { return ctx.Err() != nil || c.stopping.Err() != nil }
	// A worker that is stopping must have time left to accept the record.
	interval := min(replyCheckInterval, cmp.Or(config.ShutdownTimeout, closeTimeout)/2)
	return c.Work(ctx, config, func(ctx context.Context, request *Record) error {
		reply := Message{Topic: string(request.Header(replyToHeader)), Headers: []Header{{correlationIDHeader, request.Header(correlationIDHeader)}}}
		acceptsFailure := request.Header(acceptsFailureHeader) != nil
		value, err := handler(ctx, request)
		if err != nil || value == nil || reply.Topic == "" {
			return err
		}
		reply.Value = value
		if err = producer.sendReply(ctx, reply, interval, isStopping); err == nil {
			return nil
		}
		c.warn(fmt.Sprintf("cannot reply to a request of queue %q", request.Topic), err)
		// After a timeout the reply may have been written, and another record would fare no better.
		if acceptsFailure && !isRetriable(err) && ctx.Err() == nil {
			reply.Value = nil
			reply.Headers = append(reply.Headers, Header{failureCodeHeader, []byte("REPLY_NOT_SENT")}, Header{failureMessageHeader, []byte(wireText(err.Error()))})
			_ = producer.sendReply(ctx, reply, interval, isStopping) // The warning above has the cause.
		}
		return nil
	})
}

func (p *Producer) sendReply(ctx context.Context, reply Message, interval time.Duration, isStopping func() bool) error {
	delivery := p.enqueue(ctx, &reply)
	for began := time.Now(); ; {
		limited, cancel := context.WithTimeout(ctx, max(interval, time.Millisecond))
		_, err := delivery.Wait(limited)
		cancel()
		if isClosed(delivery.Done()) {
			return delivery.err
		}
		isOver := ctx.Err() != nil || isStopping()
		// A caller creates its reply topic before it sends, so one that stays unknown has no reader.
		if last := delivery.lastError(); errors.Is(last, ErrNotFound) && (isOver || time.Since(began) >= replyCheckInterval) {
			p.withdraw(delivery)
			return last
		}
		if isOver {
			return transient("REQUEST_TIMED_OUT", "the worker is stopping, and the reply is still unsent: %v", err)
		}
	}
}

// Request sends a message to a queue and returns its handler's reply. It waits until ctx ends, or for 30 seconds if
// ctx has no deadline. After the deadline it fails with [ErrUnavailable], and the request is no longer delivered. If
// the request is rejected or reaches the delivery limit, it fails with a [RequestFailedError].
func (c *Client) Request(ctx context.Context, message Message) (*Record, error) {
	return c.RequestWith(ctx, RequestConfig{}, message)
}

// RequestWith is [Client.Request] with options.
func (c *Client) RequestWith(ctx context.Context, config RequestConfig, message Message) (*Record, error) {
	if message.Topic == "" {
		return nil, invalid("a message needs a Topic")
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(replyTimeout)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	reply, err := c.call(ctx, deadline, config, message)
	if err != nil {
		return nil, cannot(fmt.Sprintf("get a reply from queue %q", message.Topic), err)
	}
	return reply, nil
}

func (c *Client) call(ctx context.Context, deadline time.Time, config RequestConfig, message Message) (*Record, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	call := &pendingCall{reply: make(chan *Record, 1), fail: fail}
	r, id, err := c.expect(message.Topic, call)
	if err != nil {
		return nil, err
	}
	defer r.forget(id)
	if config.RequireWorker {
		if err := r.requireWorker(ctx, cmp.Or(config.Group, message.Topic)); err != nil {
			return nil, err
		}
	}
	if _ = await(ctx, r.positioned); ctx.Err() != nil {
		return nil, interrupted(ctx, cmp.Or(r.lastObstacle(), errUnsent))
	}
	expiresAt := deadline.Add(time.Duration(r.clockOffset.Load())).UnixMilli()
	message.Headers = append(slices.DeleteFunc(slices.Clone(message.Headers), isOwnHeader),
		Header{expiresAtHeader, strconv.AppendInt(nil, expiresAt, 10)},
		Header{replyToHeader, []byte(r.topic)},
		Header{correlationIDHeader, []byte(id)},
		Header{acceptsFailureHeader, []byte("1")})
	delivery := r.producer.enqueue(ctx, &message)
	defer r.producer.withdraw(delivery)
	for sent := delivery.Done(); ; sent = nil {
		select {
		case <-sent:
			if delivery.err != nil && ctx.Err() == nil {
				return nil, delivery.err
			}
		case reply := <-call.reply:
			return checkReply(reply, expiresAt)
		case <-ctx.Done():
			if last := delivery.lastError(); errors.Is(last, ErrNotFound) {
				return nil, interrupted(ctx, last)
			}
			if !isClosed(delivery.Done()) {
				return nil, interrupted(ctx, errUnsent)
			}
			return nil, interrupted(ctx, nil)
		}
	}
}

func checkReply(reply *Record, expiresAt int64) (*Record, error) {
	code := reply.Header(failureCodeHeader)
	if code == nil {
		return reply, nil
	}
	if string(code) == "EXPIRED" && reply.Timestamp.UnixMilli() >= expiresAt {
		return nil, noReply(nil) // The coordinator has noticed the deadline just before the caller.
	}
	return nil, &RequestFailedError{string(code), string(reply.Header(failureMessageHeader)), reply}
}

// interrupted returns the error for a call whose context has ended. The obstacle, if any, is what it was waiting for.
func interrupted(ctx context.Context, obstacle error) error {
	if failure := (readerFailure{}); errors.As(context.Cause(ctx), &failure) {
		return failure.error
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return noReply(obstacle)
	}
	return ctx.Err()
}

func noReply(obstacle error) error {
	timeout := transient("REQUEST_TIMED_OUT", "no reply arrived; check that the queue is not paused, that its workers are running, and that their handler returns a reply")
	return fmt.Errorf("%w: %w", context.DeadlineExceeded, cmp.Or(obstacle, error(timeout)))
}

// isOwnHeader covers the headers of requests and replies, either of which a handler may forward.
func isOwnHeader(h Header) bool {
	switch h.Key {
	case expiresAtHeader, replyToHeader, correlationIDHeader, acceptsFailureHeader, failureCodeHeader, failureMessageHeader:
		return true
	}
	return false
}

func wireText(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxReasonBytes)], "?")
}
