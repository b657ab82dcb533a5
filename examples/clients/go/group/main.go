// A consumer group member: shares the partitions of a topic, prints their records, and acknowledges them.
//
//	go run ./group HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	barnabas "barnabas.example/client/barnabas/v1"
	"barnabas.example/quickstart/connection"
)

type member struct {
	group, topic, instance string
	positions              map[int32]*barnabas.SubscribePosition // the last reported position of each assigned partition
	id                     string                                // the member's identity, used to resume after a stream fails
	epoch, incarnation     int32
}

func main() {
	arguments := append(os.Args[1:], "")
	if len(arguments) < 4 {
		log.Fatal("usage: group HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]")
	}
	m := &member{group: arguments[1], topic: arguments[2], instance: arguments[3], positions: map[int32]*barnabas.SubscribePosition{}}
	stopping, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	addresses := strings.Split(arguments[0], ",")
	for next := 0; ; next++ {
		address := addresses[next%len(addresses)]
		err := m.subscribe(stopping, address)
		if stopping.Err() != nil {
			return
		}
		switch status.Code(err) {
		case codes.InvalidArgument, codes.FailedPrecondition, codes.Unimplemented, codes.PermissionDenied, codes.Unauthenticated:
			log.Fatalf("refused: %v", err)
		}
		log.Printf("%s: %v", address, err)
		time.Sleep(100 * time.Millisecond)
	}
}

// Runs one stream until it is stopped or fails.
func (m *member) subscribe(stopping context.Context, address string) error {
	channel, err := connection.Open(address)
	if err != nil {
		return err
	}
	defer channel.Close()
	stream, err := barnabas.NewGroupServiceClient(channel).Subscribe(context.Background())
	if err != nil {
		return err
	}
	if err := stream.Send(&barnabas.SubscribeRequest{Request: &barnabas.SubscribeRequest_Start{Start: m.start()}}); err != nil {
		_, err = stream.Recv() // returns the cause
		return err
	}
	// A half-close commits the acknowledged records and leaves the group.
	var handling sync.Mutex
	defer context.AfterFunc(stopping, func() {
		handling.Lock()
		defer handling.Unlock()
		stream.CloseSend()
	})()
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		handling.Lock()
		if stopping.Err() == nil { // later records are redelivered to another member
			m.handle(response, stream, address)
		}
		handling.Unlock()
	}
}

func (m *member) start() *barnabas.SubscribeStart {
	start := &barnabas.SubscribeStart{GroupId: m.group, Topics: []string{m.topic}, InstanceId: m.instance, ClientId: "go",
		AutoOffsetReset: barnabas.AutoOffsetReset_AUTO_OFFSET_RESET_EARLIEST, AutoCommitIntervalMs: 1000}
	if m.id != "" {
		m.incarnation++
		start.Resume = &barnabas.SubscribeResume{MemberId: m.id, MemberEpoch: m.epoch, Incarnation: m.incarnation}
		for _, position := range m.positions {
			start.Resume.Owned = append(start.Resume.Owned, position)
		}
	}
	return start
}

func (m *member) handle(response *barnabas.SubscribeResponse, stream barnabas.GroupService_SubscribeClient, address string) {
	switch message := response.Response.(type) {
	case *barnabas.SubscribeResponse_Joined:
		m.id, m.epoch, m.incarnation = message.Joined.MemberId, message.Joined.MemberEpoch, message.Joined.Incarnation
		fmt.Println("joined", m.id, address)
	case *barnabas.SubscribeResponse_Assigned:
		m.epoch = message.Assigned.MemberEpoch
		line := "assigned"
		for _, entry := range message.Assigned.Positions {
			m.positions[entry.Partition] = entry
			line += fmt.Sprintf(" %d@%d", entry.Partition, entry.Offset)
		}
		fmt.Println(line)
	case *barnabas.SubscribeResponse_Revoked: // the next owner resumes from the committed offsets
		m.removePartitions("revoked", message.Revoked.Partitions)
	case *barnabas.SubscribeResponse_Lost:
		m.removePartitions("lost", message.Lost.Partitions)
	case *barnabas.SubscribeResponse_Records:
		batch := message.Records
		for _, record := range batch.Records {
			fmt.Println(batch.Partition, record.Offset, string(record.Value))
		}
		m.positions[batch.Partition] = batch.Position
		ack := &barnabas.SubscribeAck{Positions: []*barnabas.SubscribePosition{batch.Position}}
		stream.Send(&barnabas.SubscribeRequest{Request: &barnabas.SubscribeRequest_Ack{Ack: ack}})
	case *barnabas.SubscribeResponse_PartitionError:
		log.Print(message.PartitionError.Error.Message)
	}
}

func (m *member) removePartitions(line string, partitions []*barnabas.GroupPartition) {
	for _, entry := range partitions {
		delete(m.positions, entry.Partition)
		line += fmt.Sprintf(" %d", entry.Partition)
	}
	fmt.Println(line)
}
