// Requests while the cluster is down. The conformance suite has the failure replies.

package barnabas_test

import (
	"context"
	"testing"
	"time"

	"barnabas.example/client/barnabas"
	"barnabas.example/client/barnabas/barnabastest"
)

// serveOneRequest starts a worker for one request.
func serveOneRequest(t *testing.T, client *barnabas.Client, value string) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	served := make(chan error, 1)
	go func() {
		served <- client.Serve(ctx, barnabas.QueueConfig{Topics: []string{t.Name()}}, func(_ context.Context, r *barnabas.Record) ([]byte, error) {
			return r.Value, nil
		})
	}()
	equal(t, string(must(client.Request(ctx, barnabas.Message{Topic: t.Name(), Value: []byte(value)})).Value), value)
	stop()
	check(t, <-served)
}

func TestARequestThatWasGivenUpIsNotWrittenLater(t *testing.T) {
	own := barnabastest.Start(t)
	client := own.Client(t)
	serveOneRequest(t, client, "before")
	own.Stop()
	for range 3 {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		_, err := client.Request(ctx, barnabas.Message{Topic: t.Name(), Value: []byte("late")})
		cancel()
		is(t, err, barnabas.ErrUnavailable)
		is(t, err, context.DeadlineExceeded)
	}
	check(t, own.Restart())
	serveOneRequest(t, client, "after")
	equal(t, sorted(texts(read(t, client, t.Name()))), []string{"after", "before"})
}

func TestRequestsContinueAfterTheReplyTopicIsRecreated(t *testing.T) {
	client, topic := setUp(t)
	serveOneRequest(t, client, "a")
	check(t, client.DeleteTopic(t.Context(), topic+".replies"))
	serveOneRequest(t, client, "b")
}
