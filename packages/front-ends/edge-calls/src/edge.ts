/** Runs push subscriptions and registered services as part of a gateway. */
import { lookup } from 'node:dns/promises';
import { present } from '@barnabas/common';
import type { Edge, EdgeParts, EdgeSettings } from '@barnabas/edge';
import { CALLS_TOPIC } from '@barnabas/edge/local-server';
import type { MetadataImage } from '@barnabas/edge/local-server';
import { v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { CallsConfig } from './config.js';
import type { CallParts } from './definitions/call-parts.js';
import { DefinitionStore } from './definitions/definition-store.js';
import { Entrance } from './entrance/entrance.js';
import { ServiceCatalog } from './entrance/service-catalog.js';
import { PushDelivery } from './push/push-delivery.js';
import type { MakeRunner } from './push/push-delivery.js';
import { subscriptionHandlers } from './push/subscription-handlers.js';
import { serviceHandlers } from './services/service-handlers.js';
import { ServicePlans } from './services/service-schemas.js';
import { DestinationGuard } from './targets/destination-guard.js';
import { DESTINATIONS_KEY, LOOPBACK_DESTINATIONS } from './targets/destinations.js';

export function makeCalls(
  edge: EdgeParts,
  { config, isLoopbackOnly }: EdgeSettings<CallsConfig>,
  makeRunner?: MakeRunner,
): Edge {
  const { environment, router, callers, localServer, makeTopic, onFault } = edge;
  let image: MetadataImage | undefined;
  const isUnsecured = callers !== undefined && !callers.authenticator && !callers.refusal && !callers.permits;
  const allowed = config[DESTINATIONS_KEY] ?? (isUnsecured && isLoopbackOnly === true ? LOOPBACK_DESTINATIONS : []);
  const store = new DefinitionStore(router, () => makeTopic(CALLS_TOPIC));
  const parts: CallParts = {
    environment,
    callers,
    localServer,
    messageMaxBytes: edge.messageMaxBytes,
    store,
    destinations: new DestinationGuard(allowed, resolve),
    image: () => present(image, 'the metadata'),
  };
  const push = new PushDelivery(
    parts,
    {
      keystoreLocation: config['push.ssl.keystore.location'] ?? undefined,
      keyPassword: config['push.ssl.key.password'] ?? undefined,
      truststoreLocation: config['push.ssl.truststore.location'] ?? undefined,
    },
    makeRunner,
  );
  edge.follow({
    name: 'calls',
    publish(_changes, latest) {
      image = latest;
      push.onMetadata();
    },
  });
  const plans = new ServicePlans(router);
  const catalog = new ServiceCatalog(parts, plans, edge.catchUp);
  const entrance = new Entrance(parts, router, catalog);
  const handlers = {
    ...serviceHandlers(parts, plans),
    ...subscriptionHandlers(parts, (value) => push.statusOf(value)),
  };
  return {
    services: [service(v1.CallServiceDefinition, handlers, onFault)],
    ...(callers !== undefined && { dynamicServices: entrance }),
    async start(server) {
      push.start(server);
      catalog.start();
      store.follow();
    },
    stop: async (graceMs) => void (await Promise.all([entrance.stop(graceMs), push.stop(graceMs)])),
    close: () => store.close(),
  };
}

async function resolve(host: string): Promise<string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address);
}
