/**
 * Dispatches a call in the same way for every transport: interceptors first, then the handler. Errors that they throw
 * are classified only here.
 *
 *   BarnabasError    returned to the caller unchanged
 *   InvariantError   a fault: reported to the role that registered the service, which then stops; the caller gets
 *                    UNKNOWN_SERVER_ERROR
 *   anything else    an unexpected error: logged, and returned as UNKNOWN_SERVER_ERROR
 */
import { assert, InvariantError } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { CallAdmission } from './admission.js';
import { isInternalMethod, isReservedMethod } from './memory/method-classes.js';
import type { ServiceRegistration } from './role.js';
import type { StreamEnd } from './stream-base.js';
import type {
  BidiHandler,
  CallContext,
  FaultListener,
  MethodDefinition,
  ServerInterceptor,
  ServerStreamHandler,
  UnaryHandler,
} from './types.js';

export interface DispatchOptions {
  readonly interceptors: readonly ServerInterceptor[];
  readonly logger: Logger;
  /** Used for services that have no fault listener of their own. */
  readonly onFault?: FaultListener | undefined;
}

/** One served method. */
export class Route {
  /** `barnabas.v1.LogService/Produce`. */
  readonly name: string;
  /** Whether the method is served without authentication. */
  readonly isOpen: boolean;
  readonly isInternal: boolean;
  /** Whether the method may use the reserve of the memory budget. */
  readonly isReserved: boolean;
  readonly maxElements: number | undefined;

  constructor(
    registration: ServiceRegistration,
    readonly method: MethodDefinition<unknown, unknown>,
    readonly handler: unknown,
    private readonly options: DispatchOptions,
  ) {
    this.name = `${registration.definition.fullName}/${method.name}`;
    this.isOpen = registration.openMethods?.includes(method.name) === true;
    this.isInternal = isInternalMethod(this.name);
    this.isReserved = isReservedMethod(this.name);
    this.maxElements = registration.maxElements;
    this.#onFault = registration.onFault ?? options.onFault;
  }

  readonly #onFault: FaultListener | undefined;

  get kind(): 'unary' | 'server-stream' | 'bidi' {
    if (this.method.requestStream) return 'bidi';
    return this.method.responseStream ? 'server-stream' : 'unary';
  }

  /** Rejects only with a BarnabasError. */
  async unary(request: () => unknown, context: CallContext, admission?: CallAdmission): Promise<unknown> {
    try {
      const isKnown = admission?.admit(() => context.headers.get('authorization'));
      if (isKnown !== undefined) await isKnown;
      const admitted = await this.#admit(context);
      const decoded = request();
      const message: unknown = decoded instanceof Promise ? await decoded : decoded;
      return await (this.handler as UnaryHandler<unknown, unknown>)(message, admitted);
    } catch (error) {
      throw this.classify(error);
    }
  }

  /** `request` is called after admission. It returns nothing for a bidirectional stream. */
  stream(
    stream: StreamEnd<unknown, unknown>,
    request: () => unknown,
    context: CallContext,
    admission?: CallAdmission,
  ): void {
    const run = (admitted: CallContext) => {
      admission?.opened(stream);
      const message = request();
      if (this.method.requestStream) (this.handler as BidiHandler<unknown, unknown>)(stream, admitted);
      else (this.handler as ServerStreamHandler<unknown, unknown>)(message, stream as never, admitted);
      assert(stream.handled, 'a stream handler must call handle() synchronously', {
        method: this.name,
      });
    };
    try {
      const isKnown = admission?.admit(() => context.headers.get('authorization'));
      const admitted = isKnown === undefined ? this.#admit(context) : isKnown.then(() => this.#admit(context));
      if (admitted instanceof Promise) admitted.then(run).catch((error: unknown) => this.reject(stream, error));
      else run(admitted);
    } catch (error) {
      this.reject(stream, error);
    }
  }

  /** Fails a stream, which may not have reached its handler. */
  reject(stream: StreamEnd<unknown, unknown>, error: unknown): void {
    stream.end(this.classify(error));
    // Without a listener, messages that the caller still sends would never be read.
    if (!stream.handled) stream.handle({ onMessage() {}, onClose() {} });
  }

  readonly classify = (error: unknown): BarnabasError => {
    if (error instanceof BarnabasError) return error;
    if (error instanceof InvariantError) {
      this.#reportFault(error);
      return new BarnabasError(
        'UNKNOWN_SERVER_ERROR',
        'The server detected an invariant violation and is shutting down',
        {
          method: this.name,
        },
      );
    }
    this.options.logger.error('Unexpected error in RPC handler', {
      action: 'report this as a bug and include this log line; the caller received UNKNOWN_SERVER_ERROR',
      method: this.name,
      error,
    });
    return toBarnabasError(error);
  };

  #reportFault(fault: InvariantError): void {
    if (this.#onFault !== undefined) {
      this.#onFault(fault, this.name);
      return;
    }
    this.options.logger.error('Invariant violation in an RPC handler whose service has no fault handler', {
      action: 'restart the process, then report this as a bug and include this log line',
      method: this.name,
      error: fault,
    });
  }

  #admit(context: CallContext): CallContext | Promise<CallContext> {
    const { interceptors } = this.options;
    if (interceptors.length === 0) return context;
    const [only] = interceptors;
    if (interceptors.length === 1 && only !== undefined) return only.admit(context);
    return this.#admitInOrder(context);
  }

  async #admitInOrder(context: CallContext): Promise<CallContext> {
    let admitted = context;
    for (const interceptor of this.options.interceptors) admitted = await interceptor.admit(admitted);
    return admitted;
  }
}

/** Returns a route for every method of the services, and asserts that each has a handler. */
export function routesOf(services: readonly ServiceRegistration[], options: DispatchOptions): Route[] {
  return services.flatMap((registration) =>
    Object.entries(registration.definition.methods).map(([key, method]) => {
      const handler = registration.handlers[key];
      assert(typeof handler === 'function', 'every method must have a handler', {
        service: registration.definition.fullName,
        method: method.name,
      });
      return new Route(registration, method, handler, options);
    }),
  );
}
