/** The spans of a produce request that a collector receives: client, gateway, broker and consumer. */
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { RunningNode } from '@barnabas/node';
import { BarnabasClient, OtlpTracer } from '@barnabas/client';
import { v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import { addressOf, Nodes, readAll, until } from '../support/nodes';

interface Found {
  readonly service: string;
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
}
interface Sent {
  readonly resourceSpans: readonly {
    readonly resource: { readonly attributes: readonly [{ readonly value: { readonly stringValue: string } }] };
    readonly scopeSpans: readonly { readonly spans: readonly Omit<Found, 'service'>[] }[];
  }[];
}

const TRACE = '0af7651916cd43dd8448eb211c80319c';
const results: Found[] = [];
let collector: Server;
let nodes: Nodes;
let broker: RunningNode;
let gateway: RunningNode;
let endpoint: string;

beforeAll(async () => {
  collector = createServer((request, response) => {
    const parts: Buffer[] = [];
    request.on('data', (part: Buffer) => parts.push(part));
    request.on('end', () => {
      const { resourceSpans } = JSON.parse(Buffer.concat(parts).toString()) as Sent;
      for (const { resource, scopeSpans } of resourceSpans) {
        const service = resource.attributes[0].value.stringValue;
        for (const { spans } of scopeSpans) results.push(...spans.map((span) => ({ ...span, service })));
      }
      response.end('{}');
    });
  });
  await new Promise<void>((resolve) => collector.listen(0, '127.0.0.1', resolve));
  endpoint = `http://127.0.0.1:${(collector.address() as AddressInfo).port}`;
  nodes = new Nodes();
  const config = { 'barnabas.tracing.endpoint': endpoint, 'barnabas.tracing.sample.ratio': 0 };
  const controller = await nodes.start({ name: 'controller', roles: ['controller'], config });
  const voters = { 'controller.quorum.voters': `1@${addressOf(controller, 'controller')}`, ...config };
  broker = await nodes.start({ name: 'broker', roles: ['broker'], config: voters });
  gateway = await nodes.start({ name: 'gateway', roles: ['gateway'], config: voters });
});
afterAll(async () => {
  await nodes?.close();
  await new Promise((resolve) => collector.close(resolve));
});

const spanOf = (service: string, name: string, traceId: string) =>
  results.find((span) => span.service === service && span.name === name && span.traceId === traceId);

test('a record from the TypeScript client is traced through the producer, the leader and the consumer', async () => {
  const tracer = new OtlpTracer({ endpoint, serviceName: 'shop' });
  const client = new BarnabasClient({ bootstrap: broker.bootstrap ?? '', environment: { tracer } });
  try {
    await client.admin().createTopics([{ name: 'clicks', partitions: 1 }]);
    await client.producer().send({ topic: 'clicks', value: 'v', headers: { other: 'one' } });
    await readAll(client, 'clicks', 1);
  } finally {
    await client.close();
    await tracer.close();
  }
  const sent = results.find(({ name }) => name === 'send clicks');
  const traceId = sent?.traceId ?? '';
  await until(async () => spanOf('barnabas-broker', 'produce clicks', traceId) !== undefined);
  const produced = spanOf('barnabas-broker', 'produce clicks', traceId);
  expect(produced?.parentSpanId).toBe(sent?.spanId);
  expect(spanOf('barnabas-broker', 'write', traceId)?.parentSpanId).toBe(produced?.spanId);
  expect(spanOf('shop', 'receive clicks', traceId)?.parentSpanId).toBe(sent?.spanId);
  expect(BigInt(sent?.endTimeUnixNano ?? 0) >= BigInt(produced?.startTimeUnixNano ?? 0)).toBe(true);
});

test('trace context in gRPC metadata propagates through gateway and broker into the record header', async () => {
  const connector = createConnector();
  const service = connector.channel(gateway.bootstrap ?? '').client(v1.LogServiceDefinition);
  const records = { records: [v1.Record.create({ value: Buffer.from('v') })] };
  const entry = v1.ProduceEntry.create({ topic: 'orders', payload: { $case: 'records', records } });
  const request = v1.ProduceRequest.create({ entries: [entry] });
  await service.produce(request, { headers: { traceparent: `00-${TRACE}-b7ad6b7169203331-01` } });
  // The caller sends no trace context, and sample.ratio is 0, so this call is not traced.
  await service.produce(request, { headers: { traceparent: `00-${TRACE.replace('0', '1')}-b7ad6b7169203331-00` } });
  await service.produce(request);
  connector.close();

  await until(async () => spanOf('barnabas-broker', 'write', TRACE) !== undefined);
  await until(async () => spanOf('barnabas-gateway', 'produce orders', TRACE) !== undefined);
  const atGateway = spanOf('barnabas-gateway', 'produce orders', TRACE);
  expect(atGateway?.parentSpanId).toBe('b7ad6b7169203331');
  expect(spanOf('barnabas-broker', 'produce orders', TRACE)?.parentSpanId).toBe(atGateway?.spanId);
  expect(results.filter(({ name }) => name === 'produce orders')).toHaveLength(2);

  const consumer = nodes.client(broker).consumer();
  await consumer.assign([{ topic: 'orders', partition: 0, position: 'earliest' }]);
  const headers: string[][] = [];
  for await (const record of consumer) {
    headers.push(
      record.headers.map(({ key, value }) => `${key}=${value === null ? '' : Buffer.from(value).toString()}`),
    );
    if (headers.length === 3) break;
  }
  await consumer.close();
  expect(headers).toEqual([[`traceparent=00-${TRACE}-${atGateway?.spanId}-01`], [], []]);
});
