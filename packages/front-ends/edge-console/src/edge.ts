/** Runs the console as part of a node. */
import { parseUserList } from '@barnabas/common/config';
import type { Edge, EdgeParts, EdgeSettings } from '@barnabas/edge';
import { addressOfHttpCaller } from '@barnabas/edge/local-server';
import type { ConsoleConfig } from './config.js';
import { RecentChanges } from './recent-changes.js';
import { SingleSignOn } from './sign-on/single-sign-on.js';
import { ConsoleSite } from './http-site.js';

/** The default address of `barnabas connect start`. */
const DEFAULT_CONNECT_URL = 'http://127.0.0.1:8083';

export function makeConsole(parts: EdgeParts, { config }: EdgeSettings<ConsoleConfig>): Edge {
  const { environment, follow, hosts } = parts;
  const url = config['console.connect.url'];
  const login = parseUserList(config['console.connect.basic.auth.user.info'] ?? '')?.[0]?.join(':');
  const connect = { url: (url ?? DEFAULT_CONNECT_URL).replace(/\/+$/, ''), login, isDefault: url === null };
  const changes = new RecentChanges(environment.clock);
  follow(changes);
  const signOn = SingleSignOn.of(config, {
    clock: environment.clock,
    timers: environment.timers,
    store: parts.sessions,
    onFailedLogin: (request) => parts.callers?.audit?.failedLogin('console', undefined, addressOfHttpCaller(request)),
  });
  const hasPasswords = parts.callers?.authenticator !== undefined;
  let site: ConsoleSite | undefined;
  return {
    isFront: true,
    sites(localServer) {
      site = new ConsoleSite({ localServer, hosts, connect, changes, signOn, hasPasswords });
      return [site];
    },
    start: async () => changes.begin(),
    stop: async () => site?.close(),
  };
}
