package barnabas

import (
	"context"
	"time"

	"google.golang.org/grpc"
)

// WithShortLivedTokens authenticates with tokens that have this lifetime.
func WithShortLivedTokens(lifetime time.Duration) Option {
	return withAuthenticator(func(context.Context, exchange) (string, time.Duration, error) {
		return "Bearer " + newID(), lifetime, nil
	})
}

// WithRenewalAfter makes streams renew after this many bytes.
func WithRenewalAfter(bytes int) Option {
	return func(s *settings) error {
		s.renewAfterBytes = bytes
		return nil
	}
}

// RegisteredProducers returns how many producers the client refers to.
func RegisteredProducers(c *Client) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.producers)
}

// Stopping is closed once Close has begun.
func Stopping(c *Client) <-chan struct{} { return c.stopping.Done() }

// StateOf counts the records that a consumer has taken from its buffers, and its full and revoked partitions.
func StateOf(c *Consumer) (state struct{ Taken, Full, Revoked int64 }) {
	_ = c.change(nil, func(_ *member, p *partition) {
		state.Taken += p.next
		if p.isFull {
			state.Full++
		}
		if p.revocation != nil {
			state.Revoked++
		}
	})
	return state
}

// ReplaceChannel replaces the current channel as if it were silent, and returns it.
func ReplaceChannel(c *Client) *grpc.ClientConn {
	g := c.gateway()
	old := g.acquire()
	defer g.release(old)
	old.heardAfter.Store(int64(-time.Hour))
	g.replaceIfSilent()
	return old.ClientConn
}
