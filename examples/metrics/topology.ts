// process-metrics ─ aggregate by service and minute ─> service-minutes ─ detect error rate changes ─> alerts
import { Serdes, Stores, StreamsBuilder, TimeWindows } from '@barnabas/streams';
import type { KeyValueStore, Processor, ProcessorContext, StreamRecord, Topology } from '@barnabas/streams';
import type { Minute, Sample } from './sample.js';

const MINUTE_MS = 60_000;
/** The grace period for late samples. */
const GRACE_MS = 10_000;
/** An alert is raised when more than this fraction of a minute's requests fails. */
const MAX_ERROR_RATE = 0.1;
const MIN_REQUESTS = 20;

const text = Serdes.string;
export const samples = { key: text, value: Serdes.json<Sample>() };
export const minutes = { key: text, value: Serdes.json<Minute>() };

export function metricsTopology(): Topology {
  const builder = new StreamsBuilder().addStateStore(Stores.keyValueStore('raised', text, text));
  const byMinute = builder
    .stream('process-metrics', samples)
    .groupByKey()
    .windowedBy(TimeWindows.ofSizeAndGrace(MINUTE_MS, GRACE_MS))
    .aggregate((): Minute => ({ samples: 0, cpuPercent: 0, memoryMb: 0, requests: 0, errors: 0 }), addSample, {
      name: 'service-minutes',
      value: minutes.value,
    })
    .toStream(({ key, window }) => `${key}@${window.start}`);
  byMinute.to('service-minutes', minutes);

  byMinute
    .selectKey((minute) => minute.slice(0, minute.indexOf('@')))
    .repartition({ ...minutes, name: 'by-service' })
    .processValues(() => new ErrorAlerts(), { stores: ['raised'] })
    .to('alerts', { key: text, value: text });
  return builder.build();
}

/** Averages CPU and memory usage, and sums the request and error counts. */
function addSample(_service: string, sample: Sample, minute: Minute): Minute {
  const count = minute.samples + 1;
  const average = (before: number, value: number) => before + (value - before) / count;
  return {
    samples: count,
    cpuPercent: average(minute.cpuPercent, sample.cpuPercent),
    memoryMb: average(minute.memoryMb, sample.memoryMb),
    requests: minute.requests + sample.requests,
    errors: minute.errors + sample.errors,
  };
}

/** Emits one alert when a service starts failing, and one when it recovers. */
class ErrorAlerts implements Processor<string, Minute, string, string> {
  #context: ProcessorContext<string, string> | undefined;

  init(context: ProcessorContext<string, string>): void {
    this.#context = context;
  }

  process(record: StreamRecord<string, Minute>): void {
    const { requests, errors } = record.value;
    if (requests < MIN_REQUESTS) return;
    const raised = this.#context?.getStateStore<KeyValueStore<string, string>>('raised');
    const [wasFailing, isFailing] = [raised?.get(record.key) === 'yes', errors / requests > MAX_ERROR_RATE];
    if (wasFailing === isFailing) return;
    raised?.put(record.key, isFailing ? 'yes' : 'no', record.timestamp);
    const rate = `${Math.round((100 * errors) / requests)}% of requests are failing`;
    this.#context?.forward(record.withValue(isFailing ? rate : 'recovered'));
  }
}
