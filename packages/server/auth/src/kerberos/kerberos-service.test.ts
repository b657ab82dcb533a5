/** The GSSAPI service over a fake Kerberos library. test/compatibility/kerberos uses the real one. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { hostBased } from '@barnabas/rpc';
import type { KerberosLibrary } from '@barnabas/rpc';
import { KerberosService } from './kerberos-service.js';
import { KerberosNames } from './kerberos-names.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-kerberos-'));
afterAll(() => rmSync(directory, { recursive: true }));

function keytab(name: string, secret: string | Buffer): string {
  const file = path.join(directory, name);
  writeFileSync(file, secret);
  return file;
}

/** The format's mark, and an entry of 21 bytes with the realm R, no name and a key of three bytes. */
const ONE_KEY = Buffer.from('0502 00000015 0000 000152 0000000000000000 01 0012 0003010203'.replaceAll(' ', ''), 'hex');

const library: KerberosLibrary = {
  initializeClient: () => Promise.reject(new Error('a server asks for no ticket')),
  initializeServer: async (service) => ({
    contextComplete: service === 'barnabas@castle.example',
    username: '',
    async step(this: { username: string }, ticket: string) {
      if (ticket === 'forged') throw new Error('decrypt integrity check failed');
      this.username = ticket;
      return null;
    },
  }),
};

const service = (file: string, now = () => 0) =>
  new KerberosService({
    service: 'barnabas/castle.example',
    keytab: file,
    library,
    now,
    names: new KerberosNames('CASTLE'),
  });

test('signs with a replaced keytab, and accepts earlier tokens until they expire', async () => {
  let now = 0;
  const running = service(keytab('rotated', 'before'), () => now);
  const { token: earlier } = await running.accept('ann@CASTLE');
  keytab('rotated', '');
  now = 5_000;
  expect((await running.accept('ann@CASTLE')).token).toBe(
    (await service(keytab('same', 'before'), () => now).accept('ann@CASTLE')).token,
  );
  const restarted = service(keytab('rotated', ONE_KEY), () => now);
  now = 10_000;
  for (const [node, token] of [
    [running, earlier],
    [running, (await restarted.accept('ann@CASTLE')).token],
    [restarted, (await running.accept('ann@CASTLE')).token],
  ] as const) {
    expect((await node.authenticate(token)).principal).toBe('User:ann');
  }
  const { token: forged } = await service(keytab('stolen', 'before'), () => 3_600_000).accept('ann@CASTLE');
  now += 3_600_000;
  await expect(running.authenticate(forged)).rejects.toMatchObject({ errorName: 'SASL_AUTHENTICATION_FAILED' });
});

test('exchanges a Kerberos ticket for an expiring token that every node with the same keytab accepts', async () => {
  const file = keytab('shared', 'one');
  const { token, lifetimeMs } = await service(file).accept('ann@CASTLE');
  const identity = await service(file, () => lifetimeMs - 1).authenticate(token);
  expect(identity.principal).toBe('User:ann');
  const AUTHENTICATION_FAILED = { errorName: 'SASL_AUTHENTICATION_FAILED' };
  await expect(service(file, () => lifetimeMs).authenticate(token)).rejects.toMatchObject(AUTHENTICATION_FAILED);
  await expect(service(keytab('other', 'two')).authenticate(token)).rejects.toMatchObject(AUTHENTICATION_FAILED);
  await expect(service(file).authenticate(token.replace('gssapi.', 'gssapi.e'))).rejects.toMatchObject(
    AUTHENTICATION_FAILED,
  );
  await expect(service(file).accept('forged')).rejects.toMatchObject(AUTHENTICATION_FAILED);
});

test('keeps a foreign realm or an instance name in a Kerberos principal’s user name', async () => {
  const own = service(keytab('names', 'x'));
  const nameOf = async (principal: string) => (await own.authenticate((await own.accept(principal)).token)).principal;
  expect(await nameOf('ann@ABROAD')).toBe('User:ann@ABROAD');
  expect(await nameOf('ann/admin@CASTLE')).toBe('User:ann/admin');
});

test.each(['barnabas', 'barnabas/', 'barnabas/host@CASTLE', 'a/b/c'])(
  'rejects %s as sasl.kerberos.service.name',
  (name) => {
    expect(() => hostBased(name)).toThrow('sasl.kerberos.service.name must be');
  },
);
