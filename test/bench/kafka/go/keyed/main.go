// Keyed traffic over the public gRPC API: concurrent callers that each await their Produce, and one Consume stream that
// reads along. Prints one JSON object with the rates and the latency from producer to consumer.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"time"

	pb "barnabas.example/client/barnabas/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

var (
	address = flag.String("address", "127.0.0.1:7600", "gateway address")
	topic   = flag.String("topic", "", "an empty topic")
	callers = flag.Int("callers", 64, "concurrent Produce calls")
	perCall = flag.Int("records", 1, "records of 1 KiB in each call")
	warmUp  = flag.Duration("warm-up", 3*time.Second, "time before the measurement")
	length  = flag.Duration("duration", 6*time.Second, "length of the measurement")
	origin  = time.Now()
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func dial() pb.LogServiceClient {
	connection, err := grpc.NewClient(*address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err)
	return pb.NewLogServiceClient(connection)
}

// produce runs until the process exits. Each value starts with the time at which it was made.
func produce(client pb.LogServiceClient, acknowledged *atomic.Int64) {
	for {
		list := &pb.RecordList{}
		for range *perCall {
			value := make([]byte, 1024)
			binary.LittleEndian.PutUint64(value, uint64(time.Since(origin)))
			list.Records = append(list.Records, &pb.Record{Key: binary.LittleEndian.AppendUint32(nil, rand.Uint32()), Value: value})
		}
		entry := &pb.ProduceEntry{Topic: *topic, Payload: &pb.ProduceEntry_Records{Records: list}}
		response, err := client.Produce(context.Background(), &pb.ProduceRequest{Entries: []*pb.ProduceEntry{entry}})
		check(err)
		for _, result := range response.Results {
			if result.Error != nil {
				log.Fatal(result.Error.Message)
			}
		}
		acknowledged.Add(int64(*perCall))
	}
}

// readUntil returns the latency of every record received before the deadline, in milliseconds.
func readUntil(stream pb.LogService_ConsumeClient, deadline time.Time) (latencies []float64) {
	for time.Now().Before(deadline) {
		message, err := stream.Recv()
		check(err)
		now := time.Since(origin)
		for _, record := range message.Records {
			latencies = append(latencies, float64(now-time.Duration(binary.LittleEndian.Uint64(record.Value)))/1e6)
		}
	}
	return latencies
}

func main() {
	flag.Parse()
	earliest := &pb.StartPosition{Position: &pb.StartPosition_Earliest{Earliest: true}}
	stream, err := dial().Consume(context.Background(), &pb.ConsumeRequest{Topic: *topic, Start: earliest})
	check(err)
	var acknowledged atomic.Int64
	client := dial()
	for range *callers {
		go produce(client, &acknowledged)
	}
	readUntil(stream, time.Now().Add(*warmUp))
	began, before := time.Now(), acknowledged.Load()
	latencies := readUntil(stream, began.Add(*length))
	seconds := time.Since(began).Seconds()
	if len(latencies) == 0 {
		log.Fatal("no record was received during the measurement")
	}
	slices.Sort(latencies)
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"written": float64(acknowledged.Load()-before) / seconds,
		"read":    float64(len(latencies)) / seconds,
		"p99":     latencies[len(latencies)*99/100],
	}))
}
