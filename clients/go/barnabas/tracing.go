// Send and process spans that follow OpenTelemetry's messaging conventions, through the global tracer provider.

package barnabas

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"sync/atomic"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
)

const maxLinks = 128

// tracer delegates to the provider that the program sets, also later.
var tracer = otel.Tracer("barnabas.example/client/barnabas")

// A spanTemplate has what the spans of one operation on one topic share.
type spanTemplate struct {
	topic, name string
	options     []trace.SpanStartOption
}

// A spanOperation caches its templates, because building one costs more than the rest of a record's handling.
type spanOperation struct {
	name      string
	kind      trace.SpanKind
	templates [64]atomic.Pointer[spanTemplate] // by the hash of the topic
}

var (
	sendSpans    = spanOperation{name: "send", kind: trace.SpanKindProducer}
	processSpans = spanOperation{name: "process", kind: trace.SpanKindConsumer}
	topicSeed    = maphash.MakeSeed()
)

func (o *spanOperation) template(topic string) *spanTemplate {
	slot := &o.templates[maphash.String(topicSeed, topic)%uint64(len(o.templates))]
	if cached := slot.Load(); cached != nil && cached.topic == topic {
		return cached
	}
	name, attributes := o.name, []attribute.KeyValue{
		attribute.String("messaging.system", "barnabas"),
		attribute.String("messaging.operation.name", o.name),
		attribute.String("messaging.operation.type", o.name),
	}
	if topic != "" {
		name, attributes = name+" "+topic, append(attributes, attribute.String("messaging.destination.name", topic))
	}
	template := &spanTemplate{topic, name, []trace.SpanStartOption{trace.WithSpanKind(o.kind), trace.WithAttributes(attributes...)}}
	slot.Store(template)
	return template
}

func (o *spanOperation) start(ctx context.Context, topic string, links []trace.Link) (context.Context, trace.Span) {
	template := o.template(topic)
	options := slices.Clip(template.options)
	if len(links) > 0 {
		options = append(options, trace.WithLinks(links...))
	}
	return tracer.Start(ctx, template.name, options...)
}

func setPlace(span trace.Span, partition int32, offset int64) {
	span.SetAttributes(
		attribute.String("messaging.destination.partition.id", strconv.Itoa(int(partition))),
		attribute.Int64("messaging.kafka.offset", offset))
}

func startSend(ctx context.Context, topic string) (context.Context, trace.Span) {
	return sendSpans.start(ctx, topic, nil)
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
	ctx, span := processSpans.start(ctx, topic, links)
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
