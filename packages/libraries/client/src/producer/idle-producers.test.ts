/** An application that creates a producer for each record. */
import { Harness } from '../testing/harness.js';

test('idle producers release their resources, and work again when they are used', async () => {
  const harness = new Harness({ topics: { t: 1 } });
  const { client } = harness;
  const onChange = client.router.onChange.bind(client.router);
  let listeners = 0;
  jest.spyOn(client.router, 'onChange').mockImplementation((listener) => {
    const stop = onChange(listener);
    listeners++;
    return () => {
      listeners--;
      stop();
    };
  });
  const first = client.producer();
  await harness.run(first.send({ topic: 't', value: 'first' }));
  const perProducer = listeners;
  for (let n = 0; n < 100; n++) await harness.run(client.producer().send({ topic: 't', value: 'v' }));
  expect(listeners).toBeLessThanOrEqual(32 * perProducer);
  const last = first.send({ topic: 't', value: 'last' });
  await harness.run(client.close());
  expect((await last).offset).toBe(101);
  await harness.close();
});
