// One produce request: its encoding, its results, and its retries as unary calls.

package barnabas

import (
	"context"
	"errors"

	pb "barnabas.example/client/barnabas/v1"
)

type produceRequest struct {
	to            destination
	id            string
	series        *pb.RequestSeries
	acceptsSeries bool // according to its last response
	// deliveries are the records without an outcome. A partition's records fail together, so a retry makes the same
	// batch for it.
	deliveries []*Delivery
	// maybeWritten means that an attempt may have passed the proxy, so its size limit is no reason to use new ids.
	maybeWritten bool
	// lastError is that of the last attempt, or nil if there has been none.
	lastError error
}

func newRequest(to destination, deliveries []*Delivery) *produceRequest {
	return &produceRequest{to: to, id: newID(), deliveries: deliveries}
}

func (r *produceRequest) message(timeoutMs int32, codec Compression) *pb.ProduceRequest {
	records := make([]*pb.Record, len(r.deliveries))
	for i, delivery := range r.deliveries {
		records[i] = delivery.record
	}
	entry := &pb.ProduceEntry{
		Topic: r.to.Topic, Partition: r.to.partition(),
		Payload: &pb.ProduceEntry_Records{Records: &pb.RecordList{Records: records}},
	}
	return &pb.ProduceRequest{RequestId: &r.id, Series: r.series, TimeoutMs: timeoutMs, Compression: codec.message(), Entries: []*pb.ProduceEntry{entry}}
}

// apply stores the successes of a response, and reports the failures.
func (r *produceRequest) apply(response *pb.ProduceResponse, onFailure func([]*Delivery, error)) {
	r.acceptsSeries = response.GetAcceptsSeries()
	for _, result := range response.Results {
		covered := r.deliveries
		if len(result.RecordIndexes) > 0 {
			covered = make([]*Delivery, len(result.RecordIndexes))
			for i, index := range result.RecordIndexes {
				covered[i] = r.deliveries[index]
			}
		}
		if err := fromProto(result.Error); err != nil {
			onFailure(covered, err)
			continue
		}
		for i, delivery := range covered {
			delivery.metadata = RecordMetadata{r.to.Topic, result.Partition, result.BaseOffset + int64(i)}
		}
	}
}

// deliver gives each record of the request an outcome.
func (p *Producer) deliver(ctx context.Context, r *produceRequest) {
	c, what := p.client, producing(r.to)
	err := c.retry(ctx, what, isRetriable, func() error {
		if ctx.Err() != nil && r.lastError != nil {
			return r.lastError
		} else if ctx.Err() != nil {
			return transient("REQUEST_TIMED_OUT", "the record was not sent")
		}
		var again []*Delivery
		r.lastError = nil
		onFailure := func(failed []*Delivery, err error) {
			switch e := details(err); {
			case e.Retriable || ctx.Err() != nil:
				again, r.lastError, r.maybeWritten = append(again, failed...), err, true
			case isRecordError(e) && len(failed) > 1 && !(r.maybeWritten && e.fromProxy):
				// Nothing of it was written. Halve it until only the records at fault fail.
				p.deliver(ctx, newRequest(r.to, failed[:len(failed)/2]))
				p.deliver(ctx, newRequest(r.to, failed[len(failed)/2:]))
			default:
				p.fail(what, failed, cannot(what, err))
			}
		}
		response := &pb.ProduceResponse{}
		if err := c.attempt(ctx, what, pb.LogService_Produce_FullMethodName, r.message(c.serverTimeout(), p.config.Compression), response); err != nil {
			onFailure(r.deliveries, err)
		} else {
			p.checkCompression(response)
			r.apply(response, onFailure)
		}
		if r.deliveries = again; len(again) > 0 {
			p.mu.Lock()
			again[0].batch.lastError = r.lastError
			p.mu.Unlock()
		}
		return r.lastError
	})
	if err != nil && errors.Is(context.Cause(ctx), errWithdrawn) {
		for _, delivery := range r.deliveries {
			delivery.err = errWithdrawn
		}
	} else if err != nil {
		p.fail(what, r.deliveries, err)
	}
}

// isRecordError reports whether one record can cause this error for its whole batch.
func isRecordError(e *Error) bool {
	return e.Is(ErrTooLarge) || e.Code == "INVALID_RECORD" || e.Code == "INVALID_TIMESTAMP"
}

func (p *Producer) fail(what string, deliveries []*Delivery, err error) {
	p.client.warn("failed to "+what, err)
	for _, delivery := range deliveries {
		delivery.err = err
	}
}
