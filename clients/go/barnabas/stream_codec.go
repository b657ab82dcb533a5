// The protobuf codec of streams. It differs from gRPC's only in its buffers: the default pool takes and clears a whole
// MiB for any message above 32 KiB, which costs more than decoding a typical batch.

package barnabas

import (
	"math/bits"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

var (
	withStreamCodec = grpc.ForceCodecV2(streamCodec{})
	messageBuffers  bufferPool
)

// bufferPool has a pool for each power of two. It does not clear buffers, because the codec overwrites them.
type bufferPool [bits.UintSize]sync.Pool

func sizeClass(size int) int { return bits.Len(uint(max(size, 1) - 1)) }

func (p *bufferPool) Get(size int) *[]byte {
	if buffer, ok := p[sizeClass(size)].Get().(*[]byte); ok {
		*buffer = (*buffer)[:size]
		return buffer
	}
	return ptr(make([]byte, size, 1<<sizeClass(size)))
}

func (p *bufferPool) Put(buffer *[]byte) { p[sizeClass(cap(*buffer))].Put(buffer) }

type streamCodec struct{}

// Name is empty so that the content type stays "application/grpc".
func (streamCodec) Name() string { return "" }

func (streamCodec) Marshal(value any) (mem.BufferSlice, error) {
	message := value.(proto.Message)
	buffer := messageBuffers.Get(proto.Size(message))
	if _, err := (proto.MarshalOptions{UseCachedSize: true}).MarshalAppend((*buffer)[:0], message); err != nil {
		return nil, err
	}
	return mem.BufferSlice{mem.NewBuffer(buffer, &messageBuffers)}, nil
}

func (streamCodec) Unmarshal(data mem.BufferSlice, value any) error {
	buffer := data.MaterializeToBuffer(&messageBuffers)
	defer buffer.Free()
	return proto.Unmarshal(buffer.ReadOnlyData(), value.(proto.Message))
}
