// The acknowledgements of one queue stream. Those of quick handlers share a message, and so a write of the coordinator.

package barnabas

import (
	"slices"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	// A handler that takes less than this waits as long for the other running handlers.
	acceptDelay          = time.Millisecond
	maxAcceptsPerMessage = 1000
)

func (l *link) acknowledge(message *pb.ShareAcknowledge) {
	l.send(&pb.ShareConsumeRequest{Request: &pb.ShareConsumeRequest_Acknowledge{Acknowledge: message}})
}

// request returns the acknowledgement for jobs with the same partition and outcome, and expects its response.
func (l *link) request(jobs []*job) *pb.ShareAcknowledge {
	l.correlationID++
	l.unanswered[l.correlationID] = jobs
	offsets := make([]int64, len(jobs))
	for i, j := range jobs {
		offsets[i] = j.key.Offset
	}
	slices.Sort(offsets)
	first := jobs[0]
	return &pb.ShareAcknowledge{
		CorrelationId: l.correlationID, Topic: first.key.Topic, Partition: first.key.Partition, Offsets: offsets,
		Type: first.outcome, Reason: first.reason, FailureCode: first.failureCode, RetryDelayMs: first.retryDelayMs,
	}
}

func (w *worker) acceptSoon(j *job, handlerTime time.Duration) {
	l := j.link
	l.accepted = append(l.accepted, j)
	if w.running == 0 || handlerTime >= acceptDelay || len(l.accepted) >= maxAcceptsPerMessage {
		l.sendAccepted()
	} else if l.acceptTimer == nil {
		l.acceptTimer = time.AfterFunc(acceptDelay, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			l.sendAccepted()
		})
	}
}

func (l *link) sendAccepted() {
	if l.acceptTimer != nil {
		l.acceptTimer.Stop()
	}
	byPartition := map[TopicPartition][]*job{}
	for _, j := range l.accepted {
		if j.link == l { // Otherwise the job is acknowledged on its new stream.
			name := TopicPartition{j.key.Topic, j.key.Partition}
			byPartition[name] = append(byPartition[name], j)
		}
	}
	l.accepted, l.acceptTimer = nil, nil
	var requests []*pb.ShareAcknowledge
	for _, jobs := range byPartition {
		requests = append(requests, l.request(jobs))
	}
	if l.acceptsMore && len(requests) > 1 {
		requests[0].More = &pb.ShareAcknowledgements{Acknowledgements: requests[1:]}
		requests = requests[:1]
	}
	for _, request := range requests {
		l.acknowledge(request)
	}
}
