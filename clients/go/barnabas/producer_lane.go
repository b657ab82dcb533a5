// A lane sends the batches of one destination in order: pipelined on a stream, or else one unary call at a time.
//
// The server writes a stream's request only if the earlier ones have succeeded. After any failure, the lane closes the
// stream and repeats the unacknowledged requests one by one, with the same ids.
// Protocol: docs/protocols/produce.md, "Pipelined requests with ids".

package barnabas

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

// The servers' cost is mostly per request, so a batch keeps growing while a request is in flight, unless it is full,
// large, or has waited for minPipelineDelay and for twice the time that the server needs for a write.
const (
	maxInFlight      = 4
	largeBatchBytes  = 512 << 10
	minPipelineDelay = 10 * time.Millisecond
)

type lane struct {
	producer *Producer
	to       destination
	woken    chan struct{}
	queued   []*batch // guarded by the producer's lock

	// Only the lane's goroutine uses these.
	stream    *produceStream
	inFlight  []*flight
	completed *batch // the last one, until its waiters have run
	writeTime time.Duration
	timer     *time.Timer
	timerAt   time.Time // zero if the timer is not running
}

// A flight is a request on the stream.
type flight struct {
	*produceRequest
	batch         *batch
	correlationID uint64
	sent          time.Time
}

func (l *lane) wake() {
	select {
	case l.woken <- struct{}{}:
	default:
	}
}

// add queues a record. The caller holds the producer's lock.
func (l *lane) add(delivery *Delivery, size int) {
	p, headers := l.producer, len(delivery.record.Headers)
	var b *batch
	if len(l.queued) > 0 {
		b = l.queued[len(l.queued)-1]
	}
	if b == nil || b.size+size > p.config.BatchBytes || len(b.deliveries) >= maxBatchRecords || b.headers+headers > maxBatchHeaders {
		now := time.Now()
		b = &batch{lane: l, created: now, deadline: now.Add(p.config.DeliveryTimeout), done: make(chan struct{})}
		l.queued = append(l.queued, b)
		p.pending[b] = struct{}{}
		l.wake()
	} else if b.size < largeBatchBytes && b.size+size >= largeBatchBytes {
		l.wake()
	}
	delivery.batch = b
	b.deliveries = append(b.deliveries, delivery)
	b.size += size
	b.headers += headers
}

func (l *lane) run() {
	p := l.producer
	l.timer = time.NewTimer(forever)
	defer l.timer.Stop()
	for {
		if l.stream != nil && len(l.stream.inbox) > 0 {
			l.receive(<-l.stream.inbox)
			continue
		}
		if l.completed != nil && l.completed.waiters.Load() == 0 {
			l.completed = nil
			runtime.Gosched() // The last waiter is about to send its next record.
		}
		now := time.Now()
		p.mu.Lock()
		if len(l.queued) == 0 && l.stream == nil && l.completed == nil {
			delete(p.lanes, l.to)
			p.mu.Unlock()
			return
		}
		b, dueAt := l.take(now)
		p.mu.Unlock()
		switch {
		case b == nil:
			l.wait(now, dueAt)
		case l.canStream(b, now):
			l.sendOnStream(b, now)
		default:
			l.sendUnary(b, now)
		}
	}
}

func (l *lane) canStream(b *batch, now time.Time) bool {
	s := l.stream
	return s != nil && s.isReady && s.fits(b.size) && !s.isStale(now) && now.Before(b.deadline)
}

// take removes the next batch if it is due. Otherwise it returns when that will be, or zero if it depends on an event.
func (l *lane) take(now time.Time) (due *batch, dueAt time.Time) {
	if len(l.queued) == 0 {
		return nil, dueAt
	}
	b, busy := l.queued[0], len(l.inFlight)
	switch {
	case busy >= maxInFlight, busy > 0 && !l.canStream(b, now):
		return nil, dueAt
	case len(l.queued) > 1, b.size >= largeBatchBytes && busy < 2:
	case l.completed != nil: // The callers that one response has woken join one request.
		return nil, dueAt
	case busy > 0:
		if at := b.created.Add(max(minPipelineDelay, 2*l.writeTime)); now.Before(at) {
			return nil, at
		}
	}
	l.queued = slices.Delete(l.queued, 0, 1)
	return b, dueAt
}

func (l *lane) sendOnStream(b *batch, now time.Time) {
	f := &flight{produceRequest: l.producer.series.begin(newRequest(l.to, b.deliveries)), batch: b, sent: now}
	ordered := slices.ContainsFunc(l.inFlight, func(earlier *flight) bool { return earlier.batch.precedes.Load() })
	timeoutMs := min(l.producer.client.serverTimeout(), millis(b.deadline.Sub(now)))
	f.correlationID = l.stream.send(f.message(timeoutMs, l.producer.config.Compression), b.size, !ordered)
	l.inFlight = append(l.inFlight, f)
}

func (l *lane) sendUnary(b *batch, now time.Time) {
	p := l.producer
	if s := l.stream; s != nil && (s.sentBytes > 0 || now.Sub(s.opened) >= maxStreamIdle) {
		l.closeStream()
	}
	l.deliver(b, p.series.begin(newRequest(l.to, b.deliveries)))
	if b.deliveries[0].err == nil {
		// A stream would only add to the cost of an occasional record.
		p.mu.Lock()
		isBusy := time.Since(p.lastCallAt) < maxStreamIdle
		p.lastCallAt = time.Now()
		p.mu.Unlock()
		if isBusy && l.stream == nil {
			l.stream = p.client.openProduceStream(p.config.Compression)
		}
	}
	l.complete(b)
}

func (l *lane) deliver(b *batch, request *produceRequest) {
	ctx, cancel := context.WithDeadline(l.producer.ctx, b.deadline)
	defer cancel()
	ctx, withdraw := context.WithCancelCause(ctx)
	defer withdraw(nil)
	l.producer.mu.Lock()
	if b.stopRetries = func() { withdraw(errWithdrawn) }; b.withdrawn == len(b.deliveries) {
		b.stopRetries()
	}
	l.producer.mu.Unlock()
	l.producer.deliver(ctx, request)
	l.producer.series.end(request)
}

func (l *lane) complete(b *batch) {
	if b.waiters.Load() > 1 {
		l.completed = b
	}
	l.producer.complete(b)
}

// wait handles the next event.
func (l *lane) wait(now, dueAt time.Time) {
	if l.stream == nil {
		<-l.woken
		return
	}
	// Timeouts are checked at every tick, so that a request does not have to set the timer.
	if at := now.Add(tickInterval); dueAt.IsZero() || at.Before(dueAt) {
		dueAt = at
	}
	if l.timerAt.IsZero() || dueAt.Before(l.timerAt) {
		l.timerAt = dueAt
		l.timer.Reset(dueAt.Sub(now))
	}
	select {
	case <-l.woken:
	case response, ok := <-l.stream.inbox:
		if ok {
			l.receive(response)
		} else {
			l.fallBack(l.stream.noteEnd())
		}
	case <-l.timer.C:
		l.timerAt = time.Time{}
		l.checkTimeouts()
	case <-l.producer.ctx.Done():
		l.fallBack(l.producer.ctx.Err())
	}
}

func (l *lane) checkTimeouts() {
	c, g := l.producer.client, l.stream.gateway
	if len(l.inFlight) == 0 {
		if time.Since(l.stream.lastSent) >= maxStreamIdle {
			l.closeStream()
		}
		return
	}
	oldest := l.inFlight[0]
	waited := min(time.Since(oldest.sent), time.Since(l.stream.throttledUntil))
	if waited >= warnAfter {
		c.warnSilent(producing(l.to), g)
	}
	if waited >= c.requestTimeout {
		c.hedging.activate()
	} else if time.Now().Before(oldest.batch.deadline) {
		return
	} else if waited < 0 {
		l.fallBack(transient("THROTTLING_QUOTA_EXCEEDED", "the client has exceeded its quota; send less or raise the quota"))
		return
	}
	c.avoid(g)
	l.fallBack(transient("REQUEST_TIMED_OUT", "%s did not respond in time", g.address))
}

func (l *lane) receive(response *pb.ProduceStreamResponse) {
	c := l.producer.client
	if !l.stream.isReady {
		if l.stream.isReady = response.GetRequestIdsEnabled(); !l.stream.isReady {
			c.produceStreams.pause(streamLimitMemory, false)
			l.closeStream()
		}
		return
	}
	index := slices.IndexFunc(l.inFlight, func(f *flight) bool { return f.correlationID == response.CorrelationId })
	if index < 0 || response.Response == nil {
		l.fallBack(transient("NETWORK_EXCEPTION", "%s rejected a request on the stream: %v", l.stream.gateway.address, fromProto(response.Error)))
		return
	}
	f := l.inFlight[index]
	var again []*Delivery
	f.apply(response.Response, func(failed []*Delivery, err error) { again, f.lastError = append(again, failed...), err })
	if f.deliveries = again; len(again) > 0 {
		f.maybeWritten = true
		l.fallBack(transient("NETWORK_EXCEPTION", "a request on the stream failed: %v", f.lastError))
		return
	}
	if ms := response.Response.GetThrottleTimeMs(); ms > 0 {
		l.stream.throttledUntil = time.Now().Add(time.Duration(ms) * time.Millisecond)
	}
	c.hedging.noteLatency(time.Since(f.sent))
	// The estimate falls slowly, so that one quick write does not split the next batches.
	l.writeTime = max(l.writeTime*7/8, time.Duration(response.GetWriteTimeMs())*time.Millisecond)
	l.inFlight = slices.Delete(l.inFlight, index, index+1)
	l.producer.series.end(f.produceRequest)
	l.complete(f.batch)
}

// fallBack closes the stream, and finishes its requests in order with unary calls.
func (l *lane) fallBack(cause error) {
	c, g := l.producer.client, l.stream.gateway
	if len(l.inFlight) > 0 {
		c.logger.Debug("barnabas: retrying to "+producing(l.to), "error", cause)
		l.stream.cancel()
	}
	l.closeStream()
	for _, f := range l.inFlight {
		// If a proxy rejects the request as too large, the stream through that proxy has not delivered it either.
		f.maybeWritten = f.maybeWritten || c.gateway() != g
		f.lastError = cmp.Or(f.lastError, cause)
		l.deliver(f.batch, f.produceRequest)
		l.complete(f.batch)
	}
	l.inFlight = nil
}

func (l *lane) closeStream() {
	l.stream.close()
	l.stream = nil
}
