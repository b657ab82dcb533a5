/**
 * Services that are added and removed while a server runs. Their messages are raw bytes, and their calls may end with
 * any gRPC status. They share the server's authentication, limits and memory budget with all other calls.
 */
import type { status as Status } from '@grpc/grpc-js';
import type { Caller } from './caller.js';
import type { CallContext } from './types.js';

export type StatusName = keyof typeof Status;

/** Metadata in order, with an entry for each value of a repeated name. Names that end in `-bin` have binary values. */
export type MetadataEntries = readonly (readonly [name: string, value: Buffer])[];

export interface RawRequest {
  readonly message: Buffer;
  /** Without the headers of HTTP/2 and of the gRPC protocol itself. */
  readonly metadata: MetadataEntries;
}

export interface RawResponse {
  readonly status: StatusName;
  /** With OK, the response. */
  readonly message?: Uint8Array | undefined;
  /** With any other status, its description. */
  readonly details?: string | undefined;
  readonly trailers?: MetadataEntries | undefined;
}

/** What reflection reports about a service. */
export interface ServiceDescriptors {
  readonly name: string;
  /** Encoded FileDescriptorProtos. Each follows its imports, and the last one defines the service. */
  readonly files: readonly Uint8Array[];
  isVisibleTo(caller: Caller): boolean;
}

export interface DynamicServices {
  /**
   * Decides whether `package.Service/Method` is served as a unary method, before its request is read. The result is
   * undefined if it is, and otherwise the response. Never rejects.
   */
  route(method: string): Promise<RawResponse | undefined> | RawResponse | undefined;
  /** Handles a call that `route` has accepted, whose method is `context.method`. */
  call(request: RawRequest, context: CallContext): Promise<RawResponse>;
  /** The current services. A service is the same object for as long as it is unchanged. */
  describe(): Promise<readonly ServiceDescriptors[]>;
  /** The listener receives the names of all services, whenever they may have changed. */
  watch(listener: (names: readonly string[]) => void): void;
  /** Resolves when the listeners know of all earlier changes. Rejects with a BarnabasError. */
  refresh(): Promise<void>;
}

/** Whether a service or a method is in a package that nodes serve themselves, now or in another release. */
export const isBuiltInService = (name: string): boolean =>
  /^(?:barnabas|grpc|opentelemetry\.proto|externalscaler)\./.test(name);
