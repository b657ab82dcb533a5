/** The Streams application of the drill: `node order-totals.js BOOTSTRAP STATE_DIR` sums the amounts of each user. */
import { Serdes, Streams, StreamsBuilder } from '@barnabas/streams';

async function main(bootstrap: string, stateDir: string): Promise<void> {
  const text = Serdes.string;
  const builder = new StreamsBuilder();
  builder
    .stream('orders')
    .groupBy((_key, order) => (JSON.parse(order) as { user: string }).user, { key: text, value: text })
    .aggregate(
      () => 0,
      (_user, order, total) => total + (JSON.parse(order) as { amount: number }).amount,
      { name: 'totals' },
    )
    .toStream()
    .mapValues(String)
    .to('totals');
  const streams = new Streams(builder.build(), {
    applicationId: 'order-totals',
    client: { bootstrap },
    stateDir,
    processingGuarantee: 'exactly_once_v2',
    numStandbyReplicas: 1,
  });
  await streams.start();
  const stop = () => void streams.close().then(() => process.exit(0));
  process.once('SIGTERM', stop);
  process.stdin.once('end', stop).resume();
  console.log('{}');
}

void main(process.argv[2] ?? '', process.argv[3] ?? '');
