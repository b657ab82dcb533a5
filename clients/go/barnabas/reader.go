// Read: a topic without a group, resumed after a broken stream without a gap or a duplicate.

package barnabas

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const boundedReadTimeout = 30 * time.Second

// Start says where to begin reading. The zero value selects the default of the operation.
type Start struct{ position *pb.StartPosition }

var (
	// Earliest begins with the oldest record.
	Earliest = Start{&pb.StartPosition{Position: &pb.StartPosition_Earliest{Earliest: true}}}
	// Latest begins with the next record that is written.
	Latest = Start{&pb.StartPosition{Position: &pb.StartPosition_Latest{Latest: true}}}
)

// AtOffset begins at this offset in every partition. A group does not support it.
func AtOffset(offset int64) Start {
	return Start{&pb.StartPosition{Position: &pb.StartPosition_Offset{Offset: offset}}}
}

// AtTime begins with the first record at or after t. A group does not support it.
func AtTime(t time.Time) Start {
	return Start{&pb.StartPosition{Position: &pb.StartPosition_TimestampMs{TimestampMs: t.UnixMilli()}}}
}

// ReadConfig configures [Client.Read].
type ReadConfig struct {
	Topic string
	// Partitions defaults to all, including those that are added later.
	Partitions []int32
	// Start defaults to Latest, or to Earliest with StopAtEnd.
	Start Start
	// StopAtEnd ends the loop at the current end of the topic.
	StopAtEnd bool
	// ReadUncommitted also returns the records of open and aborted transactions.
	ReadUncommitted bool
	// Filter makes the server send only matching records.
	Filter Filter
	// OnOversized is called instead of logging an error when a record above 60 MiB is skipped. If it returns an error,
	// the loop ends with it before that record.
	OnOversized func(RecordMetadata) error
}

// Read iterates over the records of a topic without a group. The loop ends without an error when ctx does, except
// with StopAtEnd, where that leaves the result incomplete. An error is the last item.
func (c *Client) Read(ctx context.Context, config ReadConfig) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		ctx, end, err := c.beginSession(ctx, 0)
		if err != nil {
			yield(nil, err)
			return
		}
		defer end()
		start := config.Start
		if start.position == nil && config.StopAtEnd {
			start = Earliest
		}
		r := reader{
			client: c, config: config, start: start, positions: map[int32]int64{},
			pauses: backoff{client: c, what: fmt.Sprintf("read topic %q", config.Topic)},
		}
		r.run(ctx, yield)
	}
}

func isolation(readUncommitted bool) pb.IsolationLevel {
	if readUncommitted {
		return pb.IsolationLevel_ISOLATION_LEVEL_READ_UNCOMMITTED
	}
	return pb.IsolationLevel_ISOLATION_LEVEL_READ_COMMITTED
}

type reader struct {
	client       *Client
	config       ReadConfig
	start        Start
	pauses       backoff
	reported     *pb.ConsumePositions
	positions    map[int32]int64
	failingSince time.Time
	isUntraced   bool
	// headerPrefix replaces the filter. An older server ignores it.
	headerPrefix *pb.Header
}

func (r *reader) run(ctx context.Context, yield func(*Record, error) bool) {
	for {
		err := r.read(ctx, yield)
		if err == nil {
			return
		}
		if ctx.Err() == nil && r.shouldRetry(err) && r.pauses.wait(ctx, err) {
			continue
		}
		if ctx.Err() == nil {
			yield(nil, cannot(r.pauses.what, err))
		} else if r.config.StopAtEnd {
			yield(nil, cannot(r.pauses.what+" to its end", ctx.Err()))
		}
		return
	}
}

func (r *reader) deliver(ctx context.Context, record *Record, yield func(*Record, error) bool) bool {
	if r.isUntraced {
		return yield(record, nil)
	}
	return inProcessSpan(ctx, "", func() bool { return yield(record, nil) }, record)
}

func (r *reader) shouldRetry(err error) bool {
	if e := details(err); !e.Retriable || e.Code == "INCONSISTENT_TOPIC_ID" {
		return false
	}
	if r.failingSince.IsZero() {
		r.failingSince = time.Now()
	}
	limit := boundedReadTimeout
	if errors.Is(err, ErrNotFound) {
		limit = warnAfter
	}
	// A read that is expected to end must not wait forever.
	return !r.config.StopAtEnd || time.Since(r.failingSince) < limit
}

func (r *reader) request() *pb.ConsumeRequest {
	request := &pb.ConsumeRequest{
		Topic: r.config.Topic, Partitions: r.config.Partitions, Start: r.start.position,
		StopAtEnd: r.config.StopAtEnd, IsolationLevel: isolation(r.config.ReadUncommitted),
		Filter: r.config.Filter.message(), MaxRecordBytes: ptr[int32](maxReceivedRecordBytes),
	}
	if r.headerPrefix != nil {
		request.Filter = &pb.RecordFilter{HeaderPrefix: r.headerPrefix}
	}
	if r.reported != nil || len(r.positions) > 0 {
		request.Positions = &pb.ConsumePositions{TopicId: r.reported.GetTopicId(), DefaultStart: r.reported.GetDefaultStart()}
		for partition, offset := range r.positions {
			request.Positions.Partitions = append(request.Positions.Partitions, &pb.ConsumePosition{Partition: partition, Offset: offset})
		}
	}
	return request
}

// read runs one stream. It returns nil if the loop is over.
func (r *reader) read(ctx context.Context, yield func(*Record, error) bool) error {
	s, err := openStream[pb.ConsumeResponse](ctx, &r.pauses, pb.LogService_Consume_FullMethodName, r.request(), nil)
	if err != nil {
		return err
	}
	defer s.close()
	for {
		response, err := s.receive()
		if err = s.unlessExpected(err, r.config.StopAtEnd); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		} else if response == nil {
			continue
		}
		r.pauses.reset()
		if len(response.Records) > 0 && r.config.Filter.isSet() && !response.GetFiltered() {
			return errUnfiltered
		}
		if response.Positions != nil {
			r.reported = response.Positions
			for _, position := range response.Positions.Partitions {
				if known, ok := r.positions[position.Partition]; ok && position.Offset > known {
					r.failingSince = time.Time{}
				}
				r.positions[position.Partition] = position.Offset
			}
		}
		for _, state := range response.Partitions {
			if err := fromProto(state.Error); err != nil {
				r.client.warn(fmt.Sprintf("waiting to %s, partition %d", r.pauses.what, state.Partition), err)
			}
		}
		for _, record := range response.Records {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			r.positions[record.Partition], r.failingSince = record.Offset+1, time.Time{}
			decoded := decode(r.config.Topic, record.Partition, record)
			if decoded.oversized != nil {
				if err := r.client.skipOversized(decoded, r.config.OnOversized); err != nil {
					yield(nil, err)
					return nil
				}
			} else if !r.deliver(ctx, decoded, yield) {
				return nil
			}
		}
	}
}
