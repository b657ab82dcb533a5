// Receives the replies of one queue. Its correlation ids have a common prefix, by which the server filters the topic.

package barnabas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	clockRefreshInterval = 10 * time.Minute
	replyIdleTime        = 30 * time.Second
	workersPresentTime   = time.Second
	workersAbsentTime    = 100 * time.Millisecond
)

type pendingCall struct {
	reply chan *Record
	fail  context.CancelCauseFunc
}

// A readerFailure is the cause with which a reader cancels the waiting calls.
type readerFailure struct{ error }

// A replyReader is not a session, so that handlers can finish their requests while the client stops. It ends when it is
// idle, or with the connections.
type replyReader struct {
	client       *Client
	queue, topic string
	prefix       string
	producer     *Producer
	ctx          context.Context
	stop         context.CancelFunc
	positioned   chan struct{} // closed once no later reply can be missed
	clockOffset  atomic.Int64  // the cluster's clock, by which requests expire, minus the local one

	mu       sync.Mutex
	waiting  map[string]*pendingCall // nil once the reader has ended
	count    int64
	usedAt   time.Time
	obstacle error
	workers  map[string]*workerCheck // by group
}

// A workerCheck is one call, which the requests that arrive close together share.
type workerCheck struct {
	done       chan struct{}
	err        error
	validUntil time.Time
}

// expect registers a call, and returns its correlation id.
func (c *Client) expect(queue string, call *pendingCall) (*replyReader, string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.producers == nil {
		return nil, "", ErrClosed
	}
	if r := c.replies[queue]; r != nil {
		if id := r.add(call); id != "" {
			return r, id, nil
		}
	}
	producer := c.newProducer(ProducerConfig{})
	r := &replyReader{
		client: c, queue: queue, topic: queue + ".replies", prefix: newID() + ".", producer: producer,
		positioned: make(chan struct{}), waiting: map[string]*pendingCall{}, workers: map[string]*workerCheck{},
	}
	r.ctx, r.stop = context.WithCancel(c.closed)
	producer.forgetsFailures, producer.isUnflushed = true, true
	c.replies[queue] = r
	id := r.add(call)
	go r.run()
	return r, id, nil
}

// add returns an empty id if the reader has ended.
func (r *replyReader) add(call *pendingCall) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting == nil {
		return ""
	}
	r.count++
	id := r.prefix + strconv.FormatInt(r.count, 36)
	r.waiting[id] = call
	return id
}

func (r *replyReader) forget(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.waiting, id)
	r.usedAt = time.Now()
}

func (r *replyReader) lastObstacle() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.obstacle
}

func (r *replyReader) stopIfIdle(idleTime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 && time.Since(r.usedAt) >= idleTime {
		r.waiting = nil
		r.stop()
	}
}

func (r *replyReader) run() {
	c := r.client
	go func() {
		for ticks := time.Tick(replyIdleTime / 10); r.ctx.Err() == nil; {
			select {
			case <-ticks:
				r.stopIfIdle(replyIdleTime)
			case <-r.ctx.Done():
			}
		}
	}()
	err := r.follow()
	r.mu.Lock()
	for _, call := range r.waiting {
		call.fail(readerFailure{err})
	}
	r.waiting = nil
	r.mu.Unlock()
	r.stop()
	r.producer.abort()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.replies[r.queue] == r {
		delete(c.replies, r.queue)
	}
}

func (r *replyReader) follow() error {
	// The start applies to partitions that are added later, and to a recreated topic.
	source := &reader{
		client: r.client, config: ReadConfig{Topic: r.topic, ReadUncommitted: true}, start: Earliest, positions: map[int32]int64{},
		pauses:       backoff{client: r.client, what: fmt.Sprintf("read replies from topic %q", r.topic)},
		headerPrefix: &pb.Header{Key: correlationIDHeader, Value: []byte(r.prefix)}, isUntraced: true,
	}
	for r.ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(r.ctx, clockRefreshInterval)
		err := r.prepare(ctx, source)
		if err == nil {
			err = source.read(ctx, r.receive)
		}
		isOver := ctx.Err() != nil
		cancel()
		if isOver {
			continue
		}
		if code := details(err).Code; code == "INCONSISTENT_TOPIC_ID" || code == "OFFSET_OUT_OF_RANGE" {
			source.reported, source.positions = nil, map[int32]int64{}
		} else if !isRetriable(err) {
			return fmt.Errorf("cannot %s: %w", source.pauses.what, err)
		}
		r.mu.Lock()
		r.obstacle = err
		r.mu.Unlock()
		r.stopIfIdle(0)
		source.pauses.wait(r.ctx, err)
	}
	return ErrClosed
}

func (r *replyReader) prepare(ctx context.Context, source *reader) error {
	metadata, err := r.client.ensureTopic(ctx, source.pauses.what, r.topic)
	if err != nil {
		return err
	}
	if metadata.TimeMs != nil {
		r.clockOffset.Store(int64(time.Until(time.UnixMilli(*metadata.TimeMs))))
	}
	if isClosed(r.positioned) {
		return nil
	}
	request, response := &pb.ListOffsetsRequest{}, &pb.ListOffsetsResponse{}
	for _, partition := range metadata.Topics[0].Partitions {
		if partition.Leader >= 0 {
			request.Entries = append(request.Entries, &pb.ListOffsetsEntry{Topic: r.topic, Partition: partition.Partition, Spec: &pb.ListOffsetsEntry_Latest{Latest: true}})
		}
	}
	err = r.client.attempt(ctx, source.pauses.what, pb.LogService_ListOffsets_FullMethodName, request, response)
	ends := map[int32]int64{}
	for _, result := range response.Results {
		ends[result.Partition], err = result.Offset, cmp.Or(err, fromProto(result.Error))
	}
	if err == nil {
		source.reported, source.positions = &pb.ConsumePositions{TopicId: metadata.Topics[0].TopicId}, ends
		close(r.positioned)
	}
	return err
}

func (r *replyReader) receive(record *Record, _ error) bool {
	id := string(record.Header(correlationIDHeader))
	r.mu.Lock()
	defer r.mu.Unlock()
	if call := r.waiting[id]; call != nil {
		delete(r.waiting, id)
		call.reply <- record
	}
	return true
}

func (r *replyReader) requireWorker(ctx context.Context, group string) error {
	var obstacle error
	for began := time.Now(); ; began = time.Now() {
		r.mu.Lock()
		check := r.workers[group]
		if check == nil || (isClosed(check.done) && !began.Before(check.validUntil)) {
			check = &workerCheck{done: make(chan struct{})}
			r.workers[group] = check
			go r.checkWorkers(check, group)
		}
		r.mu.Unlock()
		if _ = await(ctx, check.done); ctx.Err() != nil {
			return interrupted(ctx, cmp.Or(obstacle, errUnsent))
		}
		if obstacle = check.err; !isRetriable(obstacle) {
			return obstacle
		}
	}
}

func (r *replyReader) checkWorkers(check *workerCheck, group string) {
	defer close(check.done)
	request, response := &pb.DescribeShareGroupsRequest{GroupIds: []string{group}}, &pb.DescribeShareGroupsResponse{}
	err := r.client.attempt(r.ctx, "check for workers", pb.ShareService_DescribeShareGroups_FullMethodName, request, response)
	if err == nil {
		err = fromProto(response.Groups[0].Error)
	}
	isWorker := func(member *pb.ShareGroupMember) bool { return slices.Contains(member.Topics, r.queue) }
	switch {
	case err == nil && slices.ContainsFunc(response.Groups[0].Members, isWorker):
		check.validUntil = time.Now().Add(workersPresentTime)
	case isRetriable(err) && details(err).Code != "GROUP_ID_NOT_FOUND":
		check.err = err
		time.Sleep(workersAbsentTime)
	case err == nil || errors.Is(err, ErrNotFound):
		check.err = &RequestFailedError{FailureCode: "NO_WORKER", FailureMessage: fmt.Sprintf("no worker of group %q is connected", group)}
		check.validUntil = time.Now().Add(workersAbsentTime)
	default:
		check.err, check.validUntil = err, time.Now().Add(workersAbsentTime)
	}
}

// ensureTopic returns a topic's metadata, and creates the topic if the cluster allows that.
func (c *Client) ensureTopic(ctx context.Context, what, topic string) (*pb.GetMetadataResponse, error) {
	request, response := &pb.GetMetadataRequest{Topics: []string{topic}, AllowAutoTopicCreation: true}, &pb.GetMetadataResponse{}
	if err := c.attempt(ctx, what, pb.MetadataService_GetMetadata_FullMethodName, request, response); err != nil {
		return nil, err
	}
	return response, fromProto(response.Topics[0].Error)
}
