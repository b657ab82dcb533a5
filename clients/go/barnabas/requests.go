// Request and reply over a queue. All requesters read the topic QUEUE.replies, and match replies by correlation id.

package barnabas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	replyToHeader        = "barnabas.reply.to"
	correlationIDHeader  = "barnabas.correlation.id"
	expiresAtHeader      = "barnabas.expires.at.ms"
	replyTimeout         = 30 * time.Second
	clockRefreshInterval = 10 * time.Minute
)

// Serve is [Client.Work] with a handler that replies to [Client.Request]. A record is accepted once its reply is
// written. No reply is sent for a nil result, or for a record that is not a request.
func (c *Client) Serve(ctx context.Context, config QueueConfig, handler func(context.Context, *Record) ([]byte, error)) error {
	producer, err := c.NewProducer(ProducerConfig{})
	if err != nil {
		return err
	}
	return c.Work(ctx, config, func(ctx context.Context, request *Record) error {
		topic, id := request.Header(replyToHeader), request.Header(correlationIDHeader)
		value, err := handler(ctx, request)
		if err == nil && value != nil && topic != nil {
			_, err = producer.SendSync(ctx, Message{Topic: string(topic), Value: value, Headers: []Header{{correlationIDHeader, id}}})
		}
		return err
	})
}

// Request sends a message to a queue and returns its handler's reply. It waits until ctx ends, or for 30 seconds if
// ctx has no deadline. After the deadline it fails with [ErrUnavailable], and the request is no longer delivered.
func (c *Client) Request(ctx context.Context, message Message) (*Record, error) {
	if message.Topic == "" {
		return nil, invalid("a message needs a Topic")
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(replyTimeout)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	r, err := c.repliesOf(ctx, message.Topic)
	if err != nil {
		return nil, err
	}
	id, reply := newID(), make(chan *Record, 1)
	r.waiting.Store(id, reply)
	defer r.waiting.Delete(id)
	message.Headers = append(slices.DeleteFunc(slices.Clone(message.Headers), isRequestHeader),
		Header{expiresAtHeader, strconv.AppendInt(nil, deadline.Add(r.clockOffset).UnixMilli(), 10)},
		Header{replyToHeader, []byte(r.topic)},
		Header{correlationIDHeader, []byte(id)})
	if _, err := r.producer.SendSync(ctx, message); err != nil && ctx.Err() == nil {
		return nil, err
	}
	select {
	case record := <-reply:
		return record, nil
	case <-r.done:
		err = cmp.Or(r.err, ErrClosed)
	case <-ctx.Done():
		if err = ctx.Err(); errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w: %w", err, transient("REQUEST_TIMED_OUT", "no reply arrived; check that the queue's workers are running"))
		}
	}
	return nil, cannot(fmt.Sprintf("get a reply from queue %q", message.Topic), err)
}

func isRequestHeader(h Header) bool {
	return h.Key == expiresAtHeader || h.Key == replyToHeader || h.Key == correlationIDHeader
}

type replies struct {
	*replyReader
	clockOffset time.Duration // the cluster's clock, by which requests expire, minus the local one
	refreshAt   time.Time
}

// A replyReader is not a session: it runs until the connections close, so that handlers can finish their requests.
type replyReader struct {
	topic    string
	producer *Producer
	waiting  sync.Map // from correlation id to chan *Record
	done     chan struct{}
	err      error // set before done is closed
}

func (r *replyReader) isRunning() bool { return r != nil && !isClosed(r.done) }

// repliesOf returns once no later reply can be missed.
func (c *Client) repliesOf(ctx context.Context, queue string) (replies, error) {
	c.mu.Lock()
	r := c.replies[queue]
	c.mu.Unlock()
	if r.isRunning() && time.Now().Before(r.refreshAt) {
		return r, nil
	}
	producer, err := c.NewProducer(ProducerConfig{})
	if err != nil {
		return r, err
	}
	topic := queue + ".replies"
	what := fmt.Sprintf("read replies from topic %q", topic)
	var ends map[int32]int64
	if err := c.request(ctx, what, func(ctx context.Context) error {
		metadata, err := c.ensureTopic(ctx, what, topic)
		if err != nil {
			return err
		}
		if metadata.TimeMs != nil {
			r.clockOffset = time.Until(time.UnixMilli(*metadata.TimeMs))
		}
		ends, err = c.endOffsets(ctx, what, topic, len(metadata.Topics[0].Partitions))
		return err
	}); err != nil {
		return r, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.replyReader = c.replies[queue].replyReader; !r.isRunning() {
		r.replyReader = &replyReader{topic: topic, producer: producer, done: make(chan struct{})}
		// The start applies to partitions that are added later.
		go r.read(&reader{
			client: c, config: ReadConfig{Topic: topic, ReadUncommitted: true}, start: Earliest, positions: ends,
			pauses: backoff{client: c, what: what}, isUntraced: true,
		})
	}
	r.refreshAt = time.Now().Add(clockRefreshInterval)
	c.replies[queue] = r
	return r, nil
}

func (r *replyReader) read(source *reader) {
	defer close(r.done)
	source.run(source.client.closed, func(record *Record, err error) bool {
		if err != nil {
			r.err = err
		} else if reply, ok := r.waiting.LoadAndDelete(string(record.Header(correlationIDHeader))); ok {
			reply.(chan *Record) <- record
		}
		return true
	})
}

// ensureTopic returns a topic's metadata, and creates the topic if the cluster allows that.
func (c *Client) ensureTopic(ctx context.Context, what, topic string) (*pb.GetMetadataResponse, error) {
	request, response := &pb.GetMetadataRequest{Topics: []string{topic}, AllowAutoTopicCreation: true}, &pb.GetMetadataResponse{}
	if err := c.attempt(ctx, what, pb.MetadataService_GetMetadata_FullMethodName, request, response); err != nil {
		return nil, err
	}
	return response, fromProto(response.Topics[0].Error)
}

func (c *Client) endOffsets(ctx context.Context, what, topic string, partitions int) (map[int32]int64, error) {
	request, response, ends := &pb.ListOffsetsRequest{}, &pb.ListOffsetsResponse{}, map[int32]int64{}
	for partition := range int32(partitions) {
		request.Entries = append(request.Entries, &pb.ListOffsetsEntry{Topic: topic, Partition: partition, Spec: &pb.ListOffsetsEntry_Latest{Latest: true}})
	}
	err := c.attempt(ctx, what, pb.LogService_ListOffsets_FullMethodName, request, response)
	for _, result := range response.Results {
		ends[result.Partition], err = result.Offset, cmp.Or(err, fromProto(result.Error))
	}
	return ends, err
}
