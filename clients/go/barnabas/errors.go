// The package's errors, and their translation from gRPC statuses and Error messages.

package barnabas

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "barnabas.example/client/barnabas/v1"
)

// Classes of errors, for use with [errors.Is].
var (
	// ErrAuthentication means that the credentials are missing or were rejected.
	ErrAuthentication = errors.New("barnabas: authentication failed")
	// ErrAuthorization means that no ACL allows the operation.
	ErrAuthorization = errors.New("barnabas: not authorized")
	// ErrNotFound means that the topic, partition or group does not exist.
	ErrNotFound = errors.New("barnabas: not found")
	// ErrAlreadyExists means that the topic exists already.
	ErrAlreadyExists = errors.New("barnabas: already exists")
	// ErrConflict means that the condition of an append does not hold, and nothing was written. See [ConflictError].
	ErrConflict = errors.New("barnabas: append conflict")
	// ErrInvalid means that a name, a setting or a record was rejected.
	ErrInvalid = errors.New("barnabas: invalid request")
	// ErrTooLarge means that a record exceeds a limit of the topic, the producer or a proxy.
	ErrTooLarge = errors.New("barnabas: record too large")
	// ErrUnavailable means that a transient failure outlasted the timeout. A write may or may not have been applied.
	ErrUnavailable = errors.New("barnabas: unavailable")
	// ErrRequestFailed means that a request has failed and will not be delivered again. See [RequestFailedError].
	ErrRequestFailed = errors.New("barnabas: request failed")
	// ErrClosed means that the client or the producer has been closed.
	ErrClosed = errors.New("barnabas: closed")
)

// Error is a failure that the cluster or the network reported. Act on Code or on its class, never on the text.
type Error struct {
	// Code is Kafka's name for the error, such as "TOPIC_ALREADY_EXISTS". "barnabas explain errors" lists them.
	Code    string
	Message string
	// Retriable reports whether the same operation may succeed later. The client has already retried such errors.
	Retriable bool

	fromProxy bool
}

func (e *Error) Error() string { return fmt.Sprintf("%s (%s)", e.Message, e.Code) }

// Is reports whether target is the error's class, such as [ErrNotFound].
func (e *Error) Is(target error) bool {
	switch e.Code {
	case "SASL_AUTHENTICATION_FAILED", "UNSUPPORTED_SASL_MECHANISM", "ILLEGAL_SASL_STATE":
		return target == ErrAuthentication
	case "UNKNOWN_TOPIC_OR_PARTITION", "GROUP_ID_NOT_FOUND":
		return target == ErrNotFound
	case "APPEND_CONFLICT":
		return target == ErrConflict
	case "REQUEST_FAILED":
		return target == ErrRequestFailed
	case "TOPIC_ALREADY_EXISTS":
		return target == ErrAlreadyExists
	case "MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE":
		return target == ErrTooLarge || target == ErrInvalid
	}
	switch {
	case strings.HasSuffix(e.Code, "_AUTHORIZATION_FAILED"):
		return target == ErrAuthorization
	case strings.HasPrefix(e.Code, "INVALID_"), e.Code == "POLICY_VIOLATION":
		return target == ErrInvalid
	}
	return e.Retriable && target == ErrUnavailable
}

func final(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func transient(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...), Retriable: true}
}

func invalid(format string, args ...any) error {
	return final("INVALID_REQUEST", "barnabas: "+format, args...)
}

func cannot(what string, err error) error { return fmt.Errorf("barnabas: cannot %s: %w", what, err) }

// details returns the Error in err, or an empty one.
func details(err error) *Error {
	if found := (*Error)(nil); errors.As(err, &found) {
		return found
	}
	return &Error{}
}

func isRetriable(err error) bool { return details(err).Retriable }

// isAmbiguous reports whether the cluster may have applied a request that failed with err.
func isAmbiguous(err error) bool {
	e := details(err)
	return (e.Code == "NETWORK_EXCEPTION" || e.Code == "REQUEST_TIMED_OUT") && !strings.Contains(e.Message, "while dialing")
}

func fromProto(e *pb.Error) error {
	if e.GetCode() == pb.ErrorCode_ERROR_CODE_NONE {
		return nil
	}
	return &Error{Code: strings.TrimPrefix(e.Code.String(), "ERROR_CODE_"), Message: e.Message, Retriable: e.GetRetriable()}
}

func fromStatus(err error, trailer metadata.MD, address string, hasTLS, isStream bool) *Error {
	s := status.Convert(err)
	if code := trailer.Get("barnabas-error-code"); len(code) > 0 {
		retriable := trailer.Get("barnabas-retriable")
		return &Error{Code: code[0], Message: s.Message(), Retriable: len(retriable) > 0 && retriable[0] == "true"}
	}

	// The status comes from the gRPC library, a proxy or the network.
	text := address + ": " + s.Message()
	switch {
	case !isStream && strings.Contains(text, "from server: 413"):
		e := final("MESSAGE_TOO_LARGE", "the proxy at %s rejected the request as too large (HTTP 413); "+
			"raise its limit (nginx: client_max_body_size)", address)
		e.fromProxy = true
		return e
	case s.Code() == codes.ResourceExhausted && strings.Contains(text, "larger than"):
		return final("MESSAGE_TOO_LARGE", "%s", text)
	case s.Code() == codes.Unauthenticated:
		return final("SASL_AUTHENTICATION_FAILED", "%s", text)
	case s.Code() == codes.PermissionDenied:
		return final("CLUSTER_AUTHORIZATION_FAILED", "%s", text)
	case s.Code() == codes.Unimplemented:
		return final("UNSUPPORTED_VERSION", "%s; check that the address is that of a Barnabas gateway", text)
	case s.Code() == codes.InvalidArgument, strings.Contains(text, "error while marshaling"):
		return final("INVALID_REQUEST", "%s", text)
	case s.Code() == codes.DeadlineExceeded:
		return transient("REQUEST_TIMED_OUT", "%s did not respond in time", address)
	case !hasTLS && strings.Contains(text, "server preface"):
		text += "; if the listener uses TLS, connect with WithTLS"
	}
	return transient("NETWORK_EXCEPTION", "%s", text)
}
