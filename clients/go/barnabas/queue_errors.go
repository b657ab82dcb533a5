// The errors with which a queue handler chooses the fate of its record.

package barnabas

import (
	"cmp"
	"errors"
	"time"
)

const maxRetryDelay = 7 * 24 * time.Hour

type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

type delayedRetry struct {
	error
	delay time.Duration
}

func (r delayedRetry) Unwrap() error { return r.error }

type codedFailure struct {
	error
	code string
}

func (f codedFailure) Unwrap() error { return f.error }

// Reject wraps a handler's error so that the record goes to the dead letter topic without retries.
func Reject(err error) error { return rejection{cmp.Or(err, errors.New("rejected"))} }

// RetryAfter wraps a handler's error so that the record is redelivered after this delay, at most 7 days, instead of
// the group's backoff. The delivery counts as an attempt.
func RetryAfter(delay time.Duration, err error) error {
	return delayedRetry{cmp.Or(err, errors.New("retry requested")), min(max(delay, 0), maxRetryDelay)}
}

// WithFailureCode adds a code, such as NOT_FOUND, to a handler's error. If the record is a request and is not
// delivered again, its caller receives the code in a [RequestFailedError]. Combine it with [Reject] or [RetryAfter].
func WithFailureCode(code string, err error) error {
	return codedFailure{cmp.Or(err, errors.New(code)), code}
}
