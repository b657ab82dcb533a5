// Compression: gRPC compresses a producer's requests, and the gateway compresses the batches that it builds from them.

package barnabas

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/protobuf/proto"

	pb "barnabas.example/client/barnabas/v1"
)

// Compression is the codec of stored batches. With any codec, requests travel compressed with gzip.
type Compression string

// The codecs. The zero value is the same as NoCompression.
const (
	NoCompression Compression = "none"
	Gzip          Compression = "gzip"
	Snappy        Compression = "snappy"
	LZ4           Compression = "lz4"
	Zstd          Compression = "zstd"
)

func (c Compression) isSet() bool { return c != "" && c != NoCompression }

func (c Compression) message() *string {
	if !c.isSet() {
		return nil
	}
	return ptr(string(c))
}

func (c Compression) callOption() grpc.CallOption {
	if !c.isSet() {
		return grpc.EmptyCallOption{}
	}
	return grpc.UseCompressor(gzip.Name)
}

func compressorFor(request proto.Message) grpc.CallOption {
	produce, _ := request.(*pb.ProduceRequest)
	return Compression(produce.GetCompression()).callOption()
}

func (p *Producer) checkCompression(response *pb.ProduceResponse) {
	if p.config.Compression.isSet() && !response.GetCompressed() {
		p.client.warn("records are compressed only in transit",
			final("UNSUPPORTED_VERSION", "the gateway does not support a producer's codec; upgrade it, or set the topic's compression.type"))
	}
}
