import { silentLogger, VirtualTime, watchSecret } from './index.js';

test('applies each new secret once, and reports an unusable one once', async () => {
  const timers = new VirtualTime();
  const events: unknown[] = [];
  let secret = 'first';
  const watch = watchSecret({
    what: 'passwords',
    initial: secret,
    read: () => secret,
    apply: (value) => {
      if (value === '') throw new Error('the file is empty');
      events.push(value);
    },
    timers,
    logger: { ...silentLogger, warn: (_, facts) => events.push(facts['reason']) },
  });
  const replaceWith = async (...values: string[]) => {
    for (secret of values) {
      timers.advance(5_000);
      await new Promise(setImmediate);
    }
  };
  await replaceWith('first', '', '', 'second', 'second', '', 'second');
  watch.cancel();
  await replaceWith('third');
  expect(events).toEqual(['the file is empty', 'second', 'the file is empty']);
});
