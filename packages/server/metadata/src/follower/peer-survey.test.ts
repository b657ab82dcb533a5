import { BarnabasError, v1 } from '@barnabas/protocol';
import { isolationOf, PeerSurvey } from './peer-survey.js';
import type { Contact, PeerReports, PeerSurveyOptions } from './peer-survey.js';

const peer = (metadataOffset: number, fenced: boolean, controllerId = -1) => ({
  metadataOffset,
  controllerId,
  brokers: [v1.Broker.create({ id: 1, fenced })],
});

test.each<[string, Contact, PeerReports['brokers'], boolean]>([
  ['the controllers are gone', 'absent', [peer(5, false)], false],
  ['the controllers are gone, and a peer got their last record', 'absent', [peer(6, false)], false],
  ['the controllers are silent for everybody', 'silent', [peer(5, false)], false],
  ['a peer has older metadata', 'silent', [peer(4, true)], false],
  ['the cluster has continued', 'absent', [peer(6, true, 0)], true],
  ['the cluster has continued, and a minority controller responds', 'responding', [peer(6, true, 0)], true],
  ['nothing responds', 'absent', [], true],
])('isolation of a broker and a gateway when %s', (_, contact, brokers, expected) => {
  const peers: Contact[] = [brokers.length > 0 ? 'responding' : 'absent'];
  for (const id of [1, undefined])
    expect(isolationOf({ controllers: [contact], peers, brokers }, 5, id) !== undefined).toBe(expected);
});

const CONTACTS: Readonly<Record<string, Contact>> = { R: 'responding', A: 'absent', S: 'silent' };
const contactsOf = (letters: string): Contact[] => [...letters].flatMap((letter) => CONTACTS[letter] ?? []);

// Each letter is a node: Responding, Absent or Silent. The broker under test is the first broker.
test.each<[string, string, string, 'neither' | 'broker' | 'both']>([
  ['only the controllers have stopped', 'AAA', 'RRR', 'neither'],
  ['only the controllers have lost power', 'RSS', 'RRR', 'neither'],
  ['the controllers and a broker have stopped', 'RAA', 'RRA', 'neither'],
  ['the controllers have stopped, and a broker has lost power', 'AAA', 'RRS', 'neither'],
  ['the controllers are electing a leader', 'RRS', 'RSS', 'neither'],
  ['a broker is cut off with a controller', 'RSS', 'RSS', 'both'],
  ['a broker is cut off with a controller, and from DNS', 'RAA', 'RAA', 'both'],
  ['two of five brokers are cut off', 'SSS', 'RRSSS', 'both'],
  ['two of three brokers are cut off with a controller', 'RSS', 'RRS', 'both'],
  ['one of two brokers is cut off with a controller', 'RSS', 'RS', 'both'],
  ['the cluster is split evenly', 'RRSS', 'RRSS', 'both'],
  ['two brokers have lost their controllers', 'S', 'RR', 'neither'],
  ['the quorum and one of six brokers are silent', 'RSS', 'RRRRRS', 'broker'],
  ['the controllers of a sole broker have stopped', 'AAA', 'R', 'neither'],
  ['most controllers of a sole broker have stopped', 'AAS', 'R', 'neither'],
  ['a sole broker is cut off', 'ASS', 'R', 'broker'],
  ['a sole broker is cut off with a controller', 'RSS', 'R', 'broker'],
])('isolation when %s', (_, voters, all, isolated) => {
  const reports = { controllers: contactsOf(voters), brokers: [] };
  expect({
    broker: isolationOf({ ...reports, peers: contactsOf(all.slice(1)) }, 5, 1) !== undefined,
    gateway: isolationOf({ ...reports, peers: contactsOf(all) }, 5, undefined) !== undefined,
  }).toEqual({ broker: isolated !== 'neither', gateway: isolated === 'both' });
});

// Each letter is a broker: Responding, Absent, Silent, or Fenced and absent.
test.each([
  ['AAA', true],
  ['RSS', true],
  ['RRS', false],
  ['RS', false],
  ['RFF', false],
  ['FFF', false],
])('a gateway that reaches the quorum and the brokers %s is isolated: %s', async (initial, isIsolated) => {
  let letters = initial;
  let nowMs = 0;
  const brokers = [...letters].map((letter, id) => ({
    id,
    fenced: letter === 'F',
    endpoints: [{ listener: 'CLIENT', host: 'broker', port: id }],
  }));
  const check = async (letter: string | undefined): Promise<void> => {
    if (letter !== 'R') throw new BarnabasError(letter === 'S' ? 'REQUEST_TIMED_OUT' : 'NETWORK_EXCEPTION', 'failed');
  };
  const survey = new PeerSurvey({
    source: { image: { brokers: new Map(brokers.map((broker) => [broker.id, broker])) } },
    toBrokers: {
      channel: (address: string) => ({ client: () => ({ check: () => check(letters[Number(address.at(-1))]) }) }),
    },
    clock: { monotonic: () => nowMs },
  } as unknown as PeerSurveyOptions);
  const isIsolatedAfter = async (seconds: number): Promise<boolean> => {
    for (let left = seconds; left > 0; left--) {
      survey.isolationFromBrokers();
      await new Promise(setImmediate);
      nowMs += 1_000;
    }
    return survey.isolationFromBrokers() !== undefined;
  };
  // Brokers that are down are fenced within this time.
  expect(await isIsolatedAfter(12)).toBe(false);
  expect(await isIsolatedAfter(5)).toBe(isIsolated);
  letters = 'RRR';
  expect(await isIsolatedAfter(5)).toBe(false);
});
