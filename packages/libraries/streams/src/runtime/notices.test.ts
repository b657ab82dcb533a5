/** The messages that an application logs by default. */
import type { GroupDescription } from '@barnabas/client';
import { silentLogger } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { GoneInputs } from './gone-inputs.js';
import { noticesOf, tellOfFailure } from './notices.js';
import { OtherPrograms } from './other-programs.js';
import { reachCluster } from './reach-cluster.js';

const said: string[] = [];
const notices = { warn: (text: string) => void said.push(text), error: (text: string) => void said.push(text) };

beforeEach(() => {
  said.length = 0;
});

test('logs a failure and sets a non-zero exit status', () => {
  const before = process.exitCode;
  tellOfFailure(notices, 'shouts', new Error('a step threw'));
  const code = process.exitCode;
  process.exitCode = before;
  expect([code, said]).toEqual([1, ['shouts has stopped: a step threw']]);
});

test('sends notices to the application’s logger if it has one', () => {
  const logger = { ...silentLogger, warn: (text: string) => void said.push(text) };
  const environment = { logger } as never;
  noticesOf({ client: { environment } }).warn('one', 'two');
  expect(said).toEqual(['one']);
});

test('warns once of another program with the same application id and different topics', async () => {
  const member = (...topics: string[]) => ({
    clientId: 'shop',
    clientHost: 'here',
    subscription: { topics, pattern: '' },
  });
  let members = [member('apples', 'shop-counts-repartition')];
  const group = async () => ({ members }) as unknown as GroupDescription;
  const others = new OtherPrograms('shop', group, notices);
  await others.look(['shop-counts-repartition', 'apples']);
  expect(said).toEqual([]);
  members = [...members, member('pears', 'shop-counts-repartition')];
  await others.look(['apples', 'shop-counts-repartition']);
  await others.look(['apples', 'shop-counts-repartition']);
  expect(said).toEqual([
    'Another program uses the application id shop: shop at here reads pears, shop-counts-repartition, but this instance reads apples, shop-counts-repartition',
  ]);
});

test('warns once of a deleted topic until it exists again', async () => {
  let topics: readonly string[] = ['apples'];
  const gone = new GoneInputs('shop', () => Promise.resolve(topics), notices);
  for (const now of [['apples'], [], [], ['apples'], []]) {
    topics = now;
    await gone.look(['apples']);
  }
  const text = 'Input topic apples of application shop no longer exists';
  expect(said).toEqual([text, text]);
});

test('warns of an unresponsive cluster with its address', async () => {
  const describeCluster = () => Promise.reject(new BarnabasError('NETWORK_EXCEPTION', 'refused'));
  const reaching = reachCluster({ describeCluster }, { bootstrap: ['a:1', 'b:2'] });
  await expect(reaching).rejects.toMatchObject({
    errorName: 'NETWORK_EXCEPTION',
    message: 'Cannot connect to the cluster at a:1,b:2: refused. Start the cluster, or correct client.bootstrap.',
  });
});

test('reports rejected credentials as an authentication failure', async () => {
  const describeCluster = () => Promise.reject(new BarnabasError('SASL_AUTHENTICATION_FAILED', 'wrong password'));
  await expect(reachCluster({ describeCluster }, { bootstrap: 'a:1' })).rejects.toThrow(
    'a:1: wrong password. Set sasl.username and sasl.password in client.security',
  );
});
