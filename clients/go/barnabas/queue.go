// Work: takes records from a share group, runs handlers, renews locks and acknowledges.
//
// The cluster does the retries, the backoff and the dead lettering. A job outlives a broken stream: if its record is
// delivered here again, the running handler keeps it.

package barnabas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const maxReasonBytes = 1000

// QueueConfig configures [Client.Work]. Topics is required. The settings from MaxDeliveries on apply to the whole
// group, and the worker that starts last sets them.
type QueueConfig struct {
	// Topics has the queue, or several in order of priority.
	Topics []string
	// Group defaults to the name of the first topic.
	Group string
	// Concurrency is the number of handlers that run at once. Default 10, at most 10,000.
	Concurrency int
	// ShutdownTimeout is how long running handlers may take after a stop, before their context ends. Default 30 seconds.
	ShutdownTimeout time.Duration

	// MaxDeliveries is the number of attempts before a record goes to the dead letter topic. Default 5.
	MaxDeliveries int
	// RetryBackoff is the pause before the first retry. It doubles up to MaxRetryBackoff. Defaults: 1 second, 1 minute.
	RetryBackoff, MaxRetryBackoff time.Duration
	// LockDuration is the time after which the records of a dead worker go to others. Default 30 seconds.
	LockDuration time.Duration
	// DeadLetterTopic defaults to the first topic's name plus ".dead".
	DeadLetterTopic string
	// DropFailed discards failed records instead of writing them to a dead letter topic.
	DropFailed bool
	// Unordered lets records with the same key be processed at the same time.
	Unordered bool
	// Filter makes the group receive only matching records. It counts the others as finished.
	Filter *Filter
	// MaxRecordsPerSecond limits the deliveries to all of the group's workers together. Default: no limit.
	MaxRecordsPerSecond float64
}

var errNoControls = final("UNSUPPORTED_VERSION",
	"the cluster does not support filters and rate limits for queues; upgrade it, or remove Filter and MaxRecordsPerSecond")

// Work runs the handler for the records of a queue. A record is accepted when the handler returns nil, and retried
// when it returns an error or panics. Its lock is renewed for as long as the handler runs.
//
// When ctx ends, Work takes no more records, waits for the running handlers, and returns nil.
func (c *Client) Work(ctx context.Context, config QueueConfig, handler func(context.Context, *Record) error) error {
	start, err := config.start()
	if err != nil {
		return err
	}
	grace := cmp.Or(config.ShutdownTimeout, closeTimeout)
	stop, end, err := c.beginSession(ctx, grace)
	if err != nil {
		return err
	}
	defer end()
	stop, halt := context.WithCancel(stop)
	defer halt()
	ctx, cancel := c.withGrace(stop, grace)
	defer cancel()
	w := &worker{
		client: c, start: start, handler: handler, stop: stop, halt: halt, ctx: ctx,
		what: fmt.Sprintf("process queue %q", config.Topics[0]), jobs: map[RecordMetadata]*job{},
	}
	w.pauses = backoff{client: c, what: w.what}
	err = w.run()
	halt()
	w.mu.Lock()
	err = cmp.Or(w.failure, err)
	w.mu.Unlock()
	finished := make(chan struct{})
	go func() {
		w.background.Wait()
		close(finished)
	}()
	if timeout := await(ctx, finished); err == nil && (timeout != nil || w.isBusy()) {
		err = transient("REQUEST_TIMED_OUT", "the shutdown timed out; unfinished records will be delivered again")
	}
	if err != nil {
		return cannot(w.what, err)
	}
	return nil
}

func (q QueueConfig) start() (*pb.ShareStart, error) {
	if len(q.Topics) == 0 {
		return nil, invalid("QueueConfig.Topics is required")
	}
	if q.Concurrency > 10_000 {
		return nil, invalid("QueueConfig.Concurrency must be at most 10000, not %d", q.Concurrency)
	}
	if err := nonNegative("QueueConfig", map[string]int64{
		"Concurrency": int64(q.Concurrency), "ShutdownTimeout": int64(q.ShutdownTimeout), "MaxDeliveries": int64(q.MaxDeliveries),
		"RetryBackoff": int64(q.RetryBackoff), "MaxRetryBackoff": int64(q.MaxRetryBackoff), "LockDuration": int64(q.LockDuration),
	}); err != nil {
		return nil, err
	}
	settings := &pb.ShareGroupSettings{
		DeliveryCountLimit:   int32(cmp.Or(q.MaxDeliveries, 5)),
		RecordLockDurationMs: millis(cmp.Or(q.LockDuration, 30*time.Second)),
		RetryBackoffMs:       ptr(millis(cmp.Or(q.RetryBackoff, time.Second))),
		RetryBackoffMaxMs:    millis(cmp.Or(q.MaxRetryBackoff, time.Minute)),
	}
	if !q.DropFailed {
		settings.DeadLetterTopic = cmp.Or(q.DeadLetterTopic, q.Topics[0]+".dead")
	}
	if q.Filter != nil {
		settings.Filter = q.Filter.message()
	}
	if rate := q.MaxRecordsPerSecond; rate >= 0.001 {
		settings.MaxRecordsPerSecond = &rate
	} else if rate != 0 {
		return nil, invalid("QueueConfig.MaxRecordsPerSecond must be 0 or at least 0.001, not %v", rate)
	}
	if q.Unordered {
		settings.Order = pb.ShareOrder_SHARE_ORDER_NONE
	}
	return &pb.ShareStart{GroupId: cmp.Or(q.Group, q.Topics[0]), Topics: q.Topics, MaxRecords: int32(cmp.Or(q.Concurrency, 10)), Settings: settings}, nil
}

type worker struct {
	client     *Client
	what       string
	start      *pb.ShareStart
	handler    func(context.Context, *Record) error
	stop, ctx  context.Context    // stop ends the intake, ctx everything
	halt       context.CancelFunc // ends stop
	pauses     backoff
	background sync.WaitGroup // handlers, and streams that are being renewed

	mu              sync.Mutex
	jobs            map[RecordMetadata]*job
	waiting         []*job
	running         int32
	link            *link
	lastMemberID    *string
	acceptsControls bool
	failure         error
}

// A link is one ShareConsume stream. There are two while one is being renewed.
type link struct {
	*stream[pb.ShareConsumeResponse]
	renewalInterval  time.Duration
	renewAt          time.Time
	draining, closed bool
	acceptsMore      bool
	correlationID    uint64
	unanswered       map[uint64][]*job
	accepted         []*job // whose acknowledgement has not been sent
	acceptTimer      *time.Timer
}

type job struct {
	key          RecordMetadata
	record       *Record
	link         *link // nil after its stream has broken
	running      bool
	outcome      pb.AcknowledgeType
	reason       string
	failureCode  *string
	retryDelayMs *int64
}

const (
	undecided = pb.AcknowledgeType_ACKNOWLEDGE_TYPE_UNSPECIFIED
	accept    = pb.AcknowledgeType_ACKNOWLEDGE_TYPE_ACCEPT
)

func (w *worker) isBusy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.jobs) > 0
}

func (w *worker) run() error {
	topicsExist := false
	for w.ctx.Err() == nil && (w.stop.Err() == nil || w.isBusy()) {
		var err error
		if !topicsExist && !w.isBusy() {
			if err = w.ensureTopics(); w.stop.Err() != nil {
				return nil
			}
			topicsExist = err == nil
		}
		if err == nil {
			err = w.consume()
		}
		topicsExist = topicsExist && !errors.Is(err, ErrNotFound)
		if err != nil && w.ctx.Err() == nil {
			if !isRetriable(err) {
				return err
			}
			w.pauses.wait(w.ctx, err)
		}
	}
	return nil
}

// ensureTopics creates the topics if the cluster allows that. Dead letters would otherwise wait unnoticed.
func (w *worker) ensureTopics() error {
	request := &pb.GetMetadataRequest{Topics: slices.Clone(w.start.Topics), AllowAutoTopicCreation: true}
	if dead := w.start.Settings.DeadLetterTopic; dead != "" {
		request.Topics = append(request.Topics, dead)
	}
	response := &pb.GetMetadataResponse{}
	err := w.client.attempt(w.stop, w.what, pb.MetadataService_GetMetadata_FullMethodName, request, response)
	for _, topic := range response.Topics {
		err = cmp.Or(err, fromProto(topic.Error))
	}
	return err
}

func (w *worker) consume() error {
	w.mu.Lock()
	start := &pb.ShareStart{
		GroupId: w.start.GroupId, Topics: w.start.Topics, MaxRecords: w.start.MaxRecords, Settings: w.start.Settings,
		ReplacesMemberId: w.lastMemberID,
	}
	w.mu.Unlock()
	s, err := openStream[pb.ShareConsumeResponse](w.ctx, &w.pauses, pb.ShareService_ShareConsume_FullMethodName,
		&pb.ShareConsumeRequest{Request: &pb.ShareConsumeRequest_Start{Start: start}}, &pb.ShareConsumeRequest{Heartbeat: ptr(true)})
	if err != nil {
		return err
	}
	l := &link{stream: s, unanswered: map[uint64][]*job{}}
	renew, err := w.serve(l)
	if renew {
		w.background.Go(func() {
			if _, err := w.serve(l); err != nil {
				w.client.logger.Debug("barnabas: a stream broke while it was being renewed", "error", err)
			}
		})
	}
	return err
}

// serve runs the stream until it ends. If it is due for renewal, serve leaves it open and reports that.
func (w *worker) serve(l *link) (renew bool, err error) {
	for !renew && err == nil {
		var response *pb.ShareConsumeResponse
		response, err = l.receive()
		w.mu.Lock()
		if err != nil {
			err = l.unlessExpected(err, l.closed)
			w.detach(l)
		} else if !l.closed {
			w.handle(l, response)
			renew = w.tick(l)
		}
		w.mu.Unlock()
	}
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return renew, err
}

func (w *worker) detach(l *link) {
	l.close()
	l.closed = true
	for _, j := range w.jobs {
		if j.link != l {
			continue
		}
		if j.link = nil; j.outcome != undecided {
			w.acknowledge(j)
		} else if !j.running {
			delete(w.jobs, j.key)
		}
	}
}

func (w *worker) tick(l *link) (renew bool) {
	stopping := w.stop.Err() != nil
	if l.renewalInterval == 0 { // The server accepts nothing before it has sent started.
		if l.closed = stopping && len(w.jobs) == 0; l.closed {
			l.halfClose()
		}
		return false
	}
	if now := time.Now(); !now.Before(l.renewAt) {
		l.renewAt = now.Add(l.renewalInterval)
		w.renewLocks(l)
	}
	if !l.draining {
		if l.draining = stopping || l.needsRenewal(); l.draining {
			l.send(&pb.ShareConsumeRequest{Request: &pb.ShareConsumeRequest_Drain{Drain: &pb.ShareDrain{}}})
			if !stopping {
				w.lastMemberID = nil
			}
		}
		return l.draining && !stopping
	}
	w.startHandlers()
	for _, j := range w.jobs {
		if j.link == l || j.link == nil {
			return false
		}
	}
	l.closed = true
	l.halfClose()
	return false
}

func (w *worker) renewLocks(l *link) {
	held := map[TopicPartition][]int64{}
	for key, j := range w.jobs {
		if j.link == l && j.outcome == undecided {
			name := TopicPartition{key.Topic, key.Partition}
			held[name] = append(held[name], key.Offset)
		}
	}
	for name, offsets := range held {
		l.acknowledge(&pb.ShareAcknowledge{Topic: name.Topic, Partition: name.Partition, Offsets: offsets, Type: pb.AcknowledgeType_ACKNOWLEDGE_TYPE_RENEW})
	}
}

func (w *worker) handle(l *link, response *pb.ShareConsumeResponse) {
	switch r := response.GetResponse().(type) {
	case *pb.ShareConsumeResponse_Started:
		w.acceptsControls = r.Started.GetAcceptsControls()
		if s := w.start.Settings; !w.acceptsControls && (s.Filter != nil || s.MaxRecordsPerSecond != nil) {
			w.failure = errNoControls
			w.halt()
			return
		}
		w.pauses.reset()
		l.acceptsMore = r.Started.GetAcceptsMore()
		w.link, w.lastMemberID = l, &r.Started.MemberId
		l.renewalInterval = time.Duration(r.Started.RecordLockDurationMs) * time.Millisecond / 3
		for _, j := range w.jobs {
			if j.link == nil && j.outcome != undecided {
				w.acknowledge(j)
			}
		}
	case *pb.ShareConsumeResponse_Records:
		for _, shared := range r.Records.Records {
			w.onRecord(l, shared)
		}
		w.startHandlers()
	case *pb.ShareConsumeResponse_Acknowledged:
		w.onAcknowledged(l, r.Acknowledged)
		for _, result := range r.Acknowledged.GetMore().GetResults() {
			w.onAcknowledged(l, result)
		}
	}
}

func (w *worker) onAcknowledged(l *link, result *pb.ShareAcknowledged) {
	jobs := l.unanswered[result.CorrelationId]
	if jobs == nil { // a renewal
		return
	}
	delete(l.unanswered, result.CorrelationId)
	for _, j := range jobs {
		if w.jobs[j.key] == j {
			delete(w.jobs, j.key)
		}
	}
	if err := fromProto(result.Error); err != nil {
		w.client.warn(fmt.Sprintf("a record of queue %q may be processed again", jobs[0].key.Topic), err)
	}
}

func (w *worker) onRecord(l *link, shared *pb.SharedRecord) {
	record := decode(shared.Record.Topic, shared.Record.Partition, shared.Record)
	record.DeliveryCount = int(shared.DeliveryCount)
	key := RecordMetadata{record.Topic, record.Partition, record.Offset}
	if known := w.jobs[key]; known != nil && (known.outcome == undecided || known.outcome == accept) {
		if known.link = l; known.outcome == accept {
			w.acknowledge(known)
		}
		return
	}
	w.jobs[key] = &job{key: key, record: record, link: l}
	w.waiting = append(w.waiting, w.jobs[key])
}

func (w *worker) startHandlers() {
	stopping := w.stop.Err() != nil
	for len(w.waiting) > 0 && (stopping || w.running < w.start.MaxRecords) {
		j := w.waiting[0]
		w.waiting[0], w.waiting = nil, w.waiting[1:]
		if w.jobs[j.key] != j {
			continue
		}
		if stopping { // The half-close returns it without counting a delivery.
			delete(w.jobs, j.key)
			continue
		}
		j.running = true
		w.running++
		w.background.Go(func() { w.runHandler(j) })
	}
}

func (w *worker) runHandler(j *job) {
	err := errors.New("the handler exited its goroutine")
	ctx, span := startProcess(w.ctx, w.start.GroupId, j.record)
	began := time.Now()
	defer func() {
		handlerTime := time.Since(began)
		attributes := []any{"topic", j.key.Topic, "partition", j.key.Partition, "offset", j.key.Offset, "delivery", j.record.DeliveryCount}
		if recovered := recover(); recovered != nil {
			err, attributes = fmt.Errorf("panic: %v", recovered), append(attributes, "stack", string(debug.Stack()))
		}
		endSpan(span, err)
		outcome, reason := accept, ""
		if err != nil {
			outcome, reason = pb.AcknowledgeType_ACKNOWLEDGE_TYPE_REJECT, err.Error()
			if !errors.As(err, new(rejection)) {
				outcome = pb.AcknowledgeType_ACKNOWLEDGE_TYPE_RELEASE
				w.client.logger.Warn("barnabas: the handler failed", append(attributes, "error", err)...)
			} else {
				w.client.logger.Warn("barnabas: the handler rejected a record", append(attributes, "error", err)...)
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		j.running, j.outcome, j.reason = false, outcome, wireText(reason)
		if coded := (codedFailure{}); errors.As(err, &coded) {
			j.failureCode = ptr(wireText(coded.code))
		}
		if retry := (delayedRetry{}); outcome == pb.AcknowledgeType_ACKNOWLEDGE_TYPE_RELEASE && errors.As(err, &retry) {
			if j.retryDelayMs = ptr((retry.delay + time.Millisecond - 1).Milliseconds()); !w.acceptsControls {
				w.client.warn("the group's backoff applies", errors.New("the cluster does not support retry delays; upgrade it"))
			}
		}
		w.running--
		if outcome == accept && j.link != nil {
			w.acceptSoon(j, handlerTime)
		} else {
			w.acknowledge(j)
		}
		w.startHandlers()
	}()
	err = w.handler(ctx, j.record)
}

func (w *worker) acknowledge(j *job) {
	if j.link == nil {
		// The lock ended with its stream. Only ACCEPT is valid without one.
		if j.outcome != accept {
			delete(w.jobs, j.key)
			return
		}
		if w.link == nil || w.link.closed {
			return
		}
		j.link = w.link
	}
	j.link.acknowledge(j.link.request([]*job{j}))
}
