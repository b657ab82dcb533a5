// Run: concurrent handlers for the records of a group.
//
// Invariants:
//   - The records of one key in one partition are handled one at a time, in order.
//   - A partition's processed offset never passes a record that is waiting, is running or has failed.
//   - A rebalance is reported only when none of its partitions has a running handler.

package barnabas

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"
)

// A partition is not read while this many of its records or bytes are unfinished.
const (
	maxBacklogRecords = 10_000
	maxBacklogBytes   = 16 << 20
)

// RunConfig configures [Consumer.Run]. Zero values select the defaults.
type RunConfig struct {
	// Concurrency is the number of handlers that run at once. Default 10, at most 10,000.
	Concurrency int
	// ShutdownTimeout is how long running handlers may take after a stop, before their context ends. Default 30 seconds.
	ShutdownTimeout time.Duration
}

// Run joins the group and runs handlers concurrently. Records with the same key are handled in order, and a slow key
// does not delay the others. Commits stop at each partition's first unfinished record.
//
// When ctx ends, or a handler returns an error or panics, Run waits for the running handlers, commits, and leaves the
// group. It returns the handlers' errors.
func (c *Consumer) Run(ctx context.Context, config RunConfig, handler func(context.Context, *Record) error) error {
	if config.Concurrency < 0 || config.Concurrency > 10_000 || config.ShutdownTimeout < 0 {
		return invalid("RunConfig needs a Concurrency from 0 to 10000 and a ShutdownTimeout that is not negative, not %+v", config)
	}
	grace := cmp.Or(config.ShutdownTimeout, closeTimeout)
	return c.asMember(ctx, grace, func(stop context.Context, m *member) (err error) {
		stop, halt := context.WithCancel(stop)
		defer halt()
		ctx, cancel := c.client.withGrace(stop, grace)
		defer cancel()
		s := &scheduler{
			member: m, handler: handler, ctx: ctx, halt: halt,
			concurrency: cmp.Or(config.Concurrency, 10), backlogs: map[*partition]*backlog{},
		}
		defer func() { err = errors.Join(err, s.drain()) }()
		return s.run(stop)
	})
}

// The member's lock guards the scheduler.
type scheduler struct {
	member      *member
	handler     func(context.Context, *Record) error
	ctx         context.Context // of the handlers
	halt        context.CancelFunc
	concurrency int
	backlogs    map[*partition]*backlog
	ready       []*task
	running     list.List // the start times, oldest first
	failures    []error
	isClosed    bool
}

type backlog struct {
	unfinished     list.List          // of *task, in the order of delivery
	byKey          map[string][]*task // The first task of each key is ready or running.
	bytes, running int
}

// A task has its own copy of the key and the offset, because a handler may change the record.
type task struct {
	record  *Record
	backlog *backlog
	element *list.Element
	key     *string
	offset  int64
	bytes   int
}

func (t *task) isObsolete() bool { return t.record.seeks != t.record.source.seeks }

func (s *scheduler) run(stop context.Context) error {
	m := s.member
	for {
		m.mu.Lock()
		if m.err != nil || stop.Err() != nil {
			defer m.mu.Unlock()
			return m.reportError()
		}
		event, oversized := s.advance()
		changed := m.changes.changed()
		m.mu.Unlock()
		switch {
		case event != nil:
			m.config.report(event)
			m.release(event)
		case oversized != nil:
			if err := m.client.skipOversized(oversized.record, m.config.OnOversized); err != nil {
				return err
			}
			m.mu.Lock()
			s.finish(oversized)
			m.mu.Unlock()
		default:
			_ = await(stop, changed)
		}
	}
}

// drain waits for the running handlers, and returns the errors of all.
func (s *scheduler) drain() error {
	m := s.member
	s.halt()
	m.mu.Lock()
	defer m.mu.Unlock()
	for s.running.Len() > 0 && s.ctx.Err() == nil {
		changed := m.changes.changed()
		m.mu.Unlock()
		_ = await(s.ctx, changed)
		m.mu.Lock()
	}
	if s.isClosed = true; s.running.Len() > 0 {
		timeout := transient("REQUEST_TIMED_OUT", "the shutdown timed out; unfinished records will be delivered again")
		s.failures = append(s.failures, cannot(m.pauses.what, timeout))
	}
	return errors.Join(s.failures...)
}

// advance starts handlers until there is something to report to the program.
func (s *scheduler) advance() (event *rebalance, oversized *task) {
	m := s.member
	if event = s.takeEvent(); event == nil {
		oversized = s.startHandlers()
	}
	m.busySince = time.Time{}
	if oldest := s.running.Front(); oldest != nil {
		m.busySince = oldest.Value.(time.Time)
	} else if event != nil || oversized != nil {
		m.busySince = time.Now()
	}
	// A member that has exceeded the processing time rejoins only after the slow handler has ended.
	if m.stalled && (m.busySince.IsZero() || time.Since(m.busySince) < m.config.MaxProcessingTime) {
		m.stalled = false
		m.changes.notify()
	}
	return event, oversized
}

func (s *scheduler) takeEvent() *rebalance {
	m := s.member
	isBusy := func(p *partition) bool { return s.backlogs[p] != nil && s.backlogs[p].running > 0 }
	if len(m.events) == 0 || slices.ContainsFunc(m.events[0].partitions, isBusy) {
		return nil
	}
	event := m.events[0]
	m.events = m.events[1:]
	for _, p := range event.partitions {
		// The records that still wait are read again, in case the revocation is withdrawn.
		if b := s.backlogs[p]; b != nil && b.unfinished.Len() > 0 {
			p.isFull = false
			m.move(p, p.offset)
		}
		delete(s.backlogs, p)
	}
	return event
}

func (s *scheduler) startHandlers() (oversized *task) {
	m := s.member
	for s.running.Len() < s.concurrency {
		if len(s.ready) > 0 {
			t := s.ready[0]
			s.ready[0], s.ready = nil, s.ready[1:]
			s.start(t)
			continue
		}
		if slices.ContainsFunc(m.events, func(event *rebalance) bool { return event.kind == assigned }) {
			break
		}
		record := m.next()
		if record == nil {
			break
		}
		if t := s.add(record); record.oversized != nil {
			return t
		} else if t.key == nil || t.backlog.byKey[*t.key][0] == t {
			s.start(t)
		}
	}
	return nil
}

func (s *scheduler) add(r *Record) *task {
	b := s.backlogs[r.source]
	if b == nil {
		b = &backlog{byKey: map[string][]*task{}}
		s.backlogs[r.source] = b
	}
	if r.isConcurrent = true; !s.member.config.DisableAutoCommit {
		s.member.forgetRuns(len(s.member.runs))
	}
	t := &task{record: r, backlog: b, offset: r.Offset, bytes: len(r.Key) + len(r.Value)}
	for _, header := range r.Headers {
		t.bytes += len(header.Key) + len(header.Value)
	}
	if r.Key != nil {
		t.key = ptr(string(r.Key))
		b.byKey[*t.key] = append(b.byKey[*t.key], t)
	}
	t.element = b.unfinished.PushBack(t)
	if b.bytes += t.bytes; b.unfinished.Len() >= maxBacklogRecords || b.bytes >= maxBacklogBytes {
		s.setFull(r.source, true)
	}
	return t
}

func (s *scheduler) setFull(p *partition, isFull bool) {
	if p.isFull != isFull {
		p.isFull = isFull
		s.member.refetch(p)
	}
}

func (s *scheduler) start(t *task) {
	if p := t.record.source; t.isObsolete() {
		s.finish(t)
	} else if s.member.owns(p) && p.revocation == nil { // Otherwise its rebalance drops the backlog.
		t.backlog.running++
		go s.runHandler(t, s.running.PushBack(time.Now()))
	}
}

func (s *scheduler) runHandler(t *task, started *list.Element) {
	m, p := s.member, t.record.source
	err := errors.New("the handler exited its goroutine")
	ctx, span := startProcess(s.ctx, m.config.Group, t.record)
	defer func() {
		if recovered := recover(); recovered != nil {
			err = fmt.Errorf("panic: %v\n%s", recovered, debug.Stack())
		}
		endSpan(span, err)
		m.mu.Lock()
		defer m.mu.Unlock()
		s.running.Remove(started)
		t.backlog.running--
		switch {
		case err != nil && s.isClosed:
			m.client.logger.Warn("barnabas: the handler failed", "topic", p.Topic, "partition", p.Partition, "offset", t.offset, "error", err)
		case err != nil:
			s.failures = append(s.failures, cannot(fmt.Sprintf("handle offset %d of topic %q, partition %d", t.offset, p.Topic, p.Partition), err))
			s.halt()
		case !s.isClosed:
			s.finish(t)
		}
		m.changes.notify()
	}()
	err = s.handler(ctx, t.record)
}

func (s *scheduler) finish(t *task) {
	b, p := t.backlog, t.record.source
	b.unfinished.Remove(t.element)
	b.bytes -= t.bytes
	if t.key != nil {
		if same := b.byKey[*t.key]; len(same) > 1 {
			same[0], b.byKey[*t.key], s.ready = nil, same[1:], append(s.ready, same[1])
		} else {
			delete(b.byKey, *t.key)
		}
	}
	if !t.isObsolete() {
		end := p.next
		for element := b.unfinished.Front(); element != nil; element = element.Next() {
			if first := element.Value.(*task); !first.isObsolete() {
				end = min(end, max(p.offset, first.offset))
				break
			}
		}
		if p.offset = end; !s.member.config.DisableAutoCommit {
			p.target = end
		}
	}
	if b.unfinished.Len() <= maxBacklogRecords/2 && b.bytes <= maxBacklogBytes/2 {
		s.setFull(p, false)
	}
}
