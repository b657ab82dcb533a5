// The shipping service of examples/messaging. It connects to BARNABAS_BOOTSTRAP and runs until Ctrl-C.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"barnabas.example/client/barnabas"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := barnabas.Connect("")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = client.Work(ctx, barnabas.QueueConfig{Topics: []string{"shipping"}}, func(ctx context.Context, job *barnabas.Record) error {
		var order struct{ ID, Customer string }
		if err := json.Unmarshal(job.Value, &order); err != nil {
			return barnabas.Reject(err)
		}
		// The shop replies. If it is down, the job fails and is retried.
		address, err := client.Request(ctx, barnabas.Message{Topic: "addresses", Value: []byte(order.Customer)})
		if err != nil {
			return err
		}
		fmt.Printf("%s: shipped to %s (Go)\n", order.ID, address.Value)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}
