// What a group's member has delivered to the program, what the program has processed, and what is to be committed.

package barnabas

import (
	"context"
	"slices"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

// maxRuns bounds the memory of a program that never commits. Forgetting a run can only make a commit cover less.
const maxRuns = 100_000

// A run is a sequence of deliveries from one partition, with none from another in between.
type run struct {
	source *partition
	seeks  int
	end    int64
}

// poll returns a record, an event, or else a channel that is closed when there may be one.
func (m *member) poll() (*Record, *rebalance, <-chan struct{}, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stalled {
		m.stalled = false
		m.changes.notify()
	}
	m.busySince = time.Now()
	if m.err != nil {
		return nil, nil, nil, m.reportError()
	}
	if len(m.events) > 0 {
		event := m.events[0]
		m.events = m.events[1:]
		return nil, event, nil, nil
	}
	if record := m.next(); record != nil {
		return record, nil, nil, nil
	}
	m.busySince = time.Time{}
	return nil, nil, m.changes.changed(), nil
}

// fill adds the available records to an open batch. It reports whether the batch
// must be delivered now: a rebalance waits for it, so that its records are processed and committed before they move.
func (m *member) fill(batch []*Record, maxRecords int) (_ []*Record, isDue bool, changed <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err != nil || len(m.events) > 0 {
		return batch, true, nil
	}
	for len(batch) < maxRecords && batch[len(batch)-1].oversized == nil {
		record := m.next()
		if record == nil {
			m.busySince = time.Time{}
			return batch, false, m.changes.changed()
		}
		batch = append(batch, record)
	}
	return batch, true, nil
}

// closeBatch drops the records of lost and repositioned partitions, and starts the processing time.
func (m *member) closeBatch(batch []*Record) []*Record {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.busySince = time.Now()
	return slices.DeleteFunc(batch, func(r *Record) bool { return !m.owns(r.source) || r.seeks != r.source.seeks })
}

func (m *member) next() *Record {
	for len(m.batches) > 0 {
		b := m.batches[0]
		p := b.source
		for len(b.records) > 0 {
			next := b.records[0]
			b.records = b.records[1:]
			// A resumed stream repeats the records that were delivered while it was being opened.
			if next.Offset >= p.next {
				return m.deliver(p, decode(p.Topic, p.Partition, next))
			}
		}
		m.batches[0], m.batches = nil, m.batches[1:]
		m.finishBatch(b)
	}
	return nil
}

func (m *member) finishBatch(b *pushedBatch) {
	p := b.source
	if b.isJump || b.end.Offset >= p.next {
		// Skipped offsets need no processing, so they are committed once the records before them are.
		if p.target == p.next {
			p.target = b.end.Offset
		}
		if p.offset == p.next {
			p.offset = b.end.Offset
		}
		p.next, p.leaderEpoch = b.end.Offset, b.end.LeaderEpoch
	}
	if m.stream != nil && !b.isJump {
		m.stream.send(&pb.SubscribeRequest{Request: &pb.SubscribeRequest_Ack{Ack: &pb.SubscribeAck{Positions: []*pb.SubscribePosition{b.end}}}})
	}
}

// skipFiltered advances past the skipped offsets that directly follow the records taken, without waiting for a poll.
func (m *member) skipFiltered() {
	if m.isClosing {
		return
	}
	blocked := map[*partition]bool{}
	m.batches = slices.DeleteFunc(m.batches, func(b *pushedBatch) bool {
		if len(b.records) > 0 || b.isJump || blocked[b.source] {
			blocked[b.source] = true
			return false
		}
		m.finishBatch(b)
		return true
	})
}

// reportError returns the error that has ended the member, for the program.
func (m *member) reportError() error {
	m.isErrReported = m.err != nil
	return m.err
}

// inBody runs the body of a loop. Only during that time can a commit cover its records before they are processed.
func (m *member) inBody(records []*Record, body func([]*Record) bool) bool {
	m.setCurrent(records)
	defer m.setCurrent(nil)
	return body(records)
}

func (m *member) setCurrent(records []*Record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current = records
}

func (m *member) deliver(p *partition, r *Record) *Record {
	p.next, p.delivered, p.leaderEpoch = r.Offset+1, r.Offset+1, nil
	if n := len(m.runs); n == 0 || m.runs[n-1].source != p || m.runs[n-1].seeks != p.seeks {
		if n >= maxRuns {
			m.forgetRuns(n / 2)
		}
		m.runs = append(m.runs, run{source: p, seeks: p.seeks})
	}
	m.runs[len(m.runs)-1].end = p.next
	r.member, r.source, r.seeks, r.run = m, p, p.seeks, m.firstRun+len(m.runs)-1
	return r
}

func (m *member) forgetRuns(count int) {
	m.runs, m.firstRun = slices.Delete(m.runs, 0, count), m.firstRun+count
}

// advance marks the records before end as processed, and with commit, as to be committed.
func (p *partition) advance(end int64, commit bool) {
	if end == p.delivered {
		end = max(end, p.next)
	}
	p.offset = max(p.offset, end)
	if commit && (end > p.target || p.mayRewind) {
		p.target, p.mayRewind = end, false
	}
}

// processed is called when the loop continues after these records.
func (m *member) processed(records ...*Record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range records {
		if r.seeks == r.source.seeks {
			r.source.advance(r.Offset+1, !m.config.DisableAutoCommit)
		}
	}
	if !m.config.DisableAutoCommit {
		m.forgetRuns(len(m.runs))
	}
}

// hasHandedOver reports a completed revocation. OnRevoked was the program's chance to commit that partition.
func (m *member) hasHandedOver(p *partition) bool { return p.releasing && !m.owns(p) }

// markThrough selects the record and all that were delivered before it for a commit, and returns their partitions.
func (m *member) markThrough(r *Record) (partitions []*partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.skipFiltered()
	count := max(0, r.run-m.firstRun)
	for _, one := range append(slices.Clone(m.runs[:count]), run{r.source, r.seeks, r.Offset + 1}) {
		if one.seeks == one.source.seeks && (one.source == r.source || !m.hasHandedOver(one.source)) {
			one.source.advance(one.end, true)
			partitions = append(partitions, one.source)
		}
	}
	m.forgetRuns(count)
	return partitions
}

// markPartition selects the record and the earlier ones of its partition for a commit.
func (m *member) markPartition(r *Record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.skipFiltered()
	if r.seeks == r.source.seeks {
		r.source.advance(r.Offset+1, true)
	}
}

// markAll selects the processed records and those of the running loop body for a commit. It returns the partitions,
// including those lost meanwhile.
func (m *member) markAll() (partitions []*partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.skipFiltered()
	for _, r := range m.current {
		if r.seeks == r.source.seeks {
			r.source.advance(r.Offset+1, false)
		}
	}
	partitions = m.ownedWhere(nil)
	for _, one := range m.runs {
		if !m.hasHandedOver(one.source) {
			partitions = append(partitions, one.source)
		}
	}
	for _, p := range partitions {
		p.advance(p.offset, true)
	}
	// Record.Commit still needs the runs of a batch that is being collected.
	covered := slices.IndexFunc(m.runs, func(one run) bool {
		return m.owns(one.source) && one.seeks == one.source.seeks && one.end > one.source.target
	})
	if covered < 0 {
		covered = len(m.runs)
	}
	m.forgetRuns(covered)
	return partitions
}

// move continues the partition at another offset.
func (m *member) move(p *partition, offset int64) {
	p.seeks++
	p.next, p.offset, p.delivered, p.leaderEpoch = offset, offset, -1, nil
	m.refetch(p)
}

// refetch drops the partition's buffered records. The seek to its position returns their credit.
func (m *member) refetch(p *partition) {
	p.isStale, p.seekID, m.hasChanges = true, 0, true
	m.batches = slices.DeleteFunc(m.batches, func(b *pushedBatch) bool { return b.source == p })
	if m.stream != nil {
		m.stream.wake()
	}
}

// release says that the program is done with the partitions of a revocation.
func (m *member) release(event *rebalance) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range event.partitions {
		p.releasing = p.releasing || p.revocation == event
	}
	m.commitSoon()
}

// commit waits until the current offsets of all owned partitions, and of the given ones, are committed.
func (m *member) commit(ctx context.Context, also ...*partition) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	targets := map[*partition]int64{}
	for _, p := range append(m.ownedWhere(nil), also...) {
		targets[p] = p.target
	}
	m.commitSoon()
	for p, offset := range targets {
		for m.isDirty(p) && p.committed != offset && (p.committed < offset || p.committed > p.target) {
			if p.commitErr != nil {
				return p.commitErr
			}
			if !m.owns(p) {
				return final("STALE_MEMBER_EPOCH", "partition %d of topic %q no longer belongs to this member", p.Partition, p.Topic)
			}
			changed := m.changes.changed()
			m.mu.Unlock()
			err := await(ctx, changed)
			m.mu.Lock()
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// finalEvents returns the events that tell the program that it owns nothing any more.
func (m *member) finalEvents() []*rebalance {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.skipFiltered()
	m.isClosing = true
	for _, p := range m.owned { // A commit in a callback must not cover unfinished records.
		if p.next != p.offset {
			p.next, p.leaderEpoch = p.offset, nil
		}
	}
	events := m.events
	m.events = nil
	if kept := m.ownedWhere(func(p *partition) bool { return p.revocation == nil }); len(kept) > 0 {
		events = append(events, &rebalance{revoked, kept})
	}
	return events
}

// leave commits what was processed and leaves the group.
func (m *member) leave() {
	m.mu.Lock()
	m.leaving = true
	m.commitSoon()
	m.changes.notify()
	m.mu.Unlock()
	defer m.abort()
	select {
	case <-m.done:
		if m.err != nil && !m.isErrReported {
			m.client.logger.Warn("barnabas: failed to leave the group cleanly", "error", m.err)
		}
	case <-time.After(leaveTimeout):
		m.client.logger.Warn("barnabas: timed out while leaving the group; uncommitted records will be delivered again", "group", m.config.Group)
	}
}
