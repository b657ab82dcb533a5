// The protocol side of a consumer group: one Subscribe stream at a time, resumed when it breaks.
//
// The member commits explicitly, so a revoked partition moves only after the program's callback and the commit.

package barnabas

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const commitRetryInterval = 200 * time.Millisecond

// A partition is one period of ownership. A partition that is assigned again gets a new one.
type partition struct {
	TopicPartition
	topicID     string
	next        int64  // the next offset to deliver
	leaderEpoch *int32 // of the record before next
	delivered   int64  // the offset after the last record delivered; only skipped offsets follow it until next
	offset      int64  // the first one that is not processed
	target      int64  // the offset to commit
	// seeks counts the program's seeks. Records from before the last one no longer move the offsets.
	seeks int
	// mayRewind lets the next commit go backward, after a seek.
	mayRewind bool
	// While isStale, the stream's records are obsolete. seekID is 0 until the seek that ends this has been sent.
	isStale                bool
	seekID                 uint64
	paused, pausedOnServer bool
	isFull                 bool // Too many of its records are waiting for handlers.
	firstOffset            int64
	committed              int64
	transacted             int64 // the offset that the last transaction committed
	commitErr              error
	confirmed              bool // by the current stream
	revocation             *rebalance
	releasing              bool
}

func (p *partition) isSuspended() bool { return p.paused || p.isFull }

func (p *partition) position(offset int64) *pb.SubscribePosition {
	position := &pb.SubscribePosition{Topic: p.Topic, TopicId: p.topicID, Partition: p.Partition, Offset: offset}
	if offset == p.next {
		position.LeaderEpoch = p.leaderEpoch
	}
	return position
}

func (p *partition) message() *pb.GroupPartition {
	return &pb.GroupPartition{Topic: p.Topic, TopicId: p.topicID, Partition: p.Partition}
}

type rebalanceKind int

const (
	assigned rebalanceKind = iota
	revoked
	lost
)

type rebalance struct {
	kind       rebalanceKind
	partitions []*partition
}

type pushedBatch struct {
	source  *partition
	records []*pb.ConsumedRecord
	end     *pb.SubscribePosition
	isJump  bool
}

type member struct {
	client *Client
	config GroupConfig
	reset  pb.AutoOffsetReset
	// With transactional, transactions commit the offsets, and every new stream starts at the committed ones.
	transactional bool
	pauses        backoff
	abort         context.CancelFunc
	done          chan struct{}

	mu                 sync.Mutex
	changes            notifier
	err                error
	id                 string
	epoch, incarnation int32
	hasJoined          bool
	stream             *stream[pb.SubscribeResponse]
	owned              map[TopicPartition]*partition
	events             []*rebalance
	batches            []*pushedBatch
	busySince          time.Time // since when the program has had something to do without polling
	aliveAt, commitAt  time.Time
	correlationID      uint64
	committing         map[*partition]int64
	commitWanted       bool
	leaving            bool
	rewinding          bool
	stalled            bool
	hasChanges         bool  // a seek or a pause may have to be sent
	failure            error // reported after leaving the group
	isErrReported      bool
	isClosing          bool
	current            []*Record // those of the running loop body
	// runs has the deliveries that Record.Commit may have to cover. The first one has the index firstRun.
	runs     []run
	firstRun int
}

func isMembershipError(err error) bool {
	return slices.Contains([]string{"UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH", "STALE_MEMBER_EPOCH"}, details(err).Code)
}

func (m *member) owns(p *partition) bool { return m.owned[p.TopicPartition] == p }

func (m *member) ownedWhere(keep func(*partition) bool) (found []*partition) {
	for _, p := range m.owned {
		if keep == nil || keep(p) {
			found = append(found, p)
		}
	}
	return found
}

func (m *member) isDirty(p *partition) bool {
	if m.transactional { // Only the starting position is committed outside a transaction.
		return p.committed < 0 && p.offset >= 0 && p.offset == p.firstOffset
	}
	return p.target >= 0 && p.target != p.committed
}

func (m *member) needsCommit(p *partition) bool { return m.isDirty(p) && p.commitErr == nil }

func isReleasing(p *partition) bool { return p.releasing }

func (m *member) commitSoon() {
	m.commitWanted, m.commitAt = true, time.Time{}
	if m.stream != nil {
		m.stream.wake()
	}
}

func (m *member) becomeNewMember() {
	m.id, m.epoch, m.incarnation, m.hasJoined = newID(), 0, 0, false
}

func (m *member) loseAll() {
	if gone := m.ownedWhere(func(p *partition) bool { return p.revocation == nil || m.transactional }); len(gone) > 0 {
		m.events = append(m.events, &rebalance{lost, gone})
	}
	clear(m.owned)
	m.batches = nil
	m.changes.notify()
}

func (m *member) run(ctx context.Context) {
	defer close(m.done)
	err := m.stayInGroup(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.err = cannot(m.pauses.what, err)
	}
	m.loseAll()
}

func (m *member) stayInGroup(ctx context.Context) error {
	for {
		err := m.subscribe(ctx)
		hasLeft := errors.Is(err, io.EOF)
		m.mu.Lock()
		if hasLeft || isMembershipError(err) {
			m.loseAll()
			m.becomeNewMember()
		}
		for m.stalled && !m.leaving {
			changed := m.changes.changed()
			m.mu.Unlock()
			<-changed
			m.mu.Lock()
		}
		over := m.leaving && !m.hasJoined
		m.mu.Unlock()
		switch {
		case over:
			return m.failure
		case err == nil || hasLeft:
			continue
		case isMembershipError(err):
			m.client.warn("rejoining to "+m.pauses.what, err)
		case !isRetriable(err) && ctx.Err() == nil:
			return err
		}
		if !m.pauses.wait(ctx, err) {
			return ErrClosed
		}
	}
}

func (m *member) startRequest() *pb.SubscribeRequest {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.transactional {
		m.loseAll()
	}
	m.rewinding = false
	for _, p := range m.owned {
		p.isStale, p.seekID, p.pausedOnServer = false, 0, false
	}
	m.incarnation++
	start := &pb.SubscribeStart{
		GroupId: m.config.Group, Topics: m.config.Topics, Pattern: m.config.Pattern, InstanceId: m.config.InstanceID, ClientId: m.client.clientID,
		AutoOffsetReset: m.reset, AutoCommitIntervalMs: -1, MaxPollIntervalMs: millis(m.config.MaxProcessingTime),
		IsolationLevel: isolation(m.config.ReadUncommitted), MemberId: ptr(m.id), Incarnation: ptr(m.incarnation),
		AcceptsMore: ptr(true), Filter: m.config.Filter.message(), MaxRecordBytes: ptr[int32](maxReceivedRecordBytes),
	}
	if m.hasJoined {
		start.Resume = &pb.SubscribeResume{MemberId: m.id, MemberEpoch: m.epoch, Incarnation: m.incarnation}
		for _, p := range m.owned {
			start.Resume.Owned = append(start.Resume.Owned, p.position(p.next))
		}
	}
	return &pb.SubscribeRequest{Request: &pb.SubscribeRequest_Start{Start: start}}
}

// subscribe runs one stream. It returns nil to have it renewed, and io.EOF after leaving the group.
func (m *member) subscribe(ctx context.Context) error {
	heartbeat := &pb.SubscribeRequest{Heartbeat: ptr(true)}
	s, err := openStream[pb.SubscribeResponse](ctx, &m.pauses, pb.GroupService_Subscribe_FullMethodName, m.startRequest(), heartbeat)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stream = s
	defer func() {
		s.close()
		m.stream, m.committing, m.batches = nil, nil, nil
		for _, p := range m.owned {
			p.confirmed = false
		}
	}()
	for hasLeft := false; ; {
		m.mu.Unlock()
		response, err := s.receive()
		m.mu.Lock()
		if err != nil {
			return s.unlessExpected(err, hasLeft)
		}
		if hasLeft {
			continue
		}
		if m.rewinding || (s.needsRenewal() && !m.leaving) {
			return nil
		}
		for _, one := range append([]*pb.SubscribeResponse{response}, response.GetMore().GetResponses()...) {
			if err := m.handle(one); err != nil {
				return err
			}
		}
		if hasLeft = m.tick(); hasLeft {
			s.halfClose()
		}
	}
}

// tick sends what is due. It reports whether the member leaves the group now.
func (m *member) tick() bool {
	now := time.Now()
	if m.hasChanges {
		m.sendChanges()
	}
	if m.committing == nil && !now.Before(m.commitAt) {
		m.sendCommit(now)
	}
	if !m.busySince.IsZero() && !m.stalled {
		if now.Sub(m.busySince) > m.config.MaxProcessingTime {
			m.client.logger.Warn("barnabas: leaving the group until the loop asks for the next record; raise MaxProcessingTime if records take this long",
				"group", m.config.Group, "maxProcessingTime", m.config.MaxProcessingTime)
			m.stalled = true
			m.loseAll()
		} else if !now.Before(m.aliveAt) {
			m.aliveAt = now.Add(min(5*time.Second, m.config.MaxProcessingTime/4))
			m.stream.send(&pb.SubscribeRequest{Request: &pb.SubscribeRequest_Alive{Alive: &pb.SubscribeAlive{}}})
		}
	}
	return m.stalled || (m.leaving && len(m.ownedWhere(m.needsCommit)) == 0)
}

// sendChanges sends pauses and seeks. Those of unconfirmed partitions follow when they are confirmed.
func (m *member) sendChanges() {
	m.hasChanges = false
	m.correlationID++
	pause, seek := &pb.SubscribePause{}, &pb.SubscribeSeek{CorrelationId: m.correlationID}
	for _, p := range m.ownedWhere(func(p *partition) bool { return p.confirmed && p.revocation == nil }) {
		if p.isSuspended() != p.pausedOnServer {
			if p.isSuspended() {
				pause.Paused = append(pause.Paused, p.message())
			} else {
				pause.Resumed = append(pause.Resumed, p.message())
			}
			// A new stream may have pushed records before the pause.
			p.pausedOnServer, p.isStale, p.seekID = p.isSuspended(), true, 0
		}
		if p.isStale && p.seekID == 0 {
			p.seekID, seek.Positions = seek.CorrelationId, append(seek.Positions, p.position(p.next))
		}
	}
	if len(pause.Paused)+len(pause.Resumed) > 0 {
		m.stream.send(&pb.SubscribeRequest{Request: &pb.SubscribeRequest_Pause{Pause: pause}})
	}
	if len(seek.Positions) > 0 {
		m.stream.send(&pb.SubscribeRequest{Request: &pb.SubscribeRequest_Seek{Seek: seek}})
	}
}

// sendCommit releases the revoked partitions that are committed, and commits the rest.
func (m *member) sendCommit(now time.Time) {
	released, commit := &pb.SubscribeReleased{}, &pb.SubscribeCommit{}
	offsets, unfinished := map[*partition]int64{}, false
	for name, p := range m.owned {
		switch {
		case m.needsCommit(p) && p.confirmed:
			offsets[p], unfinished = p.target, true
			commit.Positions = append(commit.Positions, p.position(p.target))
		case p.releasing && p.confirmed:
			released.Partitions = append(released.Partitions, p.message())
			delete(m.owned, name)
		case m.needsCommit(p) || p.releasing:
			unfinished = true
		}
	}
	if len(released.Partitions) > 0 {
		m.stream.send(&pb.SubscribeRequest{Request: &pb.SubscribeRequest_Released{Released: released}})
	}
	if len(offsets) > 0 {
		m.correlationID++
		m.committing, commit.CorrelationId = offsets, m.correlationID
		m.stream.send(&pb.SubscribeRequest{Request: &pb.SubscribeRequest_Commit{Commit: commit}})
	}
	m.commitAt = now.Add(m.config.CommitInterval)
	if m.commitWanted = m.commitWanted && unfinished; m.commitWanted {
		m.commitAt = now.Add(commitRetryInterval)
	}
}

func (m *member) handle(response *pb.SubscribeResponse) (err error) {
	if m.failure != nil {
		return nil
	}
	switch r := response.GetResponse().(type) {
	case *pb.SubscribeResponse_Records:
		if p := m.owned[TopicPartition{r.Records.Topic, r.Records.Partition}]; p != nil && p.revocation == nil && !p.isSuspended() && !p.isStale {
			m.batches = append(m.batches, &pushedBatch{source: p, records: r.Records.Records, end: r.Records.Position})
		}
	case *pb.SubscribeResponse_Joined:
		m.id, m.epoch, m.incarnation, m.hasJoined = r.Joined.MemberId, r.Joined.MemberEpoch, r.Joined.Incarnation, true
		m.pauses.reset()
		if m.config.Filter.isSet() && !r.Joined.GetFiltered() {
			m.failure, m.leaving = errUnfiltered, true
		}
	case *pb.SubscribeResponse_Assigned:
		m.onAssigned(r.Assigned)
	case *pb.SubscribeResponse_Revoked:
		m.onRevoked(r.Revoked)
	case *pb.SubscribeResponse_Lost:
		m.client.warn("rejoining to "+m.pauses.what, fromProto(r.Lost.Error))
		m.loseAll()
	case *pb.SubscribeResponse_Committed:
		err = m.onCommitted(r.Committed)
	case *pb.SubscribeResponse_Sought:
		m.onSought(r.Sought)
	case *pb.SubscribeResponse_PartitionError:
		err = m.onPartitionError(r.PartitionError)
	default:
		return nil
	}
	if m.busySince.IsZero() && len(m.batches)+len(m.events) > 0 {
		m.busySince = time.Now()
	}
	m.changes.notify()
	return err
}

func (m *member) onAssigned(message *pb.SubscribeAssigned) {
	m.epoch = message.MemberEpoch
	var added []*partition
	for _, at := range message.Positions {
		name := TopicPartition{at.Topic, at.Partition}
		p := m.owned[name]
		if p == nil || p.confirmed || p.topicID != at.TopicId {
			p = &partition{
				TopicPartition: name, topicID: at.TopicId, next: at.Offset, offset: at.Offset, target: at.Offset, leaderEpoch: at.LeaderEpoch,
				firstOffset: at.Offset, transacted: at.Offset, committed: -1,
			}
			m.owned[name], added = p, append(added, p)
		} else if p.revocation != nil { // If the revocation still applies, this stream repeats it.
			p.revocation, p.releasing, added = nil, false, append(added, p)
		}
		p.confirmed, m.hasChanges = true, true
	}
	if len(added) > 0 {
		m.events = append(m.events, &rebalance{assigned, added})
		// Without a committed starting position, the next owner in a group that starts at Latest would skip records.
		m.commitSoon()
	}
}

func (m *member) onRevoked(message *pb.SubscribeRevoked) {
	event := &rebalance{kind: revoked}
	for _, name := range message.Partitions {
		if p := m.owned[TopicPartition{name.Topic, name.Partition}]; p != nil {
			if p.confirmed = true; p.revocation == nil {
				p.revocation, event.partitions = event, append(event.partitions, p)
			}
		}
	}
	m.batches = slices.DeleteFunc(m.batches, func(b *pushedBatch) bool { return b.source.revocation != nil })
	if len(event.partitions) > 0 {
		m.events = append(m.events, event)
	}
}

func (m *member) onCommitted(message *pb.SubscribeCommitted) error {
	asked, failed := m.committing, false
	m.committing = nil
	problems := map[TopicPartition]error{}
	for _, result := range message.Results {
		problems[TopicPartition{result.Partition.GetTopic(), result.Partition.GetPartition()}] = fromProto(result.Error)
	}
	for p, offset := range asked {
		err := fromProto(message.Error)
		if err == nil {
			err = problems[p.TopicPartition]
		}
		if err == nil {
			p.committed = offset
			continue
		}
		failed = true
		topicIsGone := details(err).Code == "UNKNOWN_TOPIC_ID" || errors.Is(err, ErrNotFound)
		if isMembershipError(err) || (topicIsGone && p.revocation != nil) {
			p.commitErr = err
		} else if !isRetriable(err) {
			return err
		}
		m.client.warn(fmt.Sprintf("cannot commit offsets of group %q", m.config.Group), err)
	}
	// A commit that was asked for while this one was in flight has reset commitAt, and is still wanted.
	if !failed && m.commitWanted && !m.commitAt.IsZero() {
		if m.commitWanted = m.leaving || len(m.ownedWhere(isReleasing)) > 0; m.commitWanted {
			m.commitAt = time.Time{}
		}
	}
	return nil
}

func (m *member) onSought(message *pb.SubscribeSought) {
	if message.CorrelationId != 0 {
		for _, p := range m.ownedWhere(func(p *partition) bool { return p.seekID == message.CorrelationId }) {
			p.isStale, p.seekID = false, 0
		}
		return
	}
	for _, at := range message.Positions {
		if p := m.owned[TopicPartition{at.Topic, at.Partition}]; p != nil && !p.isStale {
			m.client.logger.Warn("barnabas: the group's next records no longer exist; continuing at another offset",
				"topic", at.Topic, "partition", at.Partition, "offset", at.Offset)
			m.batches = append(m.batches, &pushedBatch{source: p, end: at, isJump: true})
		}
	}
}

func (m *member) onPartitionError(message *pb.SubscribePartitionError) error {
	err := fromProto(message.Error)
	if errors.Is(err, ErrAuthorization) || (message.Partition != nil && !isRetriable(err)) {
		return err
	}
	what := m.pauses.what
	if topic := message.GetTopic() + message.Partition.GetTopic(); topic != "" {
		what += fmt.Sprintf(" from topic %q", topic)
	}
	m.client.warn("waiting to "+what, err)
	return nil
}
