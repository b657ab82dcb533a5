// The restocking service of examples/event-sourcing: it refills an item whose stock is low. It connects to
// BARNABAS_BOOTSTRAP and runs until Ctrl-C.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"barnabas.example/client/barnabas"
)

const topic, lowStock, fullStock = "warehouse", 5, 10

type event struct {
	Type     string
	Quantity int
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := barnabas.Connect("")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	producer, err := client.NewProducer(barnabas.ProducerConfig{})
	if err != nil {
		log.Fatal(err)
	}

	consumer := client.NewConsumer(barnabas.GroupConfig{Group: "restock", Topics: []string{topic}, Start: barnabas.Earliest})
	err = consumer.Run(ctx, barnabas.RunConfig{}, func(ctx context.Context, record *barnabas.Record) error {
		for {
			// After a conflict with another service, decide again with its event.
			if err := restock(ctx, client, producer, record.Key); !errors.Is(err, barnabas.ErrConflict) {
				return err
			}
		}
	})
	if err != nil {
		log.Fatal(err)
	}
}

// restock decides from the item's whole history, so a redelivered event does not refill it twice.
func restock(ctx context.Context, client *barnabas.Client, producer *barnabas.Producer, item []byte) error {
	stock, last := 0, int64(-1)
	for record, err := range client.History(ctx, barnabas.HistoryConfig{Topic: topic, Key: item}) {
		if err != nil {
			return err
		}
		var e event
		if err := json.Unmarshal(record.Value, &e); err != nil {
			return err
		}
		if e.Type == "picked" {
			e.Quantity = -e.Quantity
		}
		stock, last = stock+e.Quantity, record.Offset
	}
	if stock >= lowStock {
		return nil
	}
	value := fmt.Appendf(nil, `{"type":"received","quantity":%d}`, fullStock-stock)
	_, err := producer.Append(ctx, barnabas.IfLastOffset(item, last), barnabas.Message{Topic: topic, Key: item, Value: value})
	if err == nil {
		fmt.Printf("%s: restocked from %d to %d (Go)\n", item, stock, fullStock)
	}
	return err
}
