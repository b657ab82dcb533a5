import { MemoryBudget } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/system';
import { TaskThread } from '@barnabas/common/task-thread';
import { register } from './registration.js';
import type { Registration } from './registration.js';
import { SchemaWork } from './schema-work.js';
import { RegistryState } from './state.js';

const pause = jest.spyOn(systemTimers.slicer, 'pause').mockResolvedValue(undefined);
const work = new SchemaWork(systemTimers, MemoryBudget.unlimited(systemTimers));
const inThread = jest.spyOn(TaskThread.prototype, 'run');
let state: RegistryState;
beforeEach(() => {
  state = new RegistryState(work);
  jest.clearAllMocks();
});
afterAll(() => work.close());

async function add(schema: object, more: Partial<Registration> = {}): Promise<number> {
  const given: Registration = { subject: 's', type: 'JSON', references: [], text: JSON.stringify(schema), ...more };
  const { records, answer } = await work.serve(
    (current: RegistryState) => register(current, given),
    async (decide) => decide(state),
  );
  for (const { key, value } of records) state.apply(Buffer.from(key), value === null ? null : Buffer.from(value));
  return answer.id;
}

test('large schemas are parsed and compared in a thread, with the usual results and errors', async () => {
  const large = (type: string) => ({ type, description: 'x'.repeat(20_000) });
  expect(await add(large('integer'))).toBe(1);
  expect(inThread).toHaveBeenCalledTimes(1);
  expect([await add(large('number')), await add(large('integer'), { subject: 'other' })]).toEqual([2, 1]);
  await expect(add(large('string'))).rejects.toMatchObject({ facts: { registryCode: 409 } });
  await expect(add(large('unknown'))).rejects.toMatchObject({ facts: { registryCode: 42201 } });
});

test('of small schemas, only a long comparison goes to the thread', async () => {
  const choices = (length: number) => ({ oneOf: Array.from({ length }, (_, index) => ({ const: index })) });
  expect([await add(choices(100)), await add(choices(101))]).toEqual([1, 2]);
  expect(inThread.mock.calls).toMatchObject([['perform', { kind: 'problems' }, { bytes: expect.any(Number) }]]);
});

test('a comparison with many versions pauses, and misses none', async () => {
  for (let maximum = 0; maximum < 20; maximum++) await add({ type: 'integer', maximum });
  expect(pause).not.toHaveBeenCalled();
  const key = '{"keytype":"CONFIG","subject":"s","magic":0}';
  state.apply(Buffer.from(key), Buffer.from('{"compatibilityLevel":"BACKWARD_TRANSITIVE"}'));
  await expect(add({ type: 'string' })).rejects.toThrow(/(?:version \d+[^;]*(?:; |$)[^;]*?){20}/);
  expect(pause).toHaveBeenCalled();
});

test('a task is skipped if its caller has gone before its turn', async () => {
  const text = JSON.stringify({ description: 'y'.repeat(20_000) });
  const call = new AbortController();
  const served = work.serve(
    (current: RegistryState) => register(current, { subject: 's', type: 'JSON', references: [], text }),
    async (decide) => decide(state),
    call,
  );
  call.abort(new Error('timed out'));
  await expect(served).rejects.toThrow('timed out');
  await expect(inThread.mock.results[0]?.value).rejects.toThrow('timed out');
});
