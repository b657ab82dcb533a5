// Both ends of a gRPC service: a server, and callers that each await their call to a proxy in front of that server.
// Prints the server's address. Then measures for each input line "ADDRESS METHOD SECONDS", and prints one JSON object.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	callers      = 64
	requestBytes = 1024
	keys         = 10000
	keyEnd       = 10 // The key is the first field: a tag, a length and 8 digits.
	oneWay       = "/bench.Calls/Send"
)

// rawCodec passes encoded messages through, so that the two ends take little of the machine.
type rawCodec struct{}

func (rawCodec) Name() string                        { return "proto" }
func (rawCodec) Marshal(message any) ([]byte, error) { return *message.(*[]byte), nil }
func (rawCodec) Unmarshal(data []byte, message any) error {
	*message.(*[]byte) = slices.Clone(data)
	return nil
}

var delivered atomic.Int64

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// handle responds with the request's key, or with an empty message to a one-way call.
func handle(_ any, stream grpc.ServerStream) error {
	var request, response []byte
	if err := stream.RecvMsg(&request); err != nil {
		return err
	}
	if method, _ := grpc.MethodFromServerStream(stream); method != oneWay {
		response = request[:keyEnd]
	}
	delivered.Add(1)
	return stream.SendMsg(&response)
}

// call makes calls until the end, and returns the latency of each in milliseconds.
func call(connection *grpc.ClientConn, method string, end time.Time) (latencies []float64) {
	const payloadBytes = requestBytes - keyEnd - 3
	payload := []byte{0x12, payloadBytes&0x7f | 0x80, payloadBytes >> 7}
	for range payloadBytes {
		payload = append(payload, byte(rand.Uint32()))
	}
	for began := time.Now(); began.Before(end); began = time.Now() {
		request := append(fmt.Appendf(nil, "\x0a\x08%08d", rand.IntN(keys)), payload...)
		var response []byte
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		check(connection.Invoke(ctx, method, &request, &response, grpc.ForceCodec(rawCodec{})))
		cancel()
		if method != oneWay && !bytes.Equal(response, request[:keyEnd]) {
			log.Fatal("a caller received the response to another call")
		}
		latencies = append(latencies, time.Since(began).Seconds()*1000)
	}
	return latencies
}

// measure counts the time until the server has received every call, so a backlog lowers the rate.
func measure(address, method string, seconds int) map[string]float64 {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err)
	defer connection.Close()
	before, began := delivered.Load(), time.Now()
	results := make([][]float64, callers)
	var running sync.WaitGroup
	for index := range results {
		running.Go(func() { results[index] = call(connection, method, began.Add(time.Duration(seconds)*time.Second)) })
	}
	running.Wait()
	latencies := slices.Concat(results...)
	slices.Sort(latencies)
	for delivered.Load()-before < int64(len(latencies)) {
		if time.Since(began) > 2*time.Minute {
			log.Fatalf("only %d of %d calls were delivered", delivered.Load()-before, len(latencies))
		}
		time.Sleep(time.Millisecond)
	}
	rate := float64(len(latencies)) / time.Since(began).Seconds()
	return map[string]float64{"rate": rate, "p99": latencies[len(latencies)*99/100]}
}

func main() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	server := grpc.NewServer(grpc.ForceServerCodec(rawCodec{}), grpc.UnknownServiceHandler(handle))
	go func() { check(server.Serve(listener)) }()
	fmt.Println(listener.Addr())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var address, method string
		var seconds int
		_, err := fmt.Sscan(lines.Text(), &address, &method, &seconds)
		check(err)
		check(json.NewEncoder(os.Stdout).Encode(measure(address, method, seconds)))
	}
}
