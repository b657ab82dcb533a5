// Transform: outputs and consumed offsets are committed in one transaction.
//
// A transaction keeps its request id across retries. If it fails for good because the member or the producer was
// fenced, the member returns to the committed offsets, and the function runs again for the records after them.

package barnabas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	// With a backlog, a transaction collects records for as long as the last commit took, within these bounds.
	// Otherwise slow commits would leave the function almost no time to run.
	minTransactionAge = 100 * time.Millisecond
	maxTransactionAge = 2 * time.Second
	commitTimeout     = time.Minute
	// A transaction that a crash leaves open delays its partitions' next owner by this long.
	transactionTimeout = 15 * time.Second
)

var fencingErrors = []string{
	"ILLEGAL_GENERATION", "INVALID_PRODUCER_EPOCH", "INVALID_PRODUCER_ID_MAPPING", "INVALID_TXN_STATE",
	"PRODUCER_FENCED", "TRANSACTION_COORDINATOR_FENCED",
}

// TransformConfig configures [Client.Transform]. Group and Topics are required.
type TransformConfig struct {
	Group  string
	Topics []string
	// Start is Earliest (the default) or Latest. It applies only where the group has not committed yet.
	Start Start
	// TransactionalID must differ between running instances. Default: the group plus a random suffix.
	TransactionalID string
	// MaxProcessingTime is how long one record may take before the member gives up its partitions. Default 5 minutes.
	MaxProcessingTime time.Duration
}

// Transform consumes records, calls f for each, and produces its results exactly once.
//
// After a failure f may run again for a record, but the results of only one run are committed. Transform returns nil
// after ctx has ended and the last transaction is committed. An error from f ends it, and is returned.
func (c *Client) Transform(ctx context.Context, config TransformConfig, f func(context.Context, *Record) ([]Message, error)) error {
	stop, end, err := c.beginSession(ctx, closeTimeout)
	if err != nil {
		return err
	}
	defer end()
	ctx, cancel := c.withGrace(stop, closeTimeout)
	defer cancel()
	m, err := c.join(GroupConfig{
		Group: config.Group, Topics: config.Topics, Start: cmp.Or(config.Start, Earliest), MaxProcessingTime: config.MaxProcessingTime,
	}, true)
	if err != nil {
		return err
	}
	defer m.leave()
	id := cmp.Or(config.TransactionalID, config.Group+"-"+newID())
	t := &transform{member: m, id: id, f: f, pauses: backoff{client: c, what: fmt.Sprintf("commit transaction %q", id)}}
	for stop.Err() == nil && err == nil {
		record, event, changed, failure := m.poll()
		switch {
		case failure != nil:
			return failure
		case record != nil && record.oversized != nil:
			err = c.skipOversized(record, nil)
			m.processed(record)
		case record != nil:
			err = t.process(ctx, record)
		case event != nil:
			if err = t.commit(ctx); event.kind == assigned {
				_ = m.commit(stop) // The starting positions. If this fails, the member reports the loss or the error.
			}
			m.release(event)
		default:
			if err = t.commit(ctx); err == nil {
				_ = await(stop, changed)
			}
		}
	}
	return errors.Join(err, t.commit(ctx))
}

type transform struct {
	member *member
	id     string
	f      func(context.Context, *Record) ([]Message, error)
	pauses backoff
	open   transaction
	usual  time.Duration // how long the last transaction took
}

type transaction struct {
	outputs      map[destination][]*pb.Record
	sources      map[*partition]struct{}
	bytes, count int
	began        time.Time
}

func (t *transform) process(ctx context.Context, record *Record) error {
	traced, span := startProcess(ctx, t.member.config.Group, record)
	messages, err := t.f(traced, record)
	endSpan(span, err)
	destinations, records, total := make([]destination, len(messages)), make([]*pb.Record, len(messages)), 0
	for i := 0; i < len(messages) && err == nil; i++ {
		var size int
		destinations[i], records[i], size, err = messages[i].encode(traced)
		total += size
	}
	if err != nil {
		return cannot(fmt.Sprintf("transform offset %d of topic %q, partition %d", record.Offset, record.Topic, record.Partition), err)
	}
	if t.open.count > 0 && t.open.bytes+total > maxBatchBytes {
		if err := t.commit(ctx); err != nil {
			return err
		}
	}
	if t.open.began.IsZero() {
		t.open = transaction{outputs: map[destination][]*pb.Record{}, sources: map[*partition]struct{}{}, began: time.Now()}
	}
	for i, to := range destinations {
		t.open.outputs[to] = append(t.open.outputs[to], records[i])
	}
	t.open.sources[record.source] = struct{}{}
	t.open.bytes += total
	t.open.count += len(records)
	t.member.processed(record)
	age := min(max(t.usual, minTransactionAge), maxTransactionAge)
	if t.open.count >= maxBatchRecords || time.Since(t.open.began) >= age {
		return t.commit(ctx)
	}
	return nil
}

func (t *transform) commit(ctx context.Context) error {
	open, c := t.open, t.member.client
	t.open = transaction{}
	offsets := t.member.takeOffsets(open.sources)
	if offsets == nil {
		return nil
	}
	request := &pb.TransactRequest{
		TransactionalId: t.id, TransactionTimeoutMs: millis(transactionTimeout), RequestId: ptr(newID()),
		Offsets: []*pb.TransactOffsets{offsets},
	}
	for to, records := range open.outputs {
		request.Records = append(request.Records, &pb.TransactRecords{Topic: to.Topic, Partition: to.partition(), Records: records})
	}
	limited, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	timeout, failures := c.requestTimeout, 0
	err := c.retry(limited, t.pauses.what, isRetriable, func() error {
		started, limit := time.Now(), timeout
		if c.hedging.isActive() {
			limit = min(timeout, c.hedging.shortTimeout(t.usual, failures))
		}
		err := c.attemptWithin(limited, limit, t.pauses.what, pb.TransactionService_Transact_FullMethodName, request, &pb.TransactResponse{})
		if failures++; err == nil {
			t.usual = time.Since(started)
		} else if details(err).Code == "REQUEST_TIMED_OUT" && limit == timeout {
			// Each attempt aborts the one before it, so a slow cluster needs more time to finish any.
			timeout = max(timeout, min(2*timeout, transactionTimeout))
		}
		return err
	})
	if err == nil {
		t.pauses.reset()
		return nil
	}
	t.member.mu.Lock()
	t.member.rewind()
	t.member.mu.Unlock()
	if ctx.Err() != nil || !(isRetriable(err) || isMembershipError(err) || slices.Contains(fencingErrors, details(err).Code)) {
		return err
	}
	c.warn("returning to the committed offsets", err)
	t.pauses.wait(ctx, err)
	return nil
}

// takeOffsets returns the progress since the last transaction, or nil if there is nothing to commit. If one of the
// sources has been lost, the transaction's outputs cannot be committed, and the member rewinds.
func (m *member) takeOffsets(sources map[*partition]struct{}) *pb.TransactOffsets {
	m.mu.Lock()
	defer m.mu.Unlock()
	advanced := m.ownedWhere(func(p *partition) bool { return p.offset != p.transacted })
	if len(advanced) == 0 {
		return nil
	}
	for p := range sources {
		if !m.owns(p) {
			m.rewind()
			return nil
		}
	}
	offsets := &pb.TransactOffsets{GroupId: m.config.Group, MemberId: m.id, MemberEpoch: ptr(m.epoch), Incarnation: m.incarnation}
	for _, p := range advanced {
		p.transacted = p.offset
		offsets.Positions = append(offsets.Positions, p.position(p.offset))
	}
	return offsets
}

// rewind returns to the committed offsets. The new incarnation fences transactions that are still in flight.
func (m *member) rewind() {
	m.loseAll()
	m.rewinding = true
	m.commitSoon()
}
