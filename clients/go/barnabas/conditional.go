// Conditional appends, and the key histories that their conditions refer to.
// Protocol: docs/protocols/conditional-append.md.

package barnabas

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"

	pb "barnabas.example/client/barnabas/v1"
)

// Condition is the state that [Producer.Append] expects of its partition. All parts must hold.
type Condition struct {
	// Keys requires key.index.enable on the topic. At most 100.
	Keys []ExpectedKey
	// EndOffset is the offset of the partition's next record. Nil accepts any.
	EndOffset *int64
}

// ExpectedKey has the offset of a key's last record, or -1 if the key must have no records.
type ExpectedKey struct {
	Key        []byte
	LastOffset int64
}

// IfLastOffset is the condition that the key's last record has this offset, or with -1, that the key has no records.
func IfLastOffset(key []byte, offset int64) Condition {
	return Condition{Keys: []ExpectedKey{{key, offset}}}
}

// IfEndOffset is the condition that the partition's next record gets this offset.
func IfEndOffset(offset int64) Condition { return Condition{EndOffset: &offset} }

// ConflictError has the details of an [ErrConflict].
type ConflictError struct {
	// Key is the key whose condition failed, or nil for EndOffset.
	Key []byte
	// ActualOffset is the key's last offset (-1 if it has no records), or the partition's end offset.
	ActualOffset int64

	error
}

func (e *ConflictError) Unwrap() error { return e.error }

func (c Condition) message() (*pb.ConditionalAppend, error) {
	if (c.EndOffset == nil && len(c.Keys) == 0) || (c.EndOffset != nil && *c.EndOffset < -1) {
		return nil, invalid("a Condition needs Keys or an EndOffset of at least -1")
	}
	message := &pb.ConditionalAppend{ExpectedEndOffset: c.EndOffset}
	for _, one := range c.Keys {
		if one.Key == nil || one.LastOffset < -1 {
			return nil, invalid("an ExpectedKey needs a Key and a LastOffset of at least -1, not %q and %d", one.Key, one.LastOffset)
		}
		message.Keys = append(message.Keys, &pb.ExpectedKey{Key: one.Key, LastOffset: one.LastOffset})
	}
	return message, nil
}

// Append writes messages to one partition atomically if the condition holds, and otherwise fails with [ErrConflict].
// It waits for the acknowledgement, but not for earlier calls of Send.
func (p *Producer) Append(ctx context.Context, condition Condition, messages ...Message) (written []RecordMetadata, err error) {
	if len(messages) == 0 || slices.ContainsFunc(messages, func(m Message) bool { return m.Topic != messages[0].Topic }) {
		return nil, invalid("Append needs one or more messages with the same Topic")
	}
	conditional, err := condition.message()
	if err != nil {
		return nil, err
	}
	ctx, span := startSend(ctx, messages[0].Topic)
	defer func() { endSpan(span, err) }()
	records := make([]*pb.Record, len(messages))
	for i := range messages {
		if _, records[i], _, err = messages[i].encode(ctx); err != nil {
			return nil, err
		}
	}
	conditional.Payload = &pb.ConditionalAppend_Records{Records: &pb.RecordList{Records: records}}
	result, err := p.writeConditional(ctx, conditional, messages)
	if err != nil {
		return nil, err
	}
	setPlace(span, result.Partition, result.BaseOffset)
	for i, message := range messages {
		written = append(written, RecordMetadata{message.Topic, result.Partition, result.BaseOffset + int64(i)})
	}
	return written, nil
}

func (p *Producer) writeConditional(ctx context.Context, conditional *pb.ConditionalAppend, messages []Message) (result *pb.ProduceResult, err error) {
	c, what := p.client, fmt.Sprintf("append to topic %q", messages[0].Topic)
	if p.ctx.Err() != nil {
		return nil, cannot(what, ErrClosed)
	}
	ctx, cancel := context.WithTimeout(ctx, p.config.DeliveryTimeout)
	defer cancel()
	request := &pb.ProduceRequest{RequestId: ptr(newID()), TimeoutMs: c.serverTimeout(), Compression: p.config.Compression.message()}
	err = c.retry(ctx, what, isRetriable, func() error {
		if request.Entries == nil {
			partition, err := c.partitionOf(ctx, what, conditional.Keys, messages)
			if err != nil {
				return err
			}
			request.Entries = []*pb.ProduceEntry{{Topic: messages[0].Topic, Partition: partition, Payload: &pb.ProduceEntry_Conditional{Conditional: conditional}}}
		}
		response := &pb.ProduceResponse{}
		if err := c.attempt(ctx, what, pb.LogService_Produce_FullMethodName, request, response); err != nil {
			return err
		}
		p.checkCompression(response)
		result = response.Results[0]
		return fromProto(result.Error)
	})
	if conflict := result.GetError().GetConflict(); conflict != nil {
		failure := &ConflictError{ActualOffset: conflict.ActualOffset, error: cannot(what, fromProto(result.Error))}
		if conflict.KeyIndex != nil {
			failure.Key = conditional.Keys[*conflict.KeyIndex].Key
		}
		return nil, failure
	}
	return result, err
}

// partitionOf returns nil if the gateway can choose. It looks only at one key, so it could misplace any other.
func (c *Client) partitionOf(ctx context.Context, what string, keys []*pb.ExpectedKey, messages []Message) (found *int32, err error) {
	key := messages[0].Key
	if len(keys) > 0 {
		key = keys[0].Key
	}
	if !slices.ContainsFunc(messages, func(m Message) bool { return m.Partition != nil || m.Key == nil || !bytes.Equal(m.Key, key) }) {
		return nil, nil
	}
	var count int32
	for _, m := range messages {
		if m.Partition == nil && count == 0 {
			metadata, err := c.ensureTopic(ctx, what, m.Topic)
			if err != nil {
				return nil, err
			}
			count = int32(len(metadata.Topics[0].Partitions))
		}
		if m.Partition == nil && m.Key == nil && count > 1 {
			return nil, final("INVALID_REQUEST", "a message needs a Partition or a Key")
		} else if m.Partition == nil {
			m.Partition = ptr(hashKey(m.Key) % count)
		}
		if found != nil && *found != *m.Partition {
			return nil, final("INVALID_REQUEST", "all messages must go to one partition, not %d and %d", *found, *m.Partition)
		}
		found = m.Partition
	}
	return found, nil
}

// hashKey is the positive murmur2 hash of Kafka's default partitioner.
func hashKey(key []byte) int32 {
	const factor = 0x5bd1e995
	state := 0x9747b28c ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		word := binary.LittleEndian.Uint32(key) * factor
		state = state*factor ^ (word^word>>24)*factor
	}
	if tail := make([]byte, 4); copy(tail, key) > 0 {
		state = (state ^ binary.LittleEndian.Uint32(tail)) * factor
	}
	state = (state ^ state>>13) * factor
	return int32((state ^ state>>15) & 0x7fffffff)
}

// HistoryConfig configures [Client.History]. Topic and Key are required.
type HistoryConfig struct {
	Topic string
	Key   []byte
	// From is the first offset to return.
	From int64
	// Partition overrides the choice by key.
	Partition *int32
}

// History iterates over the committed records of one key. The topic needs key.index.enable. An error is the last item.
func (c *Client) History(ctx context.Context, config HistoryConfig) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		for offset, partition := config.From, config.Partition; ; {
			page, err := c.readKey(ctx, &pb.ReadKeyRequest{Topic: config.Topic, Key: config.Key, Offset: offset, Partition: partition, IsolationLevel: isolation(false)})
			if err != nil {
				yield(nil, err)
				return
			}
			for _, record := range page.Records {
				if !yield(decode(config.Topic, page.Partition, record), nil) {
					return
				}
			}
			if offset, partition = page.NextOffset, &page.Partition; offset >= page.EndOffset {
				return
			}
		}
	}
}

func (c *Client) readKey(ctx context.Context, request *pb.ReadKeyRequest) (page *pb.ReadKeyResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, boundedReadTimeout)
	defer cancel()
	what := fmt.Sprintf("read a key of topic %q", request.Topic)
	err = c.retry(ctx, what, func(err error) bool { return isRetriable(err) && !errors.Is(err, ErrNotFound) }, func() error {
		page = &pb.ReadKeyResponse{}
		if err := c.attempt(ctx, what, pb.LogService_ReadKey_FullMethodName, request, page); err != nil {
			return err
		}
		return fromProto(page.Error)
	})
	return page, err
}
