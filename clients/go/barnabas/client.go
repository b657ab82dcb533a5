// The Client: its connections, and the life cycle of everything that uses them.

package barnabas

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
)

const (
	maxMessageBytes = 16 << 20
	// A compressed record can be much larger than any request. The server replaces those above maxReceivedRecordBytes.
	maxReceivedRecordBytes = 60 << 20
	maxResponseBytes       = 64 << 20
	closeTimeout           = 30 * time.Second
	// Close reports the failures of this many idle producers. Those of others are only logged.
	maxFailedProducers = 1000
)

// Client is a connection to a cluster. Create one for each process. It is safe for concurrent use.
type Client struct {
	settings
	gateways       []*gateway
	current        atomic.Int64
	hedging        hedging
	produceStreams produceStreams
	// metadataOffset is that of the last topic change, so that later reads see the change at any gateway.
	metadataOffset atomic.Int64

	// stopping ends consumers, workers and transforms. closed ends all calls.
	stopping, closed context.Context
	stop, markClosed context.CancelFunc
	sessions         sync.WaitGroup

	authenticating    chan struct{} // A lock that can be awaited with a context.
	mu                sync.Mutex
	authorization     string
	issuedAt, renewAt time.Time
	// producers has only those with pending records or unreported failures, so that the others can be collected.
	producers map[*Producer]struct{}
	// graces has the time that each running session may take to stop.
	graces   map[*time.Duration]struct{}
	warnedAt map[string]time.Time
	replies  map[string]*replyReader // by queue
}

// Connect returns a client for the gateways or proxies at addresses, which are separated by commas. An empty string
// means $BARNABAS_BOOTSTRAP, or else 127.0.0.1:7600. Nothing is sent until the first operation.
func Connect(addresses string, options ...Option) (*Client, error) {
	c := &Client{
		settings:       settings{clientID: "barnabas-go", requestTimeout: 10 * time.Second, logger: slog.Default(), renewAfterBytes: renewAfterBytes},
		authenticating: make(chan struct{}, 1),
		producers:      map[*Producer]struct{}{},
		graces:         map[*time.Duration]struct{}{},
		warnedAt:       map[string]time.Time{},
		replies:        map[string]*replyReader{},
	}
	if err := c.apply(options); err != nil {
		return nil, err
	}
	transport := insecure.NewCredentials()
	if c.tls != nil {
		transport = currentCAs{credentials.NewTLS(c.tls), c.tls, c.caFile, c.logger}
	}
	dialOptions := append([]grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponseBytes), grpc.MaxCallSendMsgSize(maxMessageBytes)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		// Fixed windows turn off the pings that estimate the bandwidth, each of which would wake the server.
		grpc.WithStaticStreamWindowSize(4 << 20),
		grpc.WithStaticConnWindowSize(16 << 20),
		grpc.WithDisableServiceConfig(),
	}, c.dialOptions...)

	for address := range strings.SplitSeq(cmp.Or(addresses, os.Getenv("BARNABAS_BOOTSTRAP"), "127.0.0.1:7600"), ",") {
		g, err := openGateway(strings.TrimSpace(address), dialOptions)
		if err != nil {
			return nil, errors.Join(err, c.closeConnections())
		}
		c.gateways = append(c.gateways, g)
	}
	c.current.Store(rand.Int64N(int64(len(c.gateways))))
	c.closed, c.markClosed = context.WithCancel(context.Background())
	c.stopping, c.stop = context.WithCancel(c.closed)
	return c, nil
}

// Close stops consumers, workers and transforms, flushes producers, and closes the connections. It waits 30 seconds
// for each of the first two steps, or as long as a ShutdownTimeout or DeliveryTimeout that the program has set. It
// returns the errors of [Producer.Close].
func (c *Client) Close() error {
	c.mu.Lock()
	first := c.stopping.Err() == nil
	c.stop()
	grace := closeTimeout
	for one := range c.graces {
		grace = max(grace, *one)
	}
	c.mu.Unlock()
	if !first {
		<-c.closed.Done()
		return nil
	}
	stopped := make(chan struct{})
	go func() {
		c.sessions.Wait()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(min(grace, maxTimeout) + time.Second):
		c.logger.Warn("barnabas: closing the client while a consumer or worker is still busy")
	}

	c.mu.Lock()
	producers := slices.Collect(maps.Keys(c.producers))
	c.producers = nil
	c.mu.Unlock()
	began := time.Now()
	var errs []error
	for _, producer := range producers {
		ctx, cancel := context.WithDeadline(context.Background(), began.Add(producer.closeTimeout))
		errs = append(errs, producer.Close(ctx))
		cancel()
	}
	c.markClosed()
	return errors.Join(append(errs, c.closeConnections())...)
}

func (c *Client) closeConnections() error {
	var errs []error
	for _, g := range c.gateways {
		errs = append(errs, g.close())
	}
	return errors.Join(errs...)
}

// beginSession registers a consumer, worker or transform. The returned context ends when it should stop.
func (c *Client) beginSession(ctx context.Context, grace time.Duration) (stop context.Context, end func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping.Err() != nil {
		return nil, nil, ErrClosed
	}
	c.sessions.Add(1)
	c.graces[&grace] = struct{}{}
	stop, cancel := context.WithCancel(ctx)
	detach := context.AfterFunc(c.stopping, cancel)
	return stop, func() {
		detach()
		cancel()
		c.mu.Lock()
		delete(c.graces, &grace)
		c.mu.Unlock()
		c.sessions.Done()
	}, nil
}

// withGrace returns a context with the values of stop that ends some time after it, for a clean shutdown.
func (c *Client) withGrace(stop context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	go func() {
		defer cancel()
		select {
		case <-stop.Done():
		case <-ctx.Done():
		}
		select {
		case <-time.After(grace):
		case <-c.closed.Done():
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
