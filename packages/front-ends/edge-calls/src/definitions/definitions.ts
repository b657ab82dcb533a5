/** The push subscriptions and registered services, as built from the records that call_record.proto describes. */
import type { StateDecision, StateOfRecords } from '@barnabas/client';
import type { Logger } from '@barnabas/common';
import { internal } from '@barnabas/protocol';
import type { Caller, MessageType } from '@barnabas/rpc';

export type DefinitionRecord = StateDecision<unknown>['records'][number];

const SUBSCRIPTION = 'push/';
const SERVICE = 'service/';

/** A value is replaced when it changes, and is never modified, so comparing references detects a change. */
export class Definitions implements StateOfRecords {
  readonly #subscriptions = new Map<string, internal.PushSubscriptionValue>();
  readonly #services = new Map<string, internal.RegisteredServiceValue>();

  constructor(private readonly logger: Logger) {}

  get subscriptions(): ReadonlyMap<string, internal.PushSubscriptionValue> {
    return this.#subscriptions;
  }

  get services(): ReadonlyMap<string, internal.RegisteredServiceValue> {
    return this.#services;
  }

  apply(keyBytes: Buffer, value: Buffer | null, offset: number): void {
    const key = keyBytes.toString();
    const update = <T>(prefix: string, values: Map<string, T>, type: MessageType<T>): void => {
      if (!key.startsWith(prefix)) return;
      values.delete(key.slice(prefix.length));
      if (value !== null) values.set(key.slice(prefix.length), type.decode(value));
    };
    try {
      update(SUBSCRIPTION, this.#subscriptions, internal.PushSubscriptionValue);
      update(SERVICE, this.#services, internal.RegisteredServiceValue);
    } catch (error) {
      this.logger.warn('Ignoring a definition that cannot be decoded', {
        key,
        offset,
        error,
        action: 'create it again',
      });
    }
  }
}

/** Without a value, the record deletes the subscription. */
export function subscriptionRecord(name: string, value?: internal.PushSubscriptionValue): DefinitionRecord {
  return { key: SUBSCRIPTION + name, value: value ? internal.PushSubscriptionValue.encode(value).finish() : null };
}

/** Without a value, the record deletes the service. */
export function serviceRecord(name: string, value?: internal.RegisteredServiceValue): DefinitionRecord {
  return { key: SERVICE + name, value: value ? internal.RegisteredServiceValue.encode(value).finish() : null };
}

export function ownerOf({ principal, address, groups = [] }: Caller): internal.CallOwner {
  return { principal, address, groups: [...groups] };
}
