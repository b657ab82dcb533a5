/** A real OpenID provider on loopback: the npm package oidc-provider, which is installed into .cache on first use. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import type { RequestListener } from 'node:http';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { repository } from '../../support/node-process.js';

const PACKAGE = 'oidc-provider@8.8.1';
export const CLIENT = { id: 'console', secret: 'console-secret' };

export interface TestProvider {
  readonly issuer: string;
  /** The groups of each user. Any password is accepted. */
  readonly groups: Map<string, readonly string[]>;
  /** The lifetime of the ID tokens that are issued from now on. */
  tokenSeconds: number;
  close(): void;
}

type ProviderModule = { readonly default: new (issuer: string, options: object) => { callback(): RequestListener } };

export async function startProvider(port: number, redirectUrl: string): Promise<TestProvider> {
  const prefix = path.join(repository, '.cache', PACKAGE);
  const entry = path.join(prefix, 'node_modules/oidc-provider/lib/index.js');
  if (!existsSync(entry)) {
    mkdirSync(prefix, { recursive: true });
    execFileSync('npm', ['install', '--prefix', prefix, '--no-audit', '--no-fund', '--ignore-scripts', PACKAGE], {
      stdio: 'inherit',
    });
  }
  const { default: Provider } = (await import(pathToFileURL(entry).href)) as ProviderModule;
  const server = createServer();
  // Another site than the console's 127.0.0.1, so that the browser applies its cross-site rules.
  const issuer = `http://localhost:${port}`;
  const close = () => void server.close().closeAllConnections();
  const state: TestProvider = { issuer, groups: new Map(), tokenSeconds: 3_600, close };
  const provider = new Provider(issuer, {
    clients: [{ client_id: CLIENT.id, client_secret: CLIENT.secret, redirect_uris: [redirectUrl] }],
    pkce: { required: () => true },
    claims: { openid: ['sub'], email: ['email', 'email_verified'], groups: ['groups'] },
    cookies: { keys: ['test'] },
    ttl: { IdToken: () => state.tokenSeconds, AccessToken: 600, Grant: 3_600, Interaction: 600, Session: 3_600 },
    findAccount: (_: unknown, id: string) => ({
      accountId: id,
      claims: () => ({
        sub: id,
        email: `${id}@example.org`,
        email_verified: id !== 'unverified',
        groups: state.groups.get(id),
      }),
    }),
  });
  await once(server.on('request', provider.callback()).listen(port, '127.0.0.1'), 'listening');
  return state;
}
