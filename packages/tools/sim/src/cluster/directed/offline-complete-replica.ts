/**
 * The only complete replica is offline because its disk was full. The last member of the ISR has lost its disk, and the
 * third replica lags. The unclean election that the brokers advise must lose nothing.
 */
import { present } from '@barnabas/common';
import { Violation } from '../../kernel/violation.js';
import { ReplicaLog } from '../truth/replica-log.js';
import type { DirectedScenario } from './director.js';

const COMMITTED = 4;

export const offlineCompleteReplica: DirectedScenario = {
  maxLagMs: 1_000,
  async play(director) {
    const { cluster } = director;
    const [first, second] = [present(cluster.brokers[0], 'broker 1'), present(cluster.brokers[1], 'broker 2')];
    const { topicId } = director.replica(1);
    const state = () => cluster.image?.topics.partition(topicId, 0);
    director.block(1, 3);
    director.block(2, 3);
    director.write(1, COMMITTED - 1);
    await director.until('broker 3 lacks committed records', () => director.replica(2).highWatermark === COMMITTED);
    first.disk.fill(Infinity);
    director.write(1);
    await director.until('broker 2 takes over', () => state()?.leader === 2);
    second.stop(100);
    await director.until('broker 2 has stopped', () => second.isDown);
    second.losePower(false);
    second.wipeDisk();
    cluster.truth.replica(2, topicId, 0).restore(new ReplicaLog()).isRestored = true;
    second.start();
    first.disk.heal();
    await director.until('the loss is known', () => second.isServing && state()?.lostReplicas !== undefined);
    await director.electUncleanly();
    if (state()?.leader !== 1)
      throw new Violation('election', 'the complete replica was not elected', { state: JSON.stringify(state()) });
  },
};
