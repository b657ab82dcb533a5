// Keeps calls moving through a proxy that still sends some of them to a frozen gateway.
//
// A client cannot choose the gateway behind a proxy, so it would wait for a full timeout on every other call. For a
// minute after a call has had no response:
//
//   - A unary call that is safe to repeat is hedged: further copies follow at growing intervals, and the first outcome
//     counts. The earlier copies stay open, so a gateway that is only slow can still finish.
//   - Streams and transactions, which must not run twice at once, are abandoned early and retried.
//
// On a cluster that is only slow, extra calls would add to the overload. All waits therefore grow with the usual latency.
// When every call times out, the measures stop and retries slow down, so that the gateways can work off their backlog.

package barnabas

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	overloadTimeouts = 10
	maxOverloadPause = 6 * time.Second
	maxLatency       = 5 * time.Second
	minHedgingDelay  = 250 * time.Millisecond
	hedgingDuration  = time.Minute
)

var hedgedMethods = map[string]bool{
	pb.AuthenticationService_Authenticate_FullMethodName: true, // Only used for SCRAM, which keeps no state on a server.
	pb.GroupService_DescribeGroups_FullMethodName:        true,
	pb.GroupService_FetchOffsets_FullMethodName:          true,
	pb.LogService_ListOffsets_FullMethodName:             true,
	pb.LogService_Produce_FullMethodName:                 true, // The copies share a request id.
	pb.MetadataService_GetMetadata_FullMethodName:        true,
	pb.SchemaService_GetSchema_FullMethodName:            true,
}

type hedging struct {
	mu          sync.Mutex
	activeUntil time.Time
	timeouts    int // since the last response
	latency     time.Duration
}

// noteLatency records how long one copy of a call, or the headers of a stream, took.
func (h *hedging) noteLatency(latency time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.latency = min(maxLatency, (h.latency+latency)/2)
	h.timeouts = 0
}

// noteAllCopiesLate assumes a slow cluster, because one frozen gateway rarely gets every copy.
func (h *hedging) noteAllCopiesLate() {
	delay := h.delay()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.latency = min(maxLatency, delay)
}

// noteTimeout returns the time to add to the pause before the next attempt.
func (h *hedging) noteTimeout() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.timeouts++
	return min(maxOverloadPause, time.Duration(max(0, h.timeouts-overloadTimeouts))*time.Second/2)
}

// delay is the wait before the second copy of a call. It doubles with each copy.
func (h *hedging) delay() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return max(minHedgingDelay, 2*h.latency)
}

// activate records that a call had no response, or that a stream fell silent.
func (h *hedging) activate() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.activeUntil = time.Now().Add(hedgingDuration)
}

func (h *hedging) isActive() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Now().Before(h.activeUntil) && h.timeouts < overloadTimeouts
}

// shortTimeout is for an attempt that is abandoned early. It doubles after every third failure.
func (h *hedging) shortTimeout(usual time.Duration, failures int) time.Duration {
	return max(2*h.delay(), 3*usual) << min(failures/3, 10)
}

// invoke makes a unary call. The caller must cancel ctx afterwards, which ends the other copies.
func (h *hedging) invoke(ctx context.Context, conn grpc.ClientConnInterface, method string, request, response proto.Message) (trailer metadata.MD, err error) {
	if !hedgedMethods[method] {
		began := time.Now()
		if err = conn.Invoke(ctx, method, request, response, grpc.Trailer(&trailer), compressorFor(request)); err == nil {
			h.noteLatency(time.Since(began))
		}
		return trailer, err
	}
	type outcome struct {
		response proto.Message
		trailer  metadata.MD
		err      error
		isCopy   bool
		began    time.Time
	}
	first := make(chan outcome, 1)
	for copies := 0; ; {
		delay := minHedgingDelay
		if copies == 0 || h.isActive() {
			result := outcome{response: response.ProtoReflect().New().Interface(), isCopy: copies > 0, began: time.Now()}
			go func() {
				result.err = conn.Invoke(ctx, method, request, result.response, grpc.Trailer(&result.trailer), compressorFor(request))
				select {
				case first <- result:
				default:
				}
			}()
			delay = h.delay() << copies
			copies++
		}
		select {
		case result := <-first:
			if result.err == nil {
				h.noteLatency(time.Since(result.began))
				if result.isCopy {
					h.activate()
				}
			} else if copies > 2 && status.Code(result.err) == codes.DeadlineExceeded {
				h.noteAllCopiesLate()
			}
			proto.Merge(response, result.response)
			return result.trailer, result.err
		case <-time.After(delay):
		}
	}
}
