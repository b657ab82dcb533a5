/** `backup create` needs a node's credentials to copy users, and fails at once if the controllers reject it. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import { command } from '../support/command.js';
import { Nodes } from '../support/nodes.js';

const nodes = new Nodes();
const fileOf = (name: string): string => path.join(nodes.root, name);
const TLS = {
  'listener.security.protocol.map': 'CLIENT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:SSL',
  'listener.name.controller.ssl.client.auth': 'required',
  'ssl.keystore.location': fileOf('node.pem'),
  'ssl.truststore.location': fileOf('ca.pem'),
};

let bootstrap: string;

beforeAll(async () => {
  for (const prefix of ['', 'other-']) {
    const authority = makeAuthority({ commonName: `${prefix}CA`, days: 2 });
    const { key, certificate } = makeCertificate({ commonName: 'node', hosts: ['127.0.0.1'], days: 2 }, authority);
    writeFileSync(fileOf(`${prefix}node.pem`), key + certificate);
    writeFileSync(fileOf(`${prefix}ca.pem`), authority.certificate);
  }
  bootstrap = (await nodes.start({ name: 'one', config: TLS })).bootstrap ?? '';
  const stdin = Readable.from([Buffer.from('a long password\n')]);
  expect(await command(['users', 'set', 'ann'], { bootstrap, stdin })).toMatchObject({ code: 0 });
});
afterAll(() => nodes.close());

function backUp(config: object): ReturnType<typeof command> {
  writeFileSync(fileOf('node.yaml'), JSON.stringify(config));
  return command(['backup', 'create', fileOf('backup'), '--node-config', fileOf('node.yaml')], { bootstrap });
}

test.each([
  ['no TLS settings', {}],
  ['the certificate of another CA', { ...TLS, 'ssl.keystore.location': fileOf('other-node.pem') }],
  ['the truststore of another CA', { ...TLS, 'ssl.truststore.location': fileOf('other-ca.pem') }],
])('with %s, the backup fails without waiting for its timeout', async (_, config) => {
  const { code, err } = await backUp(config);
  expect([code, err]).toEqual([1, expect.stringContaining('Cannot copy users')]);
  expect(err).not.toContain('no metadata arrived');
});

test("with a node's certificate, the backup succeeds", async () => {
  expect(await backUp(TLS)).toMatchObject({ code: 0 });
});
