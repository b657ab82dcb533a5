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

func TestAStoppingWorkerAcceptsARequestWhoseReplyIsStuck(t *testing.T) {
	client := barnabastest.Start(t, "auto.create.topics.enable=false").Client(t)
	check(t, client.CreateTopic(t.Context(), "jobs", barnabas.TopicConfig{Partitions: 1}))
	request := barnabas.Message{Topic: "jobs", Headers: []barnabas.Header{{Key: "barnabas.reply.to", Value: []byte("missing")}}}
	must(must(client.NewProducer(barnabas.ProducerConfig{})).SendSync(t.Context(), request))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	config := barnabas.QueueConfig{Topics: []string{"jobs"}, DropFailed: true, ShutdownTimeout: 4 * time.Second}
	// Serve fails if it leaves the record unfinished.
	check(t, client.Serve(ctx, config, func(context.Context, *barnabas.Record) ([]byte, error) {
		stop()
		return []byte("approved"), nil
	}))
}
