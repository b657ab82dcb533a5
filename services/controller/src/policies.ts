/**
 * Custom topic and configuration policies (KIP-108, KIP-133). create.topic.policy.class.name and
 * alter.config.policy.class.name each name a module that exports `validate`. The function receives the request and
 * throws to reject it. The client gets the reason in a POLICY_VIOLATION error.
 *
 * `validate` runs inside a decision, so it must be synchronous and deterministic.
 */
import { messageOf } from '@barnabas/common';
import { exportOfModule } from '@barnabas/common/node';
import type { LoadModule } from '@barnabas/common/node';
import { BarnabasError } from '@barnabas/protocol';
import type { ControllerConfig } from './config.js';
import type { ConfigChange, Policies, TopicRequest } from './core/index.js';

type Key = 'create.topic.policy.class.name' | 'alter.config.policy.class.name';
type Validate = (request: unknown) => unknown;

export class CustomPolicies implements Policies {
  readonly #validators = new Map<Key, Validate>();

  /** Must be called before the controller makes any decision. Rejects with INVALID_CONFIG. */
  async load(config: Pick<ControllerConfig, Key>, load?: LoadModule): Promise<void> {
    for (const key of ['create.topic.policy.class.name', 'alter.config.policy.class.name'] as const) {
      const file = config[key];
      if (file !== null) this.#validators.set(key, await validatorOf(key, file, load));
    }
  }

  createTopic(request: TopicRequest): void {
    this.#validate('create.topic.policy.class.name', request);
  }

  alterConfig(change: ConfigChange): void {
    this.#validate('alter.config.policy.class.name', change);
  }

  #validate(key: Key, request: TopicRequest | ConfigChange): void {
    const validate = this.#validators.get(key);
    if (validate === undefined) return;
    let response: unknown;
    try {
      response = validate(request);
    } catch (reason) {
      throw new BarnabasError('POLICY_VIOLATION', messageOf(reason));
    }
    if (!(response instanceof Promise)) return;
    response.catch(() => undefined);
    throw new BarnabasError(
      'POLICY_VIOLATION',
      `The validate function of ${key} must not be async, because its result is not awaited`,
    );
  }
}

async function validatorOf(key: Key, file: string, load?: LoadModule): Promise<Validate> {
  let found: unknown;
  try {
    found = await exportOfModule(file, 'validate', load);
  } catch (error) {
    throw new BarnabasError('INVALID_CONFIG', `${key}: cannot load ${file}: ${String(error)}`);
  }
  if (typeof found === 'function') return found as Validate;
  throw new BarnabasError('INVALID_CONFIG', `${key}: ${file} does not export a function validate(request)`);
}
