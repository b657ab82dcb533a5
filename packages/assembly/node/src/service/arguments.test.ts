import { UsageError } from '@barnabas/common/exit';
import { parseServiceArguments } from './arguments.js';

test.each([
  ['controller', 'controllerPort'],
  ['broker', 'brokerPort'],
  ['gateway', 'port'],
] as const)('--port is the gRPC port of the %s', (role, flag) => {
  expect(parseServiceArguments(role, ['--port', '9000'])).toEqual({
    flags: { dataDir: './data', [flag]: 9000 },
    logLevel: 'info',
    graceMs: 30_000,
    drainMs: 0,
  });
});

test('a service accepts the command line arguments that the Helm chart passes', () => {
  const args = ['--config=a.yaml', '--data-dir=/d', '--log-level=warn', '--grace-ms=25000', '--drain-ms=5000'];
  expect(parseServiceArguments('gateway', [...args, '--set', 'a=1', '--set=b=2'])).toEqual({
    flags: { config: 'a.yaml', dataDir: '/d', set: ['a=1', 'b=2'] },
    logLevel: 'warn',
    graceMs: 25_000,
    drainMs: 5_000,
  });
});

test.each([
  ['--port=70000', '--port must be an integer from 0 to 65535, but is "70000"'],
  ['--grace-ms=1s', '--grace-ms must be an integer'],
  ['--log-level=loud', '--log-level must be one of'],
  ['--role=gateway', "'--role'"],
  ['start', "'start'"],
])('the service command line rejects %s', (argument, message) => {
  const parse = () => parseServiceArguments('broker', [argument]);
  expect(parse).toThrow(UsageError);
  expect(parse).toThrow(message);
});
