import { PrometheusMetrics } from '@barnabas/common/node';
import { startProbes } from './health-server.js';

const metrics = new PrometheusMetrics({ processMetrics: false });

test('a long-running command’s HTTP endpoint reports ready once the command is working, and always serves metrics', async () => {
  let problem: string | undefined = 'it is starting';
  const server = await startProbes('127.0.0.1:0', metrics, () => problem);
  const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${server?.port}${path}`)).status;
  try {
    expect([await statusOf('/livez'), await statusOf('/readyz'), await statusOf('/metrics')]).toEqual([200, 503, 200]);
    problem = undefined;
    expect(await statusOf('/readyz')).toBe(200);
  } finally {
    await server?.close();
  }
});

test('an invalid --http address is rejected, and no health server starts without --http', async () => {
  await expect(startProbes('nonsense', metrics, () => undefined)).rejects.toThrow(
    '--http must be host:port, not nonsense',
  );
  expect(await startProbes(undefined, metrics, () => undefined)).toBeUndefined();
});
