// Consume: the program's side of a consumer group.

package barnabas

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const leaveTimeout = 10 * time.Second

// GroupConfig configures [Client.Consume]. Group and Topics are required.
type GroupConfig struct {
	Group  string
	Topics []string
	// Start is Earliest or Latest (the default). It applies only where the group has not committed yet.
	Start Start
	// InstanceID makes the member static, so that a quick restart moves no partition.
	InstanceID string
	// CommitInterval defaults to 1 second.
	CommitInterval time.Duration
	// MaxProcessingTime is how long one record may take before the member gives up its partitions. Default 5 minutes.
	MaxProcessingTime time.Duration
	// ReadUncommitted also returns the records of open and aborted transactions.
	ReadUncommitted bool

	// OnAssigned is called before the first records of new partitions. All callbacks run on the loop's goroutine.
	OnAssigned func([]TopicPartition)
	// OnRevoked is called before partitions are committed and handed over, also when the loop ends.
	OnRevoked func([]TopicPartition)
	// OnLost is called when partitions may already belong to another member.
	OnLost func([]TopicPartition)
}

// Consume joins a group and iterates over the records of the partitions that it is assigned.
//
// A record counts as processed when the loop continues after it, so the last one before a break, a return or a panic
// is delivered again unless the program calls [Record.Commit]. When ctx ends, the loop ends without an error. In every
// case the member commits what was processed and leaves the group. An error is the last item.
func (c *Client) Consume(ctx context.Context, config GroupConfig) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		if err := c.consume(ctx, config, yield); err != nil {
			yield(nil, err)
		}
	}
}

func (c *Client) consume(ctx context.Context, config GroupConfig, yield func(*Record, error) bool) error {
	ctx, end, err := c.beginSession(ctx)
	if err != nil {
		return err
	}
	defer end()
	m, err := c.join(config, false)
	if err != nil {
		return err
	}
	defer m.leave()
	defer func() {
		for _, event := range m.finalEvents() {
			config.report(event)
		}
	}()
	for ctx.Err() == nil {
		record, event, changed, err := m.poll()
		switch {
		case err != nil:
			return err
		case record != nil:
			if !yield(record, nil) {
				return nil
			}
			m.processed(record)
		case event != nil:
			config.report(event)
			m.release(event)
		default:
			_ = await(ctx, changed)
		}
	}
	return nil
}

func (config *GroupConfig) report(event *rebalance) {
	callback := [...]func([]TopicPartition){assigned: config.OnAssigned, revoked: config.OnRevoked, lost: config.OnLost}[event.kind]
	if callback == nil {
		return
	}
	var names []TopicPartition
	for _, p := range event.partitions {
		names = append(names, p.TopicPartition)
	}
	slices.SortFunc(names, TopicPartition.compare)
	callback(names)
}

func (a TopicPartition) compare(b TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// Commit commits this record and all that the loop returned before it, and waits for the confirmation. It is for
// records of [Client.Consume], while their loop runs.
func (r *Record) Commit(ctx context.Context) error {
	if r.member == nil || r.member.transactional {
		return invalid("Commit is only for records from Consume")
	}
	r.member.processed(r)
	if err := r.member.commit(ctx, r.source); err != nil {
		return cannot(fmt.Sprintf("commit offset %d of topic %q, partition %d", r.Offset, r.Topic, r.Partition), err)
	}
	return nil
}

func (c *Client) join(config GroupConfig, transactional bool) (*member, error) {
	if config.Group == "" || len(config.Topics) == 0 {
		return nil, invalid("Group and Topics are required")
	}
	if err := nonNegative("GroupConfig", map[string]int64{
		"CommitInterval": int64(config.CommitInterval), "MaxProcessingTime": int64(config.MaxProcessingTime),
	}); err != nil {
		return nil, err
	}
	reset, ok := map[Start]pb.AutoOffsetReset{
		{}:       pb.AutoOffsetReset_AUTO_OFFSET_RESET_UNSPECIFIED,
		Earliest: pb.AutoOffsetReset_AUTO_OFFSET_RESET_EARLIEST,
		Latest:   pb.AutoOffsetReset_AUTO_OFFSET_RESET_LATEST,
	}[config.Start]
	if !ok {
		return nil, invalid("in a group, Start must be Earliest or Latest")
	}
	config.CommitInterval = cmp.Or(config.CommitInterval, time.Second)
	config.MaxProcessingTime = cmp.Or(config.MaxProcessingTime, 5*time.Minute)
	m := &member{
		client: c, config: config, reset: reset, transactional: transactional,
		pauses: backoff{client: c, what: fmt.Sprintf("consume in group %q", config.Group)},
		owned:  map[TopicPartition]*partition{},
		done:   make(chan struct{}),
	}
	m.becomeNewMember()
	var ctx context.Context
	ctx, m.abort = context.WithCancel(c.closed)
	go m.run(ctx)
	return m, nil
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
		return nil, nil, nil, m.err
	}
	if len(m.events) > 0 {
		event := m.events[0]
		m.events = m.events[1:]
		return nil, event, nil, nil
	}
	for len(m.batches) > 0 {
		b := m.batches[0]
		for len(b.records) > 0 {
			next := b.records[0]
			b.records = b.records[1:]
			// A resumed stream repeats the record that was being processed when the last one broke.
			if next.Offset >= b.source.offset {
				record := decode(b.source.Topic, b.source.Partition, next)
				record.member, record.source = m, b.source
				return record, nil, nil, nil
			}
		}
		m.batches[0], m.batches = nil, m.batches[1:]
		if b.isJump || b.end.Offset >= b.source.offset {
			b.source.offset, b.source.leaderEpoch = b.end.Offset, b.end.LeaderEpoch
		}
		if m.stream != nil && !b.isJump {
			m.stream.send(&pb.SubscribeRequest{Request: &pb.SubscribeRequest_Ack{Ack: &pb.SubscribeAck{Positions: []*pb.SubscribePosition{b.end}}}})
		}
	}
	m.busySince = time.Time{}
	return nil, nil, m.changes.changed(), nil
}

func (m *member) processed(r *Record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.Offset >= r.source.offset {
		r.source.offset, r.source.leaderEpoch = r.Offset+1, nil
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
		targets[p] = p.offset
	}
	m.commitSoon()
	for p, offset := range targets {
		for m.isDirty(p) && p.committed < offset {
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
	case <-time.After(leaveTimeout):
		m.client.logger.Warn("barnabas: timed out while leaving the group; uncommitted records will be delivered again", "group", m.config.Group)
	}
}
