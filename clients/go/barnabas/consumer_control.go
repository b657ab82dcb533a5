// The methods of a Consumer that act on its running loop: commits, pauses and seeks.

package barnabas

import (
	"context"
	"fmt"
	"slices"

	pb "barnabas.example/client/barnabas/v1"
)

var errNoLoop = invalid("the consumer is not in a loop; call this while Records, Batches or Run runs")

// Commit commits the processed records and those of the running loop body, and waits for the confirmation.
// It fails if some of them are from a partition that has been lost.
func (c *Consumer) Commit(ctx context.Context) error {
	m := c.member.Load()
	if m == nil {
		return errNoLoop
	}
	if err := m.commit(ctx, m.markAll()...); err != nil {
		return cannot(fmt.Sprintf("commit offsets of group %q", c.config.Group), err)
	}
	return nil
}

// Assignment returns the partitions that the member owns now.
func (c *Consumer) Assignment() (names []TopicPartition) {
	// The only possible error means that there is no loop, and so no partition.
	_ = c.change(nil, func(_ *member, p *partition) { names = append(names, p.TopicPartition) })
	slices.SortFunc(names, TopicPartition.compare)
	return names
}

// Pause stops the records of these partitions, or of all assigned ones, until Resume or their revocation.
func (c *Consumer) Pause(partitions ...TopicPartition) error { return c.setPaused(partitions, true) }

// Resume continues these partitions, or all assigned ones.
func (c *Consumer) Resume(partitions ...TopicPartition) error { return c.setPaused(partitions, false) }

func (c *Consumer) setPaused(names []TopicPartition, paused bool) error {
	return c.change(names, func(m *member, p *partition) {
		if p.paused != paused {
			p.paused = paused
			m.refetch(p)
		}
	})
}

// Seek continues an assigned partition at Earliest, Latest, [AtOffset] or [AtTime].
func (c *Consumer) Seek(ctx context.Context, name TopicPartition, to Start) error {
	offset, err := c.lookUp(ctx, name, to)
	if err != nil {
		return err
	}
	return c.change([]TopicPartition{name}, func(m *member, p *partition) {
		m.move(p, offset)
		if p.mayRewind = true; !c.config.DisableAutoCommit {
			p.advance(offset, true)
		}
	})
}

// change applies f to the named partitions, or to all, unless one of them is not assigned.
func (c *Consumer) change(names []TopicPartition, f func(*member, *partition)) error {
	m := c.member.Load()
	if m == nil {
		return errNoLoop
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range names {
		if m.owned[name] == nil {
			return final("STALE_MEMBER_EPOCH", "partition %d of topic %q is not assigned to this member", name.Partition, name.Topic)
		}
	}
	for name, p := range m.owned {
		if len(names) == 0 || slices.Contains(names, name) {
			f(m, p)
		}
	}
	return nil
}

// lookUp returns the end of the log for a time after its last record.
func (c *Consumer) lookUp(ctx context.Context, name TopicPartition, to Start) (int64, error) {
	entry := &pb.ListOffsetsEntry{Topic: name.Topic, Partition: name.Partition}
	switch position := to.position.GetPosition().(type) {
	case *pb.StartPosition_Offset:
		if position.Offset < 0 {
			return 0, invalid("an offset must not be negative, but is %d", position.Offset)
		}
		return position.Offset, nil
	case *pb.StartPosition_Earliest:
		entry.Spec = &pb.ListOffsetsEntry_Earliest{Earliest: true}
	case *pb.StartPosition_Latest:
		entry.Spec = &pb.ListOffsetsEntry_Latest{Latest: true}
	case *pb.StartPosition_TimestampMs:
		entry.Spec = &pb.ListOffsetsEntry_TimestampMs{TimestampMs: position.TimestampMs}
	default:
		return 0, invalid("Seek needs Earliest, Latest, AtOffset or AtTime")
	}
	request := &pb.ListOffsetsRequest{Entries: []*pb.ListOffsetsEntry{entry}, IsolationLevel: isolation(c.config.ReadUncommitted)}
	what, offset := fmt.Sprintf("look up an offset of topic %q, partition %d", name.Topic, name.Partition), int64(-1)
	err := c.client.request(ctx, what, func(ctx context.Context) error {
		response := &pb.ListOffsetsResponse{}
		if err := c.client.attempt(ctx, what, pb.LogService_ListOffsets_FullMethodName, request, response); err != nil {
			return err
		}
		offset = response.Results[0].Offset
		return fromProto(response.Results[0].Error)
	})
	if err == nil && offset < 0 && to != Latest {
		return c.lookUp(ctx, name, Latest)
	}
	return offset, err
}
