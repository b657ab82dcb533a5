import type { BrokerDescription, QuorumDescription, QuorumReplica, TopicDescription } from '../admin/cluster-types.js';
import { diagnose, faultToleranceOf } from './diagnose.js';
import type { ClusterFacts } from './diagnose.js';

interface Layout {
  /** The place of each voter and broker, as `machine` or `machine/zone`. Their ids count from 1. */
  readonly voters?: string;
  readonly brokers?: string;
  readonly observers?: readonly number[];
  readonly fenced?: readonly number[];
  readonly decommissioned?: readonly number[];
  readonly replicas?: readonly number[];
  readonly adding?: readonly number[];
  readonly minIsr?: number;
}

function cluster(layout: Layout): ClusterFacts {
  const { voters = 'a b c', brokers = 'a b c', observers = [], fenced = [] } = layout;
  const { replicas = [1, 2, 3], adding = [], decommissioned = [], minIsr = 2 } = layout;
  const placesOf = (text: string) =>
    text.split(' ').map((place, index) => {
      const [machine, rack] = place.split('/');
      return { id: index + 1, machine, rack };
    });
  const replica = (id: number) => ({ id, lastContactMs: 0 }) as QuorumReplica;
  const members = { voters: placesOf(voters).map(({ id }) => replica(id)), observers: observers.map(replica) };
  const partition = { partition: 0, leader: 1, replicas, isr: replicas, addingReplicas: adding };
  return {
    brokers: placesOf(brokers).map(
      ({ rack = '', ...place }) =>
        ({
          ...place,
          rack,
          fenced: fenced.includes(place.id),
          decommissioning: decommissioned.includes(place.id),
        }) as BrokerDescription,
    ),
    quorum: { leaderId: 1, ...members } as unknown as QuorumDescription,
    quorumError: undefined,
    nodes: placesOf(voters).map((place) => ({ ...place, role: 'controller', address: '', version: '' })),
    topics: [{ name: 't', partitions: [partition] } as unknown as TopicDescription],
    minIsr: new Map([['t', minIsr]]),
  };
}

const quorumOn = (place: string): string => `2 controllers (1, 2) of 3 ${place}: its loss would stop the quorum`;
const writesOn = (place: string): string =>
  `1 partition (t-0) would reject writes with acks=all after the loss of ${place}`;

test.each<[string, Layout, readonly string[]]>([
  ['every node has its own machine', {}, []],
  ['two voters share a machine', { voters: 'a a b' }, [quorumOn('on machine a')]],
  ['two of five voters share a machine', { voters: 'a a b b c' }, []],
  ['two replicas share a machine', { brokers: 'a b b' }, [writesOn('machine b')]],
  ['one replica is enough for writes', { brokers: 'a b b', minIsr: 1 }, []],
  ['only the controllers have other machines', { brokers: 'd d d' }, [writesOn('machine d')]],
  ['a move has not finished', { brokers: 'a b b c', replicas: [1, 2, 3, 4], adding: [4] }, [writesOn('machine b')]],
  ['voters share a zone', { voters: 'd/x e/x f/y', brokers: 'a/x b/y c/z' }, [quorumOn('in zone x')]],
  ["voters share their brokers' zone", { brokers: 'a/x b/x c/y' }, [quorumOn('in zone x'), writesOn('zone x')]],
  ['a zone is one machine', { voters: 'a a b', brokers: 'a/x b/y c/z' }, [quorumOn('on machine a')]],
  ['there is one zone', { brokers: 'a/x b/x c/x' }, []],
  ['there is one machine', { voters: 'a a a', brokers: 'a/x a/x a/y' }, []],
  ['an observer is deliberate', { observers: [4] }, []],
  [
    'a voter was removed',
    { voters: 'a b c d', observers: [5] },
    ['1 controller (5) not voting: the quorum tolerates one failure fewer than it could'],
  ],
])('findings when %s', (_, layout, expected) => {
  expect(faultToleranceOf(cluster(layout)).findings.map(({ text }) => text)).toEqual(expected);
});

test.each<[string, Layout, string]>([
  ['a sole controller', { voters: 'c' }, 'of 1 on machine c'],
  ['a sole replica', { replicas: [2] }, writesOn('machine b')],
  ['writes that need every replica', { minIsr: 3 }, writesOn('machine a')],
  ['a missing voter on one machine', { voters: 'a a', brokers: 'a a a', observers: [3] }, '(3) not voting'],
])('%s is a note, and leaves the cluster healthy', (_, layout, text) => {
  const facts = cluster(layout);
  const { notes, toleratesMachineLoss } = faultToleranceOf(facts);
  expect([diagnose(facts), notes[0]?.text, toleratesMachineLoss]).toEqual([[], expect.stringContaining(text), false]);
});

test('a cluster tolerates the loss of a machine only if all machines are known', () => {
  expect(faultToleranceOf(cluster({})).toleratesMachineLoss).toBe(true);
  expect(faultToleranceOf({ ...cluster({}), nodes: [] }).toleratesMachineLoss).toBe(false);
  expect(faultToleranceOf(cluster({ voters: 'a a a', brokers: 'a a a' })).toleratesMachineLoss).toBe(false);
});

test.each<[string, Layout, string]>([
  ['another machine has a broker', { brokers: 'a a b c' }, 'spread the replicas'],
  ['there are two machines', { brokers: 'a a b' }, 'add 1 broker, on a machine without a broker'],
  ['the other broker is decommissioned', { brokers: 'a a b c', decommissioned: [4] }, 'add 1 broker,'],
  ['the other machine has too few brokers', { brokers: 'a a a b', replicas: [1, 2, 3, 4] }, 'add 1 broker,'],
  ['all brokers share a machine', { brokers: 'a a a' }, 'add 2 brokers, each on a machine'],
])('the advice for shared replicas when %s', (_, layout, advice) => {
  expect(faultToleranceOf(cluster(layout)).findings[0]?.advice).toContain(advice);
});

test('the removal of a lost broker is advised only if its replicas can move', () => {
  const adviceFor = (brokers: string) => diagnose(cluster({ brokers, fenced: [3] }))[0]?.advice;
  expect(adviceFor('a b c')).not.toContain('unregister');
  expect(adviceFor('a b c d')).toContain('"barnabas brokers decommission 3", then "barnabas brokers unregister 3"');
});

test('the advice for one lost broker does not remove another that is fenced too', () => {
  const [finding] = diagnose(cluster({ brokers: 'a b c d e', fenced: [3, 4] }));
  expect(finding?.advice).toContain('"barnabas brokers decommission ID", then "barnabas brokers unregister ID"');
});
