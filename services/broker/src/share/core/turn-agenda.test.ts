import { TurnAgenda } from './turn-agenda.js';

test('a busy group is visited alone, except at the deadline of another and once a second', () => {
  const agenda = new TurnAgenda();
  const fullTurns: number[] = [];
  for (let nowMs = 0; nowMs < 2_000; nowMs++) {
    agenda.add(nowMs === 1_500 ? undefined : 'busy');
    const groupIds = agenda.beginTurn(nowMs);
    if (groupIds === undefined) fullTurns.push(nowMs);
    else expect([...groupIds]).toEqual(['busy']);
    agenda.endTurn(nowMs === 0 ? 300 : nowMs + 30_000);
  }
  expect(fullTurns).toEqual([0, 300, 1_300, 1_500]);
});
