/** Security of the REST API: certificates, passwords and warnings. */
import fs from 'node:fs';
import { get } from 'node:https';
import os from 'node:os';
import path from 'node:path';
import { silentLogger } from '@barnabas/common';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import { accessOf } from './access.js';
import { certificatesOf, listenerOf, warnOfOthers } from './listener.js';
import { startRestServer } from './server.js';

const basic = (user: string) => `Basic ${Buffer.from(user).toString('base64')}`;

test('a Connect worker serves its REST API over TLS, and reloads a changed password file', async () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-rest-'));
  const file = path.join(folder, 'users.properties');
  fs.writeFileSync(file, 'ann=secret\n');
  const authority = makeAuthority({ commonName: 'test', days: 1 });
  const { key, certificate } = makeCertificate({ commonName: 'worker', hosts: ['127.0.0.1'], days: 1 }, authority);
  const config = {
    'rest.extension.classes': 'org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension',
    'rest.basic.auth.file': file,
    'listeners.https.ssl.keystore.key': key,
    'listeners.https.ssl.keystore.certificate.chain': certificate,
  };
  const server = await startRestServer({
    listener: listenerOf(['https://127.0.0.1:0']),
    certificates: certificatesOf(config, silentLogger),
    access: await accessOf(config),
    logger: silentLogger,
  });
  server.serve([['GET', 'connectors', () => ({ status: 200, body: [] })]]);
  const call = (where: string, authorization = '', more: object = {}): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const headers = { ...(authorization === '' ? {} : { authorization }), ...more };
      const options = { ca: authority.certificate, agent: false as const, headers };
      get(`https://127.0.0.1:${server.port}${where}`, options, (response) => {
        response.resume();
        resolve(response.statusCode);
      }).on('error', reject);
    });
  expect(await call('/connectors', basic('ann:secret'))).toBe(200);
  for (const typeMismatch of [
    '',
    basic('ann:'),
    basic('ann:secre'),
    basic('bob:secret'),
    basic(':'),
    'Bearer secret',
  ]) {
    expect([typeMismatch, await call('/connectors', typeMismatch)]).toEqual([typeMismatch, 401]);
  }
  expect(await call('/livez')).toBe(200);
  fs.writeFileSync(file, 'bob=other\n');
  expect(await call('/connectors', basic('ann:secret'))).toBe(401);
  expect(await call('/connectors', basic('bob:other'))).toBe(200);
  await server.close();
  fs.rmSync(folder, { recursive: true });
});

test('a Connect worker rejects or warns of an insecure REST configuration', async () => {
  await expect(accessOf({ 'rest.extension.classes': 'BasicAuthSecurityRestExtension' })).rejects.toThrow(
    'requires rest.basic.auth.file',
  );
  await expect(accessOf({ 'rest.extension.classes': 'com.example.Other' })).rejects.toThrow('com.example.Other');
  await expect(accessOf({ 'rest.basic.auth.users': 'ann' })).rejects.toThrow('USER:PASSWORD');
  await expect(accessOf({ 'rest.basic.auth.file': '/does/not/exist' })).rejects.toThrow('ENOENT');
  expect(await accessOf({})).toBeUndefined();
  expect(() => certificatesOf({}, silentLogger)).toThrow('keystore.location');
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => warnings.push(message) };
  const warned = (listener: string, isProtected: boolean) => {
    warnOfOthers(listenerOf([listener]), isProtected, logger);
    return warnings.splice(0).length;
  };
  for (const local of ['http://127.0.0.1:1', 'http://localhost:1', '[::1]:1']) expect(warned(local, false)).toBe(0);
  for (const listener of ['http://:1', 'https://0.0.0.0:1', 'http://connect.example.org:1'])
    expect(warned(listener, false)).toBe(1);
  expect([warned('http://0.0.0.0:1', true), warned('https://0.0.0.0:1', true)]).toEqual([1, 0]);
});
