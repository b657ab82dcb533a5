// A consumer group member. It commits and leaves after ten records, or on SIGTERM.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"barnabas.example/client/barnabas"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: subscribe HOST:PORT[,HOST:PORT...] TOPIC")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := barnabas.Connect(os.Args[1], barnabas.FromEnv())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	seen := 0
	for record, err := range client.Consume(ctx, barnabas.GroupConfig{Group: "go-readers", Topics: os.Args[2:], Start: barnabas.Earliest}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(record.Partition, record.Offset, string(record.Key), string(record.Value))
		if seen++; seen == 10 {
			stop()
		}
	}
}
