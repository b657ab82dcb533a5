// The connection to one address, and its replacement when it falls silent.
//
// A lost machine resets nothing, and a new connection to the same address may reach another gateway. Calls in flight
// keep the old connection, so a gateway that is only busy can finish them.

package barnabas

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/metadata"
)

// A gateway is a grpc.ClientConnInterface that starts each call on its newest channel.
type gateway struct {
	address string
	options []grpc.DialOption

	mu       sync.Mutex
	current  *channel
	retired  []*channel // Each is closed when its last call ends.
	isClosed bool
}

type channel struct {
	*grpc.ClientConn
	opened     time.Time
	attempt    atomic.Int64 // the number of consecutive channels that have had no response, including this one
	heardAfter atomic.Int64 // the time from opened to the last response
	calls      int          // guarded by the gateway's lock
}

func (c *channel) noteResponse() {
	c.attempt.Store(0)
	c.heardAfter.Store(int64(time.Since(c.opened)))
}

func (c *channel) isSilent() bool {
	return time.Since(c.opened)-time.Duration(c.heardAfter.Load()) >= connectTimeout(c.attempt.Load())
}

// connectTimeout is short, because a load balancer may send one connection to a lost machine and the next elsewhere.
// Every fourth attempt waits longer, for a gateway that is only busy.
func connectTimeout(attempt int64) time.Duration {
	if attempt > 0 && attempt%4 == 0 {
		return 10 * time.Second
	}
	return 4 * time.Second
}

func openGateway(address string, options []grpc.DialOption) (*gateway, error) {
	host, port, _ := net.SplitHostPort(address)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return nil, invalid("an address must have the form host:port, not %q", address)
	}
	if isLoopback(host) {
		options = append(slices.Clip(options), grpc.WithNoProxy())
	}
	g := &gateway{address: address, options: options}
	var err error
	if g.current, err = g.openChannel(1); err != nil {
		return nil, cannot("connect to "+address, err)
	}
	return g, nil
}

// isLoopback reports whether the host is this machine, which a proxy from the environment could not reach.
func isLoopback(host string) bool {
	name, ip := strings.TrimSuffix(strings.ToLower(host), "."), net.ParseIP(host)
	return name == "localhost" || strings.HasSuffix(name, ".localhost") || ip.IsLoopback() || ip.IsUnspecified()
}

func (g *gateway) openChannel(attempt int64) (*channel, error) {
	timing := grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           grpcbackoff.Config{BaseDelay: 200 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
		MinConnectTimeout: connectTimeout(attempt),
	})
	conn, err := grpc.NewClient("dns:///"+g.address, append([]grpc.DialOption{timing}, g.options...)...)
	c := &channel{ClientConn: conn, opened: time.Now()}
	c.attempt.Store(attempt)
	return c, err
}

// replaceIfSilent gives new calls a new channel if the current one has had no response for its connect timeout.
func (g *gateway) replaceIfSilent() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isClosed || !g.current.isSilent() {
		return
	}
	if fresh, err := g.openChannel(g.current.attempt.Load() + 1); err == nil {
		g.current, g.retired = fresh, append(g.retired, g.current)
		g.closeUnused()
	}
}

func (g *gateway) acquire() *channel {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.current.calls++
	return g.current
}

func (g *gateway) release(c *channel) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c.calls--
	g.closeUnused()
}

func (g *gateway) closeUnused() {
	g.retired = slices.DeleteFunc(g.retired, func(c *channel) bool {
		if c.calls == 0 {
			go c.Close() // It can wait for seconds to write to a dead connection.
		}
		return c.calls == 0
	})
}

func (g *gateway) close() error {
	g.mu.Lock()
	channels := append(g.retired, g.current)
	g.retired, g.isClosed = nil, true
	g.mu.Unlock()
	var errs []error
	for _, c := range channels {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}

func (g *gateway) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	c := g.acquire()
	defer g.release(c)
	var trailer metadata.MD
	err := c.Invoke(ctx, method, request, response, append(slices.Clip(options), grpc.Trailer(&trailer))...)
	if err == nil || len(trailer.Get("barnabas-error-code")) > 0 {
		c.noteResponse()
	}
	return err
}

// NewStream holds its channel until ctx ends, so the caller must cancel ctx.
func (g *gateway) NewStream(ctx context.Context, description *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	c := g.acquire()
	context.AfterFunc(ctx, func() { g.release(c) })
	call, err := c.NewStream(ctx, description, method, options...)
	if err != nil {
		return nil, err
	}
	return watchedStream{call, c}, nil
}

type watchedStream struct {
	grpc.ClientStream
	channel *channel
}

func (s watchedStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	if err == nil || len(s.Trailer().Get("barnabas-error-code")) > 0 {
		s.channel.noteResponse()
	}
	return err
}
