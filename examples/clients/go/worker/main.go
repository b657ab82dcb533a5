// A queue worker. Records that begin with "bad" fail: they are retried, and then go to the topic QUEUE.dead.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"barnabas.example/client/barnabas"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: worker HOST:PORT[,HOST:PORT...] QUEUE [GROUP]")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := barnabas.Connect(os.Args[1], barnabas.FromEnv())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	config := barnabas.QueueConfig{Topics: os.Args[2:3], Concurrency: 10}
	if len(os.Args) > 3 {
		config.Group = os.Args[3]
	}
	err = client.Work(ctx, config, func(ctx context.Context, job *barnabas.Record) error {
		if bytes.HasPrefix(job.Value, []byte("bad")) {
			return errors.New("invalid job")
		}
		fmt.Println(job.Partition, job.Offset, string(job.Value))
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}
