import { TurnGate } from './turn-gate.js';

test('admits 50 callers in a turn, in order of arrival', async () => {
  const endOfTurn: (() => void)[] = [];
  const gate = new TurnGate({ after: () => ({ cancel: () => {} }), afterIo: (callback) => endOfTurn.push(callback) });
  const admitted: number[] = [];
  const arrive = async (caller: number): Promise<void> => {
    await gate.enter();
    admitted.push(caller);
  };
  const counts = [];
  for (let caller = 0; caller < 120; caller++) void arrive(caller);
  for (let turn = 0; turn < 3; turn++) {
    void arrive(120 + turn);
    await Promise.resolve();
    counts.push(admitted.length);
    for (const callback of endOfTurn.splice(0)) callback();
  }
  expect(counts).toEqual([50, 100, 123]);
  expect(admitted).toEqual([...admitted.keys()]);
  expect([gate.enter(), endOfTurn]).toEqual([undefined, []]);
});
