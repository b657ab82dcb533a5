// Unary calls: authentication, failover between addresses, retries and warnings.

package barnabas

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	warnAfter    = 3 * time.Second
	warnInterval = time.Minute
)

func (c *Client) gateway() *gateway { return c.gateways[c.current.Load()] }

// avoid moves new calls to the next address, unless another failed call has done so already. It also replaces a
// silent connection.
func (c *Client) avoid(g *gateway) {
	g.replaceIfSilent()
	if current := c.current.Load(); c.gateways[current] == g {
		c.current.CompareAndSwap(current, (current+1)%int64(len(c.gateways)))
	}
}

// withHeaders adds the client's headers to ctx, and authenticates first if necessary.
func (c *Client) withHeaders(ctx context.Context, g *gateway) (context.Context, error) {
	ctx = metadata.AppendToOutgoingContext(ctx, "barnabas-client-id", c.clientID)
	if c.authenticator == nil {
		return ctx, nil
	}
	select {
	case c.authenticating <- struct{}{}:
		defer func() { <-c.authenticating }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.mu.Lock()
	header, valid := c.authorization, time.Now().Before(c.renewAt)
	c.mu.Unlock()
	if !valid {
		limited, cancel := context.WithTimeout(ctx, c.requestTimeout)
		defer cancel()
		fresh, lifetime, err := c.authenticator(limited, func(request *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
			response := &pb.AuthenticateResponse{}
			return response, c.invoke(ctx, g, time.Time{}, c.requestTimeout, "authenticate", pb.AuthenticationService_Authenticate_FullMethodName, request, response)
		})
		if err != nil {
			return nil, err
		}
		header = fresh
		c.mu.Lock()
		c.authorization, c.issuedAt, c.renewAt = fresh, time.Now(), time.Now().Add(lifetime/2)
		c.mu.Unlock()
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", header), nil
}

// translate returns the error of a call that began at started, and prepares the next attempt.
func (c *Client) translate(err error, trailer metadata.MD, g *gateway, started time.Time, isStream bool) error {
	if c.closed.Err() != nil {
		return ErrClosed
	}
	e := fromStatus(err, trailer, g.address, c.tls != nil, isStream)
	if e.Retriable {
		c.avoid(g)
	} else if e.Is(ErrAuthentication) && c.authenticator != nil {
		// A cached token may have expired or been revoked. Only the rejection of a new one is final.
		c.mu.Lock()
		defer c.mu.Unlock()
		e.Retriable = c.issuedAt.Before(started)
		c.renewAt = time.Time{}
	}
	return e
}

// attempt makes one attempt at a unary call.
func (c *Client) attempt(ctx context.Context, what, method string, request, response proto.Message) error {
	return c.attemptWithin(ctx, c.requestTimeout, what, method, request, response)
}

func (c *Client) attemptWithin(ctx context.Context, timeout time.Duration, what, method string, request, response proto.Message) error {
	g, started := c.gateway(), time.Now()
	ctx, err := c.withHeaders(ctx, g)
	if err != nil {
		return err
	}
	return c.invoke(ctx, g, started, timeout, what, method, request, response)
}

func (c *Client) invoke(ctx context.Context, g *gateway, started time.Time, timeout time.Duration, what, method string, request, response proto.Message) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer time.AfterFunc(warnAfter, func() { c.warnSilent(what, g) }).Stop()
	trailer, err := c.hedging.invoke(limited, g, method, request, response)
	if err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	if status.Code(err) == codes.DeadlineExceeded && ctx.Err() == nil && timeout >= c.requestTimeout {
		c.hedging.activate()
	}
	return c.translate(err, trailer, g, started, false)
}

// serverTimeout leaves the server time to report which part of a request was late.
func (c *Client) serverTimeout() int32 { return millis(c.requestTimeout * 4 / 5) }

// retry repeats the operation after errors for which again reports true, until ctx ends.
func (c *Client) retry(ctx context.Context, what string, again func(error) bool, operation func() error) error {
	pauses := backoff{client: c, what: what}
	var last error
	for {
		err := operation()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil && !again(err) {
			return cannot(what, err)
		}
		if last == nil || ctx.Err() == nil { // An attempt that was cut short says less than the one before it.
			last = err
		}
		if !pauses.wait(ctx, err) {
			if errors.Is(last, ctx.Err()) {
				return cannot(what, last)
			}
			return cannot(what, fmt.Errorf("%w: %w", ctx.Err(), last))
		}
	}
}

// request retries an operation until ctx ends, or for 30 seconds if it has no deadline.
func (c *Client) request(ctx context.Context, what string, operation func(context.Context) error) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, adminTimeout)
		defer cancel()
	}
	return c.retry(ctx, what, isRetriable, func() error { return operation(ctx) })
}

// warn logs at most once a minute for each message and error code.
func (c *Client) warn(message string, err error) {
	key := message + details(err).Code
	c.mu.Lock()
	maps.DeleteFunc(c.warnedAt, func(_ string, at time.Time) bool { return time.Since(at) >= warnInterval })
	_, recent := c.warnedAt[key]
	if !recent {
		c.warnedAt[key] = time.Now()
	}
	c.mu.Unlock()
	if !recent {
		c.logger.Warn("barnabas: "+message, "error", err)
	}
}

func (c *Client) warnSilent(what string, g *gateway) {
	c.warn("waiting to "+what, fmt.Errorf("%s has not responded for %v", g.address, warnAfter))
}

// backoff pauses between the attempts of one operation, and warns if it keeps failing.
type backoff struct {
	client       *Client
	what         string
	delay        time.Duration
	failingSince time.Time
	failures     int

	mu       sync.Mutex
	factor   time.Duration
	silentAt time.Time
}

// silenceFactor doubles while streams keep falling silent, because one large message on a slow link looks like silence.
func (b *backoff) silenceFactor() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.silentAt) > 2*time.Minute {
		return 1
	}
	return b.factor
}

func (b *backoff) noteSilence(factor time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.factor, b.silentAt = min(2*factor, 16), time.Now()
}

func (b *backoff) reset() { b.delay, b.failures = 0, 0 }

// wait reports false if ctx has ended.
func (b *backoff) wait(ctx context.Context, err error) bool {
	if ctx.Err() != nil {
		return false
	}
	if b.delay == 0 {
		b.failingSince = time.Now()
	}
	b.client.logger.Debug("barnabas: retrying to "+b.what, "error", err)
	if time.Since(b.failingSince) >= warnAfter {
		b.client.warn("waiting to "+b.what, err)
	}
	b.failures++
	b.delay = min(max(20*time.Millisecond, 2*b.delay), time.Second)
	pause := b.delay
	if details(err).Code == "REQUEST_TIMED_OUT" {
		pause += b.client.hedging.noteTimeout()
	}
	select {
	case <-time.After(pause*4/5 + mathrand.N(pause*2/5)):
		return true
	case <-ctx.Done():
		return false
	}
}

func ptr[T any](value T) *T { return &value }

func newID() string { return rand.Text() }

// A notifier wakes the goroutines that wait for a change. Its owner's lock guards it.
type notifier struct{ channel chan struct{} }

func (n *notifier) changed() <-chan struct{} {
	if n.channel == nil {
		n.channel = make(chan struct{})
	}
	return n.channel
}

func (n *notifier) notify() {
	if n.channel != nil {
		close(n.channel)
		n.channel = nil
	}
}
