/**
 * Implements connector.client.config.override.policy, which limits the client settings that connectors may override.
 * Pure.
 */

/** Matches a connector configuration key that overrides a client setting. */
export const OVERRIDE = /^(producer|consumer|admin)\.override\.(.+)$/;

export type OverridePolicy = (option: string) => boolean;

const PRINCIPAL = /^(?:security\.protocol|sasl\.(?:jaas\.config|mechanism|username|password))$/;

/** Looks up a policy by short name or class name, as Kafka Connect does. Returns undefined for an unknown policy. */
export function overridePolicy(name: string, allowed: readonly string[]): OverridePolicy | undefined {
  const policies: Readonly<Record<string, OverridePolicy>> = {
    All: () => true,
    None: () => false,
    Principal: (option) => PRINCIPAL.test(option),
    Allowlist: (option) => allowed.includes(option),
  };
  const shortName = name.slice(name.lastIndexOf('.') + 1).replace(/ConnectorClientConfigOverridePolicy$/, '');
  return Object.hasOwn(policies, shortName) ? policies[shortName] : undefined;
}

/** Checks a connector's configuration key against the override policy. */
export function overrideProblem(key: string, isAllowed: OverridePolicy): string | undefined {
  const [, , option] = OVERRIDE.exec(key) ?? [];
  if (option === undefined || isAllowed(option)) return undefined;
  return `The worker’s connector.client.config.override.policy does not allow connectors to set ${key}.`;
}
