// The Producer: batches records and writes them without duplicates.
//
// Each destination has a lane with one request in flight, which preserves the order. Records that arrive meanwhile
// form the next batch. A request keeps its id across retries, so the cluster writes it once.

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
}

// Producer batches records and writes each once, in the order of Send. It is safe for concurrent use.
type Producer struct {
	client       *Client
	config       ProducerConfig
	ctx          context.Context
	abort        context.CancelFunc
	closeTimeout time.Duration // for Client.Close

	mu       sync.Mutex
	lanes    map[destination][]*batch // An entry exists while its goroutine runs.
	pending  map[*batch]struct{}
	buffered int
	space    notifier
	closed   bool
	// Failures since the last flush. Beyond maxKeptFailures they are only counted.
	failed      []*Delivery
	alsoFailed  int
	lastFailure error
}

type batch struct {
	deadline   time.Time
	deliveries []*Delivery
	size       int
	headers    int
	done       chan struct{}
}

// RecordMetadata says where a record was written.
type RecordMetadata struct {
	Topic     string
	Partition int32
	Offset    int64
}

// Delivery is the future outcome of one record.
type Delivery struct {
	done     chan struct{}
	record   *pb.Record
	metadata RecordMetadata
	span     trace.Span
	err      error
	observed atomic.Bool
}

// Done returns a channel that is closed when the outcome is known.
func (d *Delivery) Done() <-chan struct{} { return d.done }

// Wait waits until the record is acknowledged or has failed. If ctx ends first, the producer keeps trying.
func (d *Delivery) Wait(ctx context.Context) (RecordMetadata, error) {
	if err := await(ctx, d.done); err != nil {
		return RecordMetadata{}, err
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
	select {
	case <-done:
		return nil
	default:
		return ctx.Err()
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
	wait := max(closeTimeout, config.DeliveryTimeout+time.Second)
	config.BatchBytes = cmp.Or(config.BatchBytes, maxBatchBytes)
	config.BufferBytes = cmp.Or(config.BufferBytes, 32<<20)
	config.DeliveryTimeout = cmp.Or(config.DeliveryTimeout, 2*time.Minute)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.producers == nil {
		return nil, ErrClosed
	}
	p := &Producer{client: c, config: config, closeTimeout: wait, lanes: map[destination][]*batch{}, pending: map[*batch]struct{}{}}
	p.ctx, p.abort = context.WithCancel(context.Background())
	return p, nil
}

// Send queues a copy of the message. It blocks only while the buffer is full; ctx limits that wait and supplies the
// trace context. An error is reported by the delivery's Wait, or else by the next Flush or Close.
func (p *Producer) Send(ctx context.Context, message Message) *Delivery {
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
		delivery := &Delivery{done: make(chan struct{}), err: cannot(producing(to), err)}
		close(delivery.done)
		p.noteFailure(delivery)
		p.unregisterIfIdle()
		return delivery
	}

	lane, running := p.lanes[to]
	if n := len(lane); n == 0 || lane[n-1].size+size > p.config.BatchBytes || len(lane[n-1].deliveries) >= maxBatchRecords ||
		lane[n-1].headers+len(record.Headers) > maxBatchHeaders {
		lane = append(lane, &batch{deadline: time.Now().Add(p.config.DeliveryTimeout), done: make(chan struct{})})
		p.lanes[to] = lane
		p.pending[lane[n]] = struct{}{}
	}
	open := lane[len(lane)-1]
	delivery := &Delivery{done: open.done, record: record, span: span}
	open.deliveries = append(open.deliveries, delivery)
	open.size += size
	open.headers += len(record.Headers)
	p.buffered += size
	if !running {
		go p.run(to)
	}
	return delivery
}

// SendSync sends a message and waits for its acknowledgement.
func (p *Producer) SendSync(ctx context.Context, message Message) (RecordMetadata, error) {
	return p.Send(ctx, message).Wait(ctx)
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

func (p *Producer) isIdle() bool { return len(p.lanes) == 0 }

// register makes the client flush the producer when it closes. It reports false if that is too late.
func (p *Producer) register() bool {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.producers != nil {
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
	if len(p.failed) < maxKeptFailures {
		p.failed = append(p.failed, delivery)
	} else {
		p.alsoFailed, p.lastFailure = p.alsoFailed+1, delivery.err
	}
}

func producing(to destination) string { return fmt.Sprintf("produce to topic %q", to.Topic) }

func (p *Producer) run(to destination) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.lanes[to]) > 0 {
		b := p.lanes[to][0]
		p.lanes[to] = slices.Delete(p.lanes[to], 0, 1)
		p.mu.Unlock()
		ctx, cancel := context.WithDeadline(p.ctx, b.deadline)
		p.deliver(ctx, to, b.deliveries)
		cancel()
		p.mu.Lock()
		for _, delivery := range b.deliveries {
			endSend(delivery.span, delivery.metadata, delivery.err)
			delivery.record, delivery.span = nil, nil
			if delivery.err != nil {
				p.noteFailure(delivery)
			}
		}
		p.buffered -= b.size
		delete(p.pending, b)
		close(b.done)
		p.space.notify()
	}
	delete(p.lanes, to)
	p.unregisterIfIdle()
}

// deliver gives each of these records an outcome.
func (p *Producer) deliver(ctx context.Context, to destination, deliveries []*Delivery) {
	what, requestID := producing(to), newID()
	maybeWritten := false
	err := p.client.retry(ctx, what, isRetriable, func() (last error) {
		if ctx.Err() != nil && !maybeWritten {
			return transient("REQUEST_TIMED_OUT", "the record was not sent")
		}
		var again []*Delivery
		p.attempt(ctx, to, deliveries, requestID, func(failed []*Delivery, err error) {
			switch e := details(err); {
			case e.Retriable || ctx.Err() != nil:
				again, last, maybeWritten = append(again, failed...), err, true
			case isRecordError(e) && len(failed) > 1 && !(maybeWritten && e.fromProxy):
				// Nothing of it was written. Halve it until only the records at fault fail.
				p.deliver(ctx, to, failed[:len(failed)/2])
				p.deliver(ctx, to, failed[len(failed)/2:])
			default:
				p.fail(what, failed, cannot(what, err))
			}
		})
		// A partition's records fail together, so the retry makes the same batch for it.
		deliveries = again
		return last
	})
	if err != nil {
		p.fail(what, deliveries, err)
	}
}

// isRecordError reports whether one record can cause this error for its whole batch.
func isRecordError(e *Error) bool {
	return e.Is(ErrTooLarge) || e.Code == "INVALID_RECORD" || e.Code == "INVALID_TIMESTAMP"
}

// attempt sends one request, stores the successes, and reports the failures.
func (p *Producer) attempt(ctx context.Context, to destination, deliveries []*Delivery, requestID string, onFailure func([]*Delivery, error)) {
	records := make([]*pb.Record, len(deliveries))
	for i, delivery := range deliveries {
		records[i] = delivery.record
	}
	entry := &pb.ProduceEntry{
		Topic: to.Topic, Partition: to.partition(),
		Payload: &pb.ProduceEntry_Records{Records: &pb.RecordList{Records: records}},
	}
	request := &pb.ProduceRequest{RequestId: &requestID, TimeoutMs: p.client.serverTimeout(), Entries: []*pb.ProduceEntry{entry}}
	response := &pb.ProduceResponse{}
	if err := p.client.attempt(ctx, producing(to), pb.LogService_Produce_FullMethodName, request, response); err != nil {
		onFailure(deliveries, err)
		return
	}
	for _, result := range response.Results {
		covered := deliveries
		if len(result.RecordIndexes) > 0 {
			covered = make([]*Delivery, len(result.RecordIndexes))
			for i, index := range result.RecordIndexes {
				covered[i] = deliveries[index]
			}
		}
		if err := fromProto(result.Error); err != nil {
			onFailure(covered, err)
			continue
		}
		for i, delivery := range covered {
			delivery.metadata = RecordMetadata{to.Topic, result.Partition, result.BaseOffset + int64(i)}
		}
	}
}

func (p *Producer) fail(what string, deliveries []*Delivery, err error) {
	p.client.warn("failed to "+what, err)
	for _, delivery := range deliveries {
		delivery.err = err
	}
}
