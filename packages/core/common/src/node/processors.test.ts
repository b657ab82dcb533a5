import { usableProcessors } from './processors.js';

const V2 = { '/proc/self/cgroup': '0::/pods/one\n' };
const v1 = (quota: number) => ({
  '/proc/self/cgroup': '3:cpuset:/\n2:cpu,cpuacct:/docker/abc\n',
  '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': `${quota}\n`,
  '/sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000\n',
});

test.each<[string, Record<string, string>, number]>([
  ['no cgroups', {}, 8],
  ['no limit', { ...V2, '/sys/fs/cgroup/pods/one/cpu.max': 'max 100000\n' }, 8],
  ['a quota of 2.5', { ...V2, '/sys/fs/cgroup/pods/one/cpu.max': '250000 100000\n' }, 2],
  ['a quota below one', { ...V2, '/sys/fs/cgroup/pods/one/cpu.max': '50000 100000\n' }, 1],
  ['a quota above the machine', { ...V2, '/sys/fs/cgroup/pods/one/cpu.max': '1600000 100000\n' }, 8],
  ["a parent's quota", { ...V2, '/sys/fs/cgroup/pods/cpu.max': '300000 100000\n' }, 3],
  ['a container with cgroup v1', v1(200_000), 2],
  ['cgroup v1 without a limit', v1(-1), 8],
])('counts the usable processors of an 8-core machine with %s', (_name, files, usable) => {
  expect(usableProcessors({ parallelism: () => 8, read: (path) => files[path] })).toBe(usable);
});
