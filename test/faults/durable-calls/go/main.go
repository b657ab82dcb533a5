// The Go counterparts of the client and the server in examples/durable-calls, with the same output.
//
//	orders server ADDRESS
//	orders client ADDRESS[,ADDRESS...] CUSTOMERS CALLS_PER_CUSTOMER KEY_PREFIX
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

type server struct{ UnimplementedOrdersServer }

func logCall(ctx context.Context, method string, order *Order) {
	id := strings.Join(metadata.ValueFromIncomingContext(ctx, "webhook-id"), ",")
	fmt.Println(method, order.CustomerId, order.Number, id)
}

func (server) Place(ctx context.Context, order *Order) (*emptypb.Empty, error) {
	logCall(ctx, "Place", order)
	return &emptypb.Empty{}, nil
}

func (server) Quote(ctx context.Context, order *Order) (*Price, error) {
	logCall(ctx, "Quote", order)
	return &Price{CustomerId: order.CustomerId, Number: order.Number, Cents: 250 * order.Number}, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func attempt(ctx context.Context, stub OrdersClient, order *Order, isQuote bool, timeout time.Duration) (string, error) {
	if isQuote {
		price, err := stub.Quote(ctx, order)
		response := fmt.Sprintf("%s %d %d", price.GetCustomerId(), price.GetNumber(), price.GetCents())
		return fmt.Sprintf("Quote %s %d -> %s", order.CustomerId, order.Number, response), err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := stub.Place(ctx, order)
	return fmt.Sprintf("Place %s %d", order.CustomerId, order.Number), err
}

func call(stubs []OrdersClient, order *Order, isQuote bool) {
	ctx := metadata.AppendToOutgoingContext(context.Background(), "idempotency-key", rand.Text())
	// The first deadline is shorter than a failover, so attempts overlap on the two gateways.
	timeout := time.Second
	for index := int(order.Number); ; index++ {
		line, err := attempt(ctx, stubs[index%len(stubs)], order, isQuote, timeout)
		if status.Code(err) == codes.DeadlineExceeded {
			timeout *= 2
		}
		if code := status.Code(err); code != codes.Unavailable && code != codes.DeadlineExceeded {
			fmt.Println(must(line, err))
			return
		}
		fmt.Fprintln(os.Stderr, "Retrying after", err)
		time.Sleep(50 * time.Millisecond)
	}
}

func main() {
	if os.Args[1] == "server" {
		grpcServer := grpc.NewServer()
		RegisterOrdersServer(grpcServer, server{})
		log.Fatal(grpcServer.Serve(must(net.Listen("tcp", os.Args[2]))))
	}
	var stubs []OrdersClient
	for address := range strings.SplitSeq(os.Args[2], ",") {
		connection := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))
		stubs = append(stubs, NewOrdersClient(connection))
	}
	calls := must(strconv.Atoi(os.Args[4]))
	var customers sync.WaitGroup
	for customer := range must(strconv.Atoi(os.Args[3])) {
		customers.Go(func() {
			for number := 1; number <= calls; number++ {
				order := &Order{CustomerId: fmt.Sprintf("%s-%d", os.Args[5], customer), Number: int32(number)}
				call(stubs, order, customer%2 == 1 && number%5 == 0)
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
	customers.Wait()
}
