// Send and process spans that follow OpenTelemetry's messaging conventions, through the global tracer provider.

package barnabas

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
)

const maxLinks = 128

// tracer delegates to the provider that the program sets, also later.
var tracer = otel.Tracer("barnabas.example/client/barnabas")

func startSpan(ctx context.Context, operation, topic string, options ...trace.SpanStartOption) (context.Context, trace.Span) {
	name, attributes := operation, []attribute.KeyValue{
		attribute.String("messaging.system", "barnabas"),
		attribute.String("messaging.operation.name", operation),
		attribute.String("messaging.operation.type", operation),
	}
	if topic != "" {
		name, attributes = name+" "+topic, append(attributes, attribute.String("messaging.destination.name", topic))
	}
	return tracer.Start(ctx, name, append(options, trace.WithAttributes(attributes...))...)
}

func setPlace(span trace.Span, partition int32, offset int64) {
	span.SetAttributes(
		attribute.String("messaging.destination.partition.id", strconv.Itoa(int(partition))),
		attribute.Int64("messaging.kafka.offset", offset))
}

func startSend(ctx context.Context, topic string) (context.Context, trace.Span) {
	return startSpan(ctx, "send", topic, trace.WithSpanKind(trace.SpanKindProducer))
}

func endSend(span trace.Span, written RecordMetadata, err error) {
	if err == nil && span.IsRecording() {
		setPlace(span, written.Partition, written.Offset)
	}
	endSpan(span, err)
}

// startProcess makes one record's span a child of its producer's. A batch's span has links to the producers instead.
func startProcess(ctx context.Context, group string, records ...*Record) (context.Context, trace.Span) {
	first, topic := records[0], records[0].Topic
	if slices.ContainsFunc(records, func(r *Record) bool { return r.Topic != topic }) {
		topic = ""
	}
	var links []trace.Link
	for _, r := range records[:min(len(records), maxLinks)] {
		if origin := trace.SpanContextFromContext(r.extract(context.Background())); origin.IsValid() {
			links = append(links, trace.Link{SpanContext: origin})
		}
	}
	if len(records) == 1 {
		ctx = first.extract(ctx)
	}
	ctx, span := startSpan(ctx, "process", topic, trace.WithSpanKind(trace.SpanKindConsumer), trace.WithLinks(links...))
	if !span.IsRecording() {
		return ctx, span
	}
	if group != "" {
		span.SetAttributes(attribute.String("messaging.consumer.group.name", group))
	}
	if len(records) == 1 {
		setPlace(span, first.Partition, first.Offset)
	} else {
		span.SetAttributes(attribute.Int("messaging.batch.message_count", len(records)))
	}
	for _, r := range records {
		r.span = span
	}
	return ctx, span
}

func endSpan(span trace.Span, err error) {
	if err != nil && span.IsRecording() {
		span.SetAttributes(attribute.String("error.type", cmp.Or(details(err).Code, fmt.Sprintf("%T", err))))
		span.SetStatus(codes.Error, err.Error())
	}
	span.End()
}

// inProcessSpan runs the body of a loop.
func inProcessSpan(ctx context.Context, group string, body func() bool, records ...*Record) bool {
	_, span := startProcess(ctx, group, records...)
	defer span.End()
	return body()
}
