/** Converts between the calls of dynamic services and their form in HTTP/2 and grpc-js. */
import { Metadata, status as Status } from '@grpc/grpc-js';
import type { MetadataEntries, RawResponse } from '../dynamic-services.js';
import { headerText } from '../wire-status.js';
import type { WireStatus } from '../wire-status.js';

const NAME = /^[0-9a-z_.-]+$/;
const TEXT = /^[ -~]*$/;
/** They describe one hop, and HTTP/2 forbids some of them. */
const TRANSPORT_HEADERS =
  /^(?:content-(?:type|length)|te|host|connection|keep-alive|proxy-connection|transfer-encoding|upgrade|http2-settings|accept-encoding|user-agent|grpc-(?!status-details-bin$|retry-pushback-ms$).*)$/;
/** Clients reject more than 8 KiB of headers, and the status description needs some of that. */
const MAX_TRAILER_BYTES = 7 * 1024;
/** HTTP/2 counts this much for each header, in addition to its name and value. */
const HEADER_OVERHEAD_BYTES = 32;

const SINGLE_VALUED =
  /^(?:access-control-|if-|content-|(?:age|(?:proxy-)?authorization|date|dnt|etag|expires|from|last-modified|location|max-forwards|range|referer|retry-after|tk|upgrade-insecure-requests|user-agent|x-content-type-options)$)/;

/** Whether Node.js throws if HTTP/2 headers repeat this name. */
export const isSingleValuedHeader = (name: string): boolean => SINGLE_VALUED.test(name);

const isMetadataName = (name: string): boolean => NAME.test(name) && !TRANSPORT_HEADERS.test(name);

/** Takes names and values in turn, as they arrived: Node.js joins repeated headers. Skips what gRPC does not allow. */
export function metadataOf(rawHeaders: readonly string[]): MetadataEntries {
  const entries: [string, Buffer][] = [];
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const [name, value] = [rawHeaders[index] as string, rawHeaders[index + 1] as string];
    if (!isMetadataName(name)) continue;
    if (name.endsWith('-bin')) for (const part of value.split(',')) entries.push([name, Buffer.from(part, 'base64')]);
    else if (TEXT.test(value)) entries.push([name, Buffer.from(value, 'latin1')]);
  }
  return entries;
}

/** Omits the trailers that cannot be sent, so that the status always arrives. */
export function trailersOf(entries: MetadataEntries): Metadata {
  const metadata = new Metadata();
  let remainingBytes = MAX_TRAILER_BYTES;
  for (const [name, bytes] of entries) {
    const isBinary = name.endsWith('-bin');
    const text = bytes.toString(isBinary ? 'base64' : 'latin1');
    const size = name.length + text.length + HEADER_OVERHEAD_BYTES;
    if (!isMetadataName(name) || !TEXT.test(text) || size > remainingBytes) continue;
    remainingBytes -= size;
    // In gRPC, a list of values is equivalent to a repeated name.
    const [earlier] = !isBinary && isSingleValuedHeader(name) ? metadata.get(name) : [];
    if (earlier === undefined) metadata.add(name, isBinary ? bytes : text);
    else metadata.set(name, `${earlier.toString()}, ${text}`);
  }
  return metadata;
}

export function wireStatusOf({ status, details = '', trailers = [] }: RawResponse): WireStatus {
  return { code: Status[status], details: headerText(details), metadata: trailersOf(trailers) };
}
