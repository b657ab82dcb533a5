// The same services on Barnabas's Go library and on NATS JetStream's: callers that each wait for the acknowledgement of
// a keyed 1 KiB record, and readers on connections of their own.
//
//	load barnabas|nats ADDRESS TOPIC REPLICAS read|work CALLERS READERS SERVER_PID…
//
// With "read", every reader gets every record. With "work", the readers share a queue and acknowledge each record.
// Callers stay at most 2,000 records ahead of the readers, so the rate is one that the whole pipeline sustains.
package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"log"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas.example/client/barnabas"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type system struct {
	send       func(key string, value []byte)
	read, work func(receive func(value []byte))
}

func openBarnabas(address, topic string, _ int) system {
	producer := must(must(barnabas.Connect(address)).NewProducer(barnabas.ProducerConfig{}))
	return system{
		send: func(key string, value []byte) {
			must(producer.SendSync(ctx, barnabas.Message{Topic: topic, Key: []byte(key), Value: value}))
		},
		read: func(receive func([]byte)) {
			for record, err := range must(barnabas.Connect(address)).Read(ctx, barnabas.ReadConfig{Topic: topic}) {
				receive(must(record, err).Value)
			}
		},
		work: func(receive func([]byte)) {
			config := barnabas.QueueConfig{Topics: []string{topic}, Concurrency: 20, Unordered: true}
			log.Fatal(must(barnabas.Connect(address)).Work(ctx, config, func(_ context.Context, job *barnabas.Record) error {
				receive(job.Value)
				return nil
			}))
		},
	}
}

func openNats(address, topic string, replicas int) system {
	connect := func() jetstream.JetStream { return must(jetstream.New(must(nats.Connect(address)))) }
	writer := connect()
	must(writer.CreateStream(ctx, jetstream.StreamConfig{Name: topic, Subjects: []string{topic}, Replicas: replicas}))
	return system{
		send: func(key string, value []byte) {
			must(writer.PublishMsg(ctx, &nats.Msg{Subject: topic, Header: nats.Header{"key": {key}}, Data: value}))
		},
		read: func(receive func([]byte)) {
			consumer := must(connect().OrderedConsumer(ctx, topic, jetstream.OrderedConsumerConfig{}))
			must(consumer.Consume(func(message jetstream.Msg) { receive(message.Data()) }))
		},
		work: func(receive func([]byte)) {
			consumer := must(connect().CreateOrUpdateConsumer(ctx, topic, jetstream.ConsumerConfig{Durable: "workers"}))
			must(consumer.Consume(func(message jetstream.Msg) {
				receive(message.Data())
				must(0, message.Ack())
			}, jetstream.PullMaxMessages(20)))
		},
	}
}

// usage returns the processes' CPU time in microseconds and their resident memory in MiB.
func usage(pids []string) (cpu, memory float64) {
	for _, pid := range pids {
		stat := string(must(os.ReadFile("/proc/" + pid + "/stat")))
		fields := strings.Fields(stat[strings.LastIndex(stat, ") ")+2:])
		field := func(i int) float64 { return must(strconv.ParseFloat(fields[i], 64)) }
		cpu += (field(11) + field(12)) * 1e4
		memory += field(21) / 256
	}
	return
}

func main() {
	number := func(i int) int { return must(strconv.Atoi(os.Args[i])) }
	open := map[string]func(string, string, int) system{"barnabas": openBarnabas, "nats": openNats}[os.Args[1]]
	server, callers, readers, pids := open(os.Args[2], os.Args[3], number(4)), number(6), number(7), os.Args[8:]
	consume, copies := server.read, int64(readers)
	if os.Args[5] == "work" {
		consume, copies = server.work, 1
	}
	var (
		began             = time.Now()
		written, received atomic.Int64
		lock              sync.Mutex
		latencies         []time.Duration
	)
	for range readers {
		go consume(func(value []byte) {
			received.Add(1)
			lock.Lock()
			latencies = append(latencies, time.Since(began)-time.Duration(binary.BigEndian.Uint64(value)))
			lock.Unlock()
		})
	}
	noise := make([]byte, 16<<20) // Values do not compress.
	rand.New(rand.NewSource(1)).Read(noise)
	time.Sleep(3 * time.Second)
	for range callers {
		go func() {
			for {
				for written.Load()-received.Load()/copies > 2000 {
					time.Sleep(2 * time.Millisecond)
				}
				value := slices.Clone(noise[rand.Intn(len(noise)-1024):][:1024])
				binary.BigEndian.PutUint64(value, uint64(time.Since(began)))
				server.send(strconv.Itoa(rand.Intn(1e6)), value)
				written.Add(1)
			}
		}()
	}
	const warm, measured = 8 * time.Second, 8 * time.Second
	time.Sleep(warm)
	lock.Lock()
	latencies = nil
	lock.Unlock()
	cpuBefore, _ := usage(pids)
	time.Sleep(measured)
	lock.Lock()
	cpu, memory := usage(pids)
	if len(latencies) == 0 {
		log.Fatal("no record was received")
	}
	slices.Sort(latencies)
	at := func(share float64) float64 { return latencies[int(share*float64(len(latencies)))].Seconds() * 1000 }
	count := float64(len(latencies))
	fmt.Printf(`{"rate":%.0f,"p50Ms":%.2f,"p99Ms":%.1f,"serverMicros":%.1f,"serverMiB":%.0f}`,
		count/measured.Seconds(), at(0.5), at(0.99), (cpu-cpuBefore)/count, memory)
}
