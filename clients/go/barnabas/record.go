// The values that programs send and receive, their conversion, and trace propagation.

package barnabas

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/protobuf/proto"

	pb "barnabas.example/client/barnabas/v1"
)

// Header is a named value of a record. Names may repeat.
type Header struct {
	Key   string
	Value []byte
}

// Message is a record to write.
type Message struct {
	Topic string
	// Key selects the partition. Records with the same key keep their order. Nil means no key.
	Key []byte
	// Value is nil for a tombstone.
	Value   []byte
	Headers []Header
	// Partition overrides the choice by key.
	Partition *int32
	// Timestamp defaults to the time at which the cluster receives the record.
	Timestamp time.Time
	// Delay holds the record back from queue workers.
	Delay time.Duration
}

// Record is a record that was read from a topic.
type Record struct {
	Topic     string
	Partition int32
	Offset    int64
	Timestamp time.Time
	Key       []byte
	// Value is nil for a tombstone.
	Value   []byte
	Headers []Header
	// DeliveryCount is the number of this delivery in a queue, from 1. It is 0 elsewhere.
	DeliveryCount int

	member *member
	source *partition
	// run is the index of the member's run of deliveries that has this record.
	run   int
	seeks int // of its partition, at the time of delivery
	span  trace.Span
	// oversized is set if this is only a placeholder.
	oversized error
	// isConcurrent is set for the records of Run.
	isConcurrent bool
}

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// Header returns the value of the last header with this name, or nil.
func (r *Record) Header(key string) []byte {
	for _, header := range slices.Backward(r.Headers) {
		if header.Key == key {
			return header.Value
		}
	}
	return nil
}

// Context returns parent with the record's process span or, if that is not recorded, the producer's trace context.
// Handlers of [Client.Work] and [Client.Transform] receive such a context already.
func (r *Record) Context(parent context.Context) context.Context {
	if r.span != nil {
		return trace.ContextWithSpan(r.extract(parent), r.span)
	}
	return r.extract(parent)
}

func (r *Record) extract(parent context.Context) context.Context {
	if len(r.Headers) == 0 {
		return parent
	}
	return otel.GetTextMapPropagator().Extract(parent, incomingCarrier{r})
}

type incomingCarrier struct{ record *Record }

func (c incomingCarrier) Get(key string) string { return string(c.record.Header(key)) }
func (c incomingCarrier) Set(string, string)    {}
func (c incomingCarrier) Keys() (keys []string) {
	for _, header := range c.record.Headers {
		keys = append(keys, header.Key)
	}
	return keys
}

type outgoingCarrier struct{ record *pb.Record }

func (c outgoingCarrier) Get(string) string { return "" }
func (c outgoingCarrier) Keys() []string    { return nil }

// Set keeps a header that the program has set itself.
func (c outgoingCarrier) Set(key, value string) {
	if !slices.ContainsFunc(c.record.Headers, func(h *pb.Header) bool { return h.Key == key }) {
		c.record.Headers = append(c.record.Headers, &pb.Header{Key: key, Value: []byte(value)})
	}
}

// A destination is a topic and a partition, or -1 for the gateway's choice.
type destination TopicPartition

func (d destination) partition() *int32 {
	if d.Partition < 0 {
		return nil
	}
	return &d.Partition
}

// recordOverhead is added to each record's size, for its framing in requests and record batches.
const recordOverhead = 32

// encode copies the message, so the caller may reuse its buffers.
func (m *Message) encode(ctx context.Context) (to destination, record *pb.Record, size int, err error) {
	to = destination{m.Topic, -1}
	if m.Topic == "" {
		return to, nil, 0, invalid("a message needs a Topic")
	}
	if m.Partition != nil {
		if to.Partition = *m.Partition; to.Partition < 0 {
			return to, nil, 0, invalid("Message.Partition must not be negative, but is %d", to.Partition)
		}
	}
	record = &pb.Record{Key: bytes.Clone(m.Key), Value: bytes.Clone(m.Value)}
	if !m.Timestamp.IsZero() {
		record.TimestampMs = ptr(m.Timestamp.UnixMilli())
	}
	for _, header := range m.Headers {
		if !utf8.ValidString(header.Key) {
			return to, nil, 0, invalid("the header name %q is not valid UTF-8", header.Key)
		}
		record.Headers = append(record.Headers, &pb.Header{Key: header.Key, Value: bytes.Clone(header.Value)})
	}
	if m.Delay > 0 {
		delay := strconv.AppendInt(nil, m.Delay.Milliseconds(), 10)
		record.Headers = append(record.Headers, &pb.Header{Key: "barnabas.delay.ms", Value: delay})
	}
	otel.GetTextMapPropagator().Inject(ctx, outgoingCarrier{record})
	return to, record, proto.Size(record) + recordOverhead, nil
}

func decode(topic string, partition int32, r *pb.ConsumedRecord) *Record {
	record := &Record{
		Topic: topic, Partition: partition, Offset: r.Offset,
		Timestamp: time.UnixMilli(r.TimestampMs), Key: r.Key, Value: r.Value, oversized: fromProto(r.Error),
	}
	for _, header := range r.Headers {
		record.Headers = append(record.Headers, Header{header.Key, header.Value})
	}
	return record
}

// skipOversized reports a record that is too large to receive. An error means that reading must stop before it.
func (c *Client) skipOversized(r *Record, callback func(RecordMetadata) error) error {
	if callback != nil {
		return callback(RecordMetadata{r.Topic, r.Partition, r.Offset})
	}
	c.logger.Error("barnabas: skipping a record", "topic", r.Topic, "partition", r.Partition, "error", r.oversized)
	return nil
}
