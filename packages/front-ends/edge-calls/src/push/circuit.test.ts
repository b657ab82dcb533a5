import type { Outcome } from '../targets/target.js';
import { Circuit } from './circuit.js';
import type { Ending } from './circuit.js';

function closedCircuit() {
  const circuit = new Circuit();
  circuit.onProbe('connect', 'ok');
  const end = (id: string, outcome: Outcome, rest: Partial<Ending> = {}) =>
    circuit.onEnd({ id, outcome, isProbeUp: true, wasAlone: false, isTrial: false, ...rest });
  return { circuit, end };
}

test.each([
  ['unreachable', 'connect'],
  ['forbidden', 'connect'],
  ['refused', 'request'],
  ['unavailable', 'request'],
  ['stalled', 'request'],
  ['interrupted', 'request'],
] as const)('%s from a target that is down is no attempt, and a %s probe ends it', (outcome, check) => {
  const { circuit, end } = closedCircuit();
  expect([end('a', outcome, { isProbeUp: false, wasAlone: true }), circuit.check]).toEqual([false, check]);
  circuit.onProbe(check, 'unavailable');
  expect(circuit.check).toBe(check);
  circuit.onProbe(check, 'final');
  expect(circuit.check).toBeUndefined();
});

test('CI1: one record that is always unavailable uses its attempts, and leaves the circuit closed', () => {
  const { circuit, end } = closedCircuit();
  for (let attempt = 0; attempt < 20; attempt++) expect(end('a', 'unavailable')).toBe(true);
  expect(circuit.check).toBeUndefined();
});

test('CI2: many unavailable records open the circuit although probes succeed, until a trial succeeds', () => {
  const { circuit, end } = closedCircuit();
  const ids = [...'abcdefgh'];
  expect(ids.map((id) => end(id, 'unavailable')).at(-1)).toBe(false);
  circuit.onProbe('request', 'ok');
  expect([circuit.check, end('a', 'unavailable', { isTrial: true, wasAlone: true })]).toEqual(['trial', false]);
  expect([circuit.chooseTrial([...ids, 'good']), circuit.chooseTrial([...ids, 'good'])]).toEqual([0, 8]);
  end('good', 'ok', { isTrial: true });
  expect(ids.map((id) => end(id, 'unavailable'))).toEqual(ids.map(() => true));
});

test('CI3: only the record that crashes the target by itself is charged', () => {
  const { circuit, end } = closedCircuit();
  for (let crash = 0; crash < 2; crash++) {
    expect(circuit.needsIsolation('poison')).toBe(false);
    expect(['poison', 'good'].map((id) => end(id, 'interrupted', { isProbeUp: false }))).toEqual([false, false]);
    circuit.onProbe('request', 'ok');
  }
  expect(['poison', 'good'].map((id) => circuit.needsIsolation(id))).toEqual([true, true]);
  expect(end('poison', 'interrupted', { isProbeUp: false, wasAlone: true })).toBe(true);
  end('good', 'ok');
  expect(circuit.needsIsolation('good')).toBe(false);
});
