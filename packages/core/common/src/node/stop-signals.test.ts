import { onStopSignal } from './stop-signals.js';

afterEach(() => jest.restoreAllMocks());

test.each([
  { signals: ['SIGHUP', 'SIGHUP', 'SIGHUP'], exits: [] },
  { signals: ['SIGTERM', 'SIGHUP'], exits: [] },
  { signals: ['SIGHUP', 'SIGTERM'], exits: [] },
  { signals: ['SIGINT', 'SIGINT'], exits: [] },
  { signals: ['SIGINT', 'SIGINT', 'SIGINT'], exits: [[130]] },
  { signals: ['SIGBREAK'], exits: [] },
  { signals: ['SIGTERM', 'SIGINT'], exits: [[130]] },
] as const)(
  'the signal sequence $signals starts one graceful shutdown, and forces the exit codes $exits',
  ({ signals, exits }) => {
    const exit = jest.spyOn(process, 'exit').mockImplementation(() => undefined as never);
    // Signals arrive 200 ms apart.
    let nowMs = 0;
    jest.spyOn(performance, 'now').mockImplementation(() => (nowMs += 200));
    const onStop = jest.fn();
    const before = process.listenerCount('SIGHUP');
    const release = onStopSignal(onStop);
    for (const signal of signals) process.emit(signal, signal);
    release();
    expect(onStop.mock.calls).toEqual([[signals[0]]]);
    expect(exit.mock.calls).toEqual(exits);
    expect(process.listenerCount('SIGHUP')).toBe(before);
  },
);
