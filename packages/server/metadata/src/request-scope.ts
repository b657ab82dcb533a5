/** Decides whether request ids are scoped to their principal and content. All nodes must derive a request alike. */
import { ACCESS_METADATA_VERSION, METADATA_VERSION, REQUEST_SERIES_METADATA_VERSION } from './features.js';

/** Returns the principal, or undefined while nodes of an earlier release may be running. */
export function requestScope(principal: string, view: { featureLevel?(name: string): number }): string | undefined {
  return (view.featureLevel?.(METADATA_VERSION) ?? 0) >= ACCESS_METADATA_VERSION ? principal : undefined;
}

export function acceptsRequestSeries(view: { featureLevel?(name: string): number }): boolean {
  return (view.featureLevel?.(METADATA_VERSION) ?? 0) >= REQUEST_SERIES_METADATA_VERSION;
}
