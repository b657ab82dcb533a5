// Request series, which let a partition remember one request for each that is in flight instead of all recent ones.

package barnabas

import (
	"sync"

	pb "barnabas.example/client/barnabas/v1"
)

const maxSeriesNumber = 32767

type seriesPool struct {
	mu       sync.Mutex
	accepted bool // by the cluster
	free     []*pb.RequestSeries
}

// begin gives the request a series, if the cluster accepts them.
func (p *seriesPool) begin(r *produceRequest) *produceRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.free) - 1; p.accepted && last >= 0 {
		r.series, p.free = p.free[last], p.free[:last]
	} else if p.accepted {
		r.series = &pb.RequestSeries{Id: newID()}
	}
	return r
}

// end is called when the request will not be retried.
func (p *seriesPool) end(r *produceRequest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepted = r.acceptsSeries
	if r.series != nil && r.series.Number < maxSeriesNumber {
		p.free = append(p.free, &pb.RequestSeries{Id: r.series.Id, Number: r.series.Number + 1})
	}
}
