// Copies a topic to another in upper case. Each record has exactly one result, even if the program is killed.
// NAME must be unique among running instances.
package main

import (
	"bytes"
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"barnabas.example/client/barnabas"
)

func main() {
	if len(os.Args) < 5 {
		log.Fatal("usage: exactly-once HOST:PORT[,HOST:PORT...] NAME FROM TO")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := barnabas.Connect(os.Args[1], barnabas.FromEnv())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	name, source, target := os.Args[2], os.Args[3], os.Args[4]
	config := barnabas.TransformConfig{Group: target, Topics: []string{source}, TransactionalID: name}
	err = client.Transform(ctx, config, func(ctx context.Context, record *barnabas.Record) ([]barnabas.Message, error) {
		return []barnabas.Message{{Topic: target, Key: record.Key, Value: bytes.ToUpper(record.Value)}}, nil
	})
	if err != nil {
		log.Fatal(err)
	}
}
