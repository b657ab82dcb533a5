import { onMethod } from '@barnabas/client/testing';
import { FakeClusterCli } from '../test-kit/fake-cluster-cli.js';
import { openInput } from '../test-kit/captured-terminal.js';

let cli: FakeClusterCli;
beforeEach(() => {
  cli = new FakeClusterCli({ brokers: 1, topics: { t: 1 } });
});
afterEach(() => cli.close());

const never = new Promise<void>(() => undefined);

/** Interrupts the command when it sends a request that never gets a response. */
async function interruptedAt(method: string, argv: readonly string[]): Promise<readonly [number, string]> {
  const interruption = new AbortController();
  const hold = onMethod(method, { kind: 'hold', until: never });
  cli.cluster.intercept((call) => {
    const held = hold(call);
    if (held !== undefined) setImmediate(() => interruption.abort());
    return held;
  });
  const stdin = openInput();
  stdin.write('a\n');
  const { code, err } = await cli.run(argv, { interrupted: interruption.signal, stdin });
  return [code, err];
}

const INTERRUPTED_MESSAGE = 'barnabas: Interrupted before completion\n';

test.each([
  ['GetMetadata', ['topics', 'list'], INTERRUPTED_MESSAGE],
  ['DescribeCluster', ['cluster', 'health'], INTERRUPTED_MESSAGE],
  // Following a topic never finishes, so an interrupt is a normal stop.
  ['ListOffsets', ['consume', 't', '--from-beginning'], ''],
  ['CreateTopics', ['topics', 'create', 'new'], INTERRUPTED_MESSAGE],
])(
  'while the request %s is unanswered, Ctrl-C stops the command %j',
  async (method, argv, output) => {
    expect(await interruptedAt(method, argv)).toEqual([130, output]);
  },
  30_000,
);

test('Ctrl-C stops produce, which reports the unacknowledged records', async () => {
  const [code, err] = await interruptedAt('ProduceStream', ['produce', 't', '--linger-ms', '0']);
  expect(err).toContain('(0 of 1 records were acknowledged) [REQUEST_TIMED_OUT]');
  expect(code).toBe(130);
}, 30_000);
