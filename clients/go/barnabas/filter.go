// Filters that the server applies.

package barnabas

import pb "barnabas.example/client/barnabas/v1"

// Filter selects records on the server. A record must meet all conditions. The zero value selects every record.
type Filter struct {
	// Key, unless nil, must equal the record's key.
	Key []byte
	// KeyPrefix, unless nil, must be the start of the record's key.
	KeyPrefix []byte
	// Headers must all be on the record. One with a nil Value accepts any value.
	Headers []Header
}

var errUnfiltered = final("UNSUPPORTED_VERSION", "the gateway does not support filters; upgrade it, or remove the filter")

func (f Filter) isSet() bool { return f.Key != nil || f.KeyPrefix != nil || len(f.Headers) > 0 }

func (f Filter) message() *pb.RecordFilter {
	if !f.isSet() {
		return nil
	}
	message := &pb.RecordFilter{Key: f.Key, KeyPrefix: f.KeyPrefix}
	for _, header := range f.Headers {
		message.Headers = append(message.Headers, &pb.Header{Key: header.Key, Value: header.Value})
	}
	return message
}
