import type { Clock } from '@barnabas/common';
import { GrpcTarget } from './grpc-target.js';
import { HttpTarget } from './http-target.js';
import type { Target } from './target.js';
import { TargetConnector } from './target-connector.js';
import type { ConnectorParts } from './target-connector.js';
import type { TargetUrl } from './target-url.js';

/** Creates the client for a URL. `service` is the registered service whose calls it receives, or empty. */
export function openTarget(url: TargetUrl, service: string, parts: ConnectorParts & { readonly clock: Clock }): Target {
  const connector = new TargetConnector(url, parts);
  if (url.protocol === 'http') return new HttpTarget(url, connector, parts);
  return new GrpcTarget(url, service || (url.path.split('/')[1] ?? ''), connector, parts);
}
