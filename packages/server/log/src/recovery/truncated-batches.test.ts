/** Recorded truncations never take an intact log offline. */
import { SeededRandom } from '@barnabas/common';
import { MemoryObjects } from '@barnabas/store';
import { runs } from '../../../../../test/support/run-count.js';
import { ORDERS, permitFor, readAll, TOPIC_ID, World } from '../test-support.js';

describe.each([0, 1 << 20])('with a journal of %d bytes', (journalBytes) => {
  it.each(['open', 'closed'])('a log that is deleted while %s and copied again survives a power cut', async (state) => {
    const world = new World({ limits: { journalBytes } });
    const log = await world.open();
    await world.append(log, ['a']).stable;
    await log.truncateTo(0, permitFor(log));
    if (state === 'closed') await world.stop();
    await (await world.manager()).deleteLog(TOPIC_ID, ORDERS.partition, { permit: permitFor(ORDERS) });
    await world.append(await world.open(), ['a']).stable;
    world.crash();
    expect(await readAll(await world.open())).toEqual(['a']);
  });

  it.each([...Array(runs(20)).keys()])(
    'a tiered log opens after power cuts during truncations and during appends of the same epochs (seed %d)',
    async (seed) => {
      const config = { segmentBytes: 250, remoteStorageEnable: true, localRetentionBytes: 0 };
      const random = new SeededRandom(seed);
      const world = new World({ limits: { journalBytes }, objects: new MemoryObjects() });
      let log = await world.open(config);
      const append = (): Promise<unknown> =>
        world.append(log, [`${log.logEndOffset}`], { leaderEpoch: Math.floor(log.logEndOffset / 5) }).stable;
      for (let round = 0; round < 8; round++) {
        for (let batches = random.below(8); batches >= 0; batches--) await append();
        if (random.below(3) === 0) {
          await log.tier?.copy({ maxOffset: log.logEndOffset, pace: () => Promise.resolve() });
          await log.tier?.applyLocalRetention({ now: world.time.now(), highWatermark: log.logEndOffset });
        }
        const truncation = log.truncateTo(random.below(log.logEndOffset), permitFor(log));
        const isDuringAppend = random.below(2) === 0;
        if (isDuringAppend) await truncation;
        void Promise.allSettled([isDuringAppend ? append() : truncation]);
        for (let steps = random.below(2 ** random.below(10)); steps > 0; steps--) await Promise.resolve();
        world.crash({ random });
        await new Promise(setImmediate);
        log = await world.open(config);
        expect([seed, await readAll(log)]).toEqual([
          seed,
          Array.from({ length: log.logEndOffset }, (_, at) => `${at}`),
        ]);
      }
    },
  );
});
