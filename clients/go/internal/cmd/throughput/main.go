// Measures the producer: one goroutine sends keyed records of 1 KiB one at a time, while another client reads them.
//
//	throughput ADDRESS TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"barnabas.example/client/barnabas"
)

const warmUp, measured = 4 * time.Second, 8 * time.Second

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: throughput ADDRESS TOPIC")
	}
	ctx, address, topic := context.Background(), os.Args[1], os.Args[2]
	producer := must(must(barnabas.Connect(address)).NewProducer(barnabas.ProducerConfig{}))
	var written, read atomic.Int64
	deliveries := make(chan *barnabas.Delivery, 1<<16)
	go func() {
		for value := make([]byte, 1024); ; {
			key := strconv.AppendInt(nil, rand.Int64N(1e6), 10)
			deliveries <- producer.Send(ctx, barnabas.Message{Topic: topic, Key: key, Value: value})
		}
	}()
	go func() {
		for delivery := range deliveries {
			must(delivery.Wait(ctx))
			written.Add(1)
		}
	}()
	go func() {
		for record, err := range must(barnabas.Connect(address)).Read(ctx, barnabas.ReadConfig{Topic: topic, Start: barnabas.Earliest}) {
			must(record, err)
			read.Add(1)
		}
	}()
	time.Sleep(warmUp)
	written.Store(0)
	read.Store(0)
	time.Sleep(measured)
	fmt.Printf("written/s=%.0f read/s=%.0f\n", float64(written.Load())/measured.Seconds(), float64(read.Load())/measured.Seconds())
}
