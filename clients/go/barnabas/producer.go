// The Producer: batches records and writes them without duplicates.
//
// Each destination has a lane (producer_lane.go), which sends its batches in order. A request keeps its id across
// retries (producer_request.go), so the cluster writes it once.

package barnabas

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	maxBatchBytes   = 900_000
	maxBatchRecords = 10_000
	maxRecordBytes  = 15 << 20
	// With maxBatchRecords, this stays below a node's limit of 1,000,000 records and headers in a request.
	maxBatchHeaders = 500_000
	// The cluster remembers a request id for 10 minutes. A later retry could write a duplicate.
	maxDeliveryTimeout = 9 * time.Minute
	maxKeptFailures    = 100_000
)

// ProducerConfig configures a [Producer]. Zero values select the defaults.
type ProducerConfig struct {
	// BatchBytes limits the size of a request. A larger record is sent alone. Default 900,000.
	BatchBytes int
	// BufferBytes limits the size of all unacknowledged records. Send waits while it is reached. Default 32 MiB.
	BufferBytes int
	// DeliveryTimeout is the time after which a record fails, including all retries. Default 2 minutes, at most 9.
	DeliveryTimeout time.Duration
	// Compression is Gzip, Snappy, LZ4 or Zstd. Default: none.
	Compression Compression
}

// Producer batches records and writes each once, in the order of Send. It is safe for concurrent use.
type Producer struct {
	client       *Client
	config       ProducerConfig
	ctx          context.Context
	abort        context.CancelFunc
	closeTimeout time.Duration // for Client.Close
	series       seriesPool
	// For requests and replies: Flush reports no failures, and Client.Close does not wait for requests.
	forgetsFailures, isUnflushed bool

	mu       sync.Mutex
	lanes    map[destination]*lane // An entry exists while its goroutine runs.
	pending  map[*batch]struct{}
	buffered int
	space    notifier
	closed   bool
	// lastCallAt is when a unary call last succeeded.
	lastCallAt time.Time
	// Failures since the last flush. Beyond maxKeptFailures they are only counted.
	failed      []*Delivery
	alsoFailed  int
	lastFailure error
}

type batch struct {
	lane              *lane
	created, deadline time.Time
	deliveries        []*Delivery
	size              int
	headers           int
	done              chan struct{}
	// waiters counts the goroutines that are blocked in Wait, or have been woken and have not run yet.
	waiters atomic.Int32
	// precedes is set once a call that added a record may have returned, so that later records must follow the batch.
	// Until then, all of its callers are blocked in SendSync, and any other call is concurrent with theirs.
	precedes atomic.Bool
	// The producer's lock guards these.
	withdrawn   int    // the records whose callers gave up after the batch had left the queue
	stopRetries func() // set while unary calls deliver the batch
	lastError   error
}

// RecordMetadata says where a record was written.
type RecordMetadata struct {
	Topic     string
	Partition int32
	Offset    int64
}

// Delivery is the future outcome of one record.
type Delivery struct {
	batch    *batch
	record   *pb.Record
	size     int
	metadata RecordMetadata
	span     trace.Span
	err      error
	observed atomic.Bool
}

// Done returns a channel that is closed when the outcome is known.
func (d *Delivery) Done() <-chan struct{} { return d.batch.done }

// Wait waits until the record is acknowledged or has failed. If ctx ends first, the producer keeps trying.
func (d *Delivery) Wait(ctx context.Context) (RecordMetadata, error) {
	if b := d.batch; !isClosed(b.done) {
		b.waiters.Add(1)
		err := await(ctx, b.done)
		if b.waiters.Add(-1) == 0 {
			b.lane.wake()
		}
		if err != nil {
			b.precedes.Store(true)
			return RecordMetadata{}, err
		}
	}
	d.observed.Store(true)
	return d.metadata, d.err
}

// await prefers done if ctx has ended too.
func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
	case <-ctx.Done():
	}
	if isClosed(done) {
		return nil
	}
	return ctx.Err()
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// NewProducer returns a producer. [Client.Close] closes it too. One that is no longer used needs no Close to be freed.
func (c *Client) NewProducer(config ProducerConfig) (*Producer, error) {
	if err := nonNegative("ProducerConfig", map[string]int64{
		"BatchBytes": int64(config.BatchBytes), "BufferBytes": int64(config.BufferBytes), "DeliveryTimeout": int64(config.DeliveryTimeout),
	}); err != nil {
		return nil, err
	}
	if config.DeliveryTimeout > maxDeliveryTimeout {
		return nil, invalid("ProducerConfig.DeliveryTimeout must be at most %v, not %v", maxDeliveryTimeout, config.DeliveryTimeout)
	}
	if config.Compression.isSet() && !slices.Contains([]Compression{Gzip, Snappy, LZ4, Zstd}, config.Compression) {
		return nil, invalid("ProducerConfig.Compression must be none, gzip, snappy, lz4 or zstd, not %q", config.Compression)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.producers == nil {
		return nil, ErrClosed
	}
	return c.newProducer(config), nil
}

func (c *Client) newProducer(config ProducerConfig) *Producer {
	wait := max(closeTimeout, config.DeliveryTimeout+time.Second)
	config.BatchBytes = cmp.Or(config.BatchBytes, maxBatchBytes)
	config.BufferBytes = cmp.Or(config.BufferBytes, 32<<20)
	config.DeliveryTimeout = cmp.Or(config.DeliveryTimeout, 2*time.Minute)
	p := &Producer{client: c, config: config, closeTimeout: wait, lanes: map[destination]*lane{}, pending: map[*batch]struct{}{}}
	p.ctx, p.abort = context.WithCancel(context.Background())
	return p
}

// Send queues a copy of the message. It blocks only while the buffer is full; ctx limits that wait and supplies the
// trace context. An error is reported by the delivery's Wait, or else by the next Flush or Close.
func (p *Producer) Send(ctx context.Context, message Message) *Delivery {
	delivery := p.enqueue(ctx, &message)
	delivery.batch.precedes.Store(true)
	return delivery
}

func (p *Producer) enqueue(ctx context.Context, message *Message) *Delivery {
	traced, span := startSend(ctx, message.Topic)
	to, record, size, err := message.encode(traced)
	if limit := min(p.config.BufferBytes, maxRecordBytes); err == nil && size > limit {
		err = final("MESSAGE_TOO_LARGE", "a record of %d bytes exceeds the producer's limit of %d", size, limit)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for err == nil && !p.closed && p.buffered+size > p.config.BufferBytes {
		space := p.space.changed()
		p.mu.Unlock()
		err = await(ctx, space)
		p.mu.Lock()
	}
	if p.closed || (p.isIdle() && !p.register()) {
		err = ErrClosed
	}
	if err != nil {
		endSpan(span, err)
		p.client.warn("failed to "+producing(to), err)
		delivery := &Delivery{batch: &batch{done: make(chan struct{})}, err: cannot(producing(to), err)}
		close(delivery.batch.done)
		p.noteFailure(delivery)
		p.unregisterIfIdle()
		return delivery
	}

	l := p.lanes[to]
	if l == nil {
		l = &lane{producer: p, to: to, woken: make(chan struct{}, 1)}
		p.lanes[to] = l
		go l.run()
	}
	delivery := &Delivery{record: record, size: size, span: span}
	l.add(delivery, size)
	p.buffered += size
	return delivery
}

// SendSync sends a message and waits for its acknowledgement.
func (p *Producer) SendSync(ctx context.Context, message Message) (RecordMetadata, error) {
	return p.enqueue(ctx, &message).Wait(ctx)
}

// Flush waits for all records sent so far. It returns an error if any have failed and Wait has not reported that.
func (p *Producer) Flush(ctx context.Context) error {
	p.mu.Lock()
	pending := slices.Collect(maps.Keys(p.pending))
	p.mu.Unlock()
	for _, b := range pending {
		if err := await(ctx, b.done); err != nil {
			return cannot("flush", err)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	count, example := p.alsoFailed, p.lastFailure
	for _, delivery := range slices.Backward(p.failed) {
		if !delivery.observed.Load() {
			count, example = count+1, delivery.err
		}
	}
	p.failed, p.alsoFailed = nil, 0
	p.unregisterIfIdle()
	if count > 0 {
		return fmt.Errorf("%d of the records sent failed: %w", count, example)
	}
	return nil
}

// Close flushes, and rejects further records. If ctx ends first, the remaining records fail.
func (p *Producer) Close(ctx context.Context) error {
	p.mu.Lock()
	p.closed = true
	p.space.notify()
	p.mu.Unlock()
	defer p.abort()
	defer context.AfterFunc(ctx, p.abort)()
	return p.Flush(context.WithoutCancel(ctx))
}

func (p *Producer) isIdle() bool { return len(p.pending) == 0 }

// register makes the client flush the producer when it closes. It reports false if that is too late.
func (p *Producer) register() bool {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.producers != nil && !p.isUnflushed {
		c.producers[p] = struct{}{}
	}
	return c.producers != nil
}

func (p *Producer) unregisterIfIdle() {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.isIdle() && (len(p.failed) == 0 || len(c.producers) > maxFailedProducers) {
		delete(c.producers, p)
	}
}

func (p *Producer) noteFailure(delivery *Delivery) {
	if p.forgetsFailures {
		return
	}
	if len(p.failed) < maxKeptFailures {
		p.failed = append(p.failed, delivery)
	} else {
		p.alsoFailed, p.lastFailure = p.alsoFailed+1, delivery.err
	}
}

func producing(to destination) string { return fmt.Sprintf("produce to topic %q", to.Topic) }

// complete publishes the outcomes of a batch.
func (p *Producer) complete(b *batch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.completeLocked(b)
}

func (p *Producer) completeLocked(b *batch) {
	for _, delivery := range b.deliveries {
		endSend(delivery.span, delivery.metadata, delivery.err)
		delivery.record, delivery.span = nil, nil
		if delivery.err != nil {
			p.noteFailure(delivery)
		}
	}
	b.deliveries = nil
	p.buffered -= b.size
	delete(p.pending, b)
	p.unregisterIfIdle()
	close(b.done)
	p.space.notify()
}

// errWithdrawn ends the retries of a batch whose callers have all given up.
var errWithdrawn = transient("REQUEST_TIMED_OUT", "the caller stopped waiting before the record was acknowledged")

// withdraw keeps a record from being written, unless an attempt has already been made. Do not use d afterwards.
func (p *Producer) withdraw(d *Delivery) {
	b := d.batch
	if isClosed(b.done) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	at := slices.Index(b.lane.queued, b)
	if at < 0 {
		if b.withdrawn++; b.withdrawn == len(b.deliveries) && b.stopRetries != nil {
			b.stopRetries()
		}
		return
	}
	endSpan(d.span, errWithdrawn)
	b.deliveries = slices.DeleteFunc(b.deliveries, func(other *Delivery) bool { return other == d })
	b.size -= d.size
	b.headers -= len(d.record.Headers)
	p.buffered -= d.size
	p.space.notify()
	if len(b.deliveries) == 0 {
		b.lane.queued = slices.Delete(b.lane.queued, at, at+1)
		p.completeLocked(b)
	}
}

// lastError returns the reason why the record is being retried, if it is.
func (d *Delivery) lastError() error {
	if isClosed(d.batch.done) {
		return nil
	}
	p := d.batch.lane.producer
	p.mu.Lock()
	defer p.mu.Unlock()
	return d.batch.lastError
}
