// Consume: the program's side of a consumer group.

package barnabas

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const leaveTimeout = 10 * time.Second

// GroupConfig configures [Client.Consume]. Group is required, and so is Topics or Pattern.
type GroupConfig struct {
	Group  string
	Topics []string
	// Pattern adds all present and future topics whose whole name matches this RE2 expression.
	Pattern string
	// Start is Earliest or Latest (the default). It applies only where the group has not committed yet.
	Start Start
	// InstanceID makes the member static, so that a quick restart moves no partition.
	InstanceID string
	// DisableAutoCommit leaves it to [Record.Commit] and [Consumer.Commit] to commit processed records.
	DisableAutoCommit bool
	// Filter makes the server send only matching records. Commits advance past the others, so all members need the same.
	Filter Filter
	// CommitInterval defaults to 1 second.
	CommitInterval time.Duration
	// MaxProcessingTime is how long one record or batch may take before the member gives up its partitions. Default 5 minutes.
	MaxProcessingTime time.Duration
	// ReadUncommitted also returns the records of open and aborted transactions.
	ReadUncommitted bool

	// OnAssigned is called before the first records of new partitions. All callbacks run on the loop's goroutine.
	OnAssigned func([]TopicPartition)
	// OnRevoked is called before partitions are committed and handed over, also when the loop ends.
	OnRevoked func([]TopicPartition)
	// OnLost is called when partitions may already belong to another member.
	OnLost func([]TopicPartition)
	// OnOversized is called instead of logging an error when a record above 60 MiB is skipped. If it returns an error,
	// the loop ends with it before that record.
	OnOversized func(RecordMetadata) error
}

// Consume joins a group and iterates over the records of the partitions that it is assigned.
//
// A record counts as processed when the loop continues after it, so the last one before a break, a return or a panic
// is delivered again unless the program calls [Record.Commit]. When ctx ends, the loop ends without an error. In every
// case the member commits what was processed and leaves the group. An error is the last item.
func (c *Client) Consume(ctx context.Context, config GroupConfig) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) { c.NewConsumer(config).Records(ctx)(yield) }
}

// BatchConfig bounds the batches of [Consumer.Batches]. Zero values select the defaults.
type BatchConfig struct {
	// MaxRecords defaults to 500.
	MaxRecords int
	// MaxWait is how long to wait for more records after a batch's first one. Default 1 second.
	MaxWait time.Duration
}

// Consumer is a member of a group while one of its loops runs. Its other methods work only during that time, from the
// loop, a callback or another goroutine.
type Consumer struct {
	client    *Client
	config    GroupConfig
	isRunning atomic.Bool
	member    atomic.Pointer[member]
}

// NewConsumer is for programs that need concurrent handlers, batches, pauses or seeks. Others can use [Client.Consume].
func (c *Client) NewConsumer(config GroupConfig) *Consumer {
	return &Consumer{client: c, config: config}
}

// Records joins the group and iterates over records, like [Client.Consume].
func (c *Consumer) Records(ctx context.Context) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		if err := c.run(ctx, BatchConfig{MaxRecords: 1}, false, func(batch []*Record) bool { return yield(batch[0], nil) }); err != nil {
			yield(nil, err)
		}
	}
}

// Batches joins the group and iterates over batches of records from any of its partitions. A batch is committed when
// the loop continues after it. After a break, a return or a panic, the whole batch is delivered again.
func (c *Consumer) Batches(ctx context.Context, config BatchConfig) iter.Seq2[[]*Record, error] {
	return func(yield func([]*Record, error) bool) {
		err := nonNegative("BatchConfig", map[string]int64{"MaxRecords": int64(config.MaxRecords), "MaxWait": int64(config.MaxWait)})
		if err == nil {
			limits := BatchConfig{cmp.Or(config.MaxRecords, 500), cmp.Or(config.MaxWait, time.Second)}
			err = c.run(ctx, limits, true, func(batch []*Record) bool { return yield(slices.Clone(batch), nil) })
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

func (c *Consumer) run(ctx context.Context, limits BatchConfig, commitsEach bool, body func([]*Record) bool) error {
	return c.asMember(ctx, 0, func(ctx context.Context, m *member) error { return c.loop(ctx, m, limits, commitsEach, body) })
}

// asMember runs f between joining and leaving the group. The context of f ends when it should stop.
func (c *Consumer) asMember(ctx context.Context, grace time.Duration, f func(context.Context, *member) error) error {
	if !c.isRunning.CompareAndSwap(false, true) {
		return invalid("the consumer is already in a loop; create one for each goroutine")
	}
	defer c.isRunning.Store(false)
	ctx, end, err := c.client.beginSession(ctx, grace)
	if err != nil {
		return err
	}
	defer end()
	m, err := c.client.join(c.config, false)
	if err != nil {
		return err
	}
	c.member.Store(m)
	defer c.member.Store(nil)
	defer m.leave()
	defer func() {
		for _, event := range m.finalEvents() {
			c.config.report(event)
		}
	}()
	return f(ctx, m)
}

func (c *Consumer) loop(ctx context.Context, m *member, limits BatchConfig, commitsEach bool, body func([]*Record) bool) error {
	for ctx.Err() == nil {
		record, event, changed, err := m.poll()
		switch {
		case err != nil:
			return err
		case record != nil:
			batch, oversized := m.collect(ctx, record, limits)
			if len(batch) > 0 && !inProcessSpan(ctx, c.config.Group, func() bool { return m.inBody(batch, body) }, batch...) {
				return nil
			}
			m.processed(batch...)
			if oversized != nil {
				if err := c.client.skipOversized(oversized, c.config.OnOversized); err != nil {
					return err
				}
				m.processed(oversized)
			}
			if commitsEach && !c.config.DisableAutoCommit {
				m.mu.Lock()
				m.commitSoon()
				m.mu.Unlock()
			}
		case event != nil:
			c.config.report(event)
			m.release(event)
		default:
			_ = await(ctx, changed)
		}
	}
	return nil
}

// collect completes a batch, which ends before an oversized record. It returns nothing if ctx ends first.
func (m *member) collect(ctx context.Context, first *Record, limits BatchConfig) (batch []*Record, oversized *Record) {
	batch = []*Record{first}
	if limits.MaxRecords > 1 {
		limited, cancel := context.WithTimeout(ctx, limits.MaxWait)
		defer cancel()
		for isDue := false; !isDue; {
			var changed <-chan struct{}
			batch, isDue, changed = m.fill(batch, limits.MaxRecords)
			isDue = isDue || await(limited, changed) != nil || limited.Err() != nil
		}
		if batch = m.closeBatch(batch); ctx.Err() != nil {
			return nil, nil
		}
	}
	if n := len(batch); n > 0 && batch[n-1].oversized != nil {
		return batch[:n-1], batch[n-1]
	}
	return batch, nil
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

// Commit commits this record and all that the loop returned before it, from any partition, and waits for the
// confirmation. It is for records of a group, while their loop runs.
func (r *Record) Commit(ctx context.Context) error {
	if r.member == nil || r.member.transactional {
		return invalid("Commit is only for records from Consume")
	}
	if r.isConcurrent {
		return invalid("Record.Commit is not available in Run, where earlier records may be unfinished; use Consumer.Commit")
	}
	return r.awaitCommit(ctx, r.member.markThrough(r)...)
}

// CommitPartition commits this record and the earlier ones of its partition only, and waits for the confirmation.
func (r *Record) CommitPartition(ctx context.Context) error {
	if r.member == nil || r.member.transactional {
		return invalid("CommitPartition is only for records from Consume")
	}
	r.member.markPartition(r)
	return r.awaitCommit(ctx, r.source)
}

func (r *Record) awaitCommit(ctx context.Context, partitions ...*partition) error {
	if err := r.member.commit(ctx, partitions...); err != nil {
		return cannot(fmt.Sprintf("commit offset %d of topic %q, partition %d", r.Offset, r.Topic, r.Partition), err)
	}
	return nil
}

func (c *Client) join(config GroupConfig, transactional bool) (*member, error) {
	if config.Group == "" || (len(config.Topics) == 0 && config.Pattern == "") {
		return nil, invalid("Group and Topics (or a consumer's Pattern) are required")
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
