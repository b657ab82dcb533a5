// Reads partition 0 of each topic with Sarama, franz-go or kafka-go. ../clients.ts describes the arguments and output.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	readers := map[string]func(string, string, bool){"sarama": withSarama, "franz-go": withFranz, "kafka-go": withKafkaGo}
	for _, topic := range os.Args[4:] {
		go readers[os.Args[1]](os.Args[2], topic, os.Args[3] == "read_committed")
	}
	select {}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func withSarama(broker, topic string, isCommitted bool) {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Consumer.Return.Errors = true
	if isCommitted {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	consumer, err := sarama.NewConsumer([]string{broker}, config)
	check(err)
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	check(err)
	for {
		select {
		case message := <-partition.Messages():
			fmt.Println("record", topic, message.Offset)
		case err := <-partition.Errors():
			log.Fatal(err)
		}
	}
}

func withFranz(broker, topic string, isCommitted bool) {
	level := kgo.ReadUncommitted()
	if isCommitted {
		level = kgo.ReadCommitted()
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level))
	check(err)
	for {
		fetches := client.PollFetches(context.Background())
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println("record", topic, record.Offset) })
	}
}

func withKafkaGo(broker, topic string, isCommitted bool) {
	config := kafka.ReaderConfig{Brokers: []string{broker}, Topic: topic}
	if isCommitted {
		config.IsolationLevel = kafka.ReadCommitted
	}
	reader := kafka.NewReader(config)
	for {
		message, err := reader.ReadMessage(context.Background())
		if errors.Is(err, os.ErrDeadlineExceeded) {
			continue // On a busy machine, a response can miss kafka-go's margin of one second.
		}
		check(err)
		// kafka-go returns transaction markers as messages, from any broker.
		if isMarker := len(message.Key) == 4 && message.Key[0] == 0; !isMarker {
			fmt.Println("record", topic, message.Offset)
		}
	}
}
