/** Takes a backup under load, and restores it into a new release whose Connect worker is already running. */
import assert from 'node:assert/strict';
import { RESTORED_RELEASE } from '../credentials.js';
import { Release } from '../release.js';
import { helmTest, startConnector, waitForTask } from './installation.js';
import type { Context } from './scenario.js';

export async function backup({ namespace, release, load }: Context): Promise<void> {
  const shell = (pod: string, command: string, input = '') =>
    namespace.pipe(input, 'exec', '-i', pod, '--', 'sh', '-ec', command);
  const connector = await startConnector(release);
  await load.check('before the backup');
  const source = await release.pod('gateway');
  await shell(source, 'barnabas backup create /tmp/backup --node-config /etc/barnabas/barnabas.yaml');
  const archive = await shell(source, 'tar -C /tmp -cz backup | base64');

  const restored = new Release(namespace, RESTORED_RELEASE, release.version);
  await restored.install({ 'controller.replicas': 1, 'controller.founders': 1, 'gateway.replicas': 1 });
  const target = await restored.pod('gateway');
  await shell(target, 'base64 -d | tar -C /tmp -xz', archive);
  const restore = `barnabas backup restore /tmp/backup --listen ${await namespace.field(`pod/${target}`, '.status.podIP')}:7999`;
  await assert.rejects(shell(target, restore), /Connect worker/);
  const scaleWorkers = (count: number) =>
    namespace.kubectl('scale', `deploy/${restored.name}-connect`, `--replicas=${count}`);
  await scaleWorkers(0);
  await restored.waitForRollout();
  await restored.cli('topics delete connect-configs connect-offsets connect-status');
  await shell(target, restore);
  await scaleWorkers(1);
  await restored.waitUntilHealthy();

  assert.deepEqual(await load.checkCopy(restored), []);
  assert.match(await restored.cli('groups list'), new RegExp(`${load.prefix}direct`));
  await waitForTask(restored, connector);
  assert.deepEqual(
    await restored.json(`connect offsets ${connector}`),
    await release.json(`connect offsets ${connector}`),
  );
  await startConnector(restored);
  await helmTest(restored);

  await namespace.helm('uninstall', restored.name);
  await namespace.kubectl('delete', 'pods,pvc', '-l', restored.selector(), '--now');
  await release.cli(`connect delete ${connector}`);
  await load.check('backup and restore');
}
