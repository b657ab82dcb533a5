// Spans, as the OpenTelemetry SDK records them. The test has its own process, because a global provider stays.

package tracingtest

import (
	"os"
	"path/filepath"
	"testing"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"barnabas.example/client/barnabas"
	"barnabas.example/client/barnabas/barnabastest"
)

func TestTracingCreatesSpans(t *testing.T) {
	bin, _ := filepath.Abs("../../../../bin")
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	spans := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	otel.SetTextMapPropagator(propagation.TraceContext{})
	client := barnabastest.Start(t).Client(t)
	producer, err := client.NewProducer(barnabas.ProducerConfig{})
	if err == nil {
		_, err = producer.SendSync(t.Context(), barnabas.Message{Topic: "orders"})
	}
	if err != nil {
		t.Fatal(err)
	}
	var current trace.SpanContext
	for record, err := range client.Read(t.Context(), barnabas.ReadConfig{Topic: "orders", StopAtEnd: true}) {
		if err != nil {
			t.Fatal(err)
		}
		current = trace.SpanContextFromContext(record.Context(t.Context()))
	}
	send, process := spans.Ended()[0], spans.Ended()[1]
	for what, holds := range map[string]bool{
		"names":   send.Name() == "send orders" && process.Name() == "process orders",
		"kinds":   send.SpanKind() == trace.SpanKindProducer && process.SpanKind() == trace.SpanKindConsumer,
		"parent":  process.Parent().SpanID() == send.SpanContext().SpanID(),
		"context": current.SpanID() == process.SpanContext().SpanID(),
	} {
		if !holds {
			t.Errorf("wrong %s", what)
		}
	}
}
