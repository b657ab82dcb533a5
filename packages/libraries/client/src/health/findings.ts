/** The problems that health checks report, and the verdict that follows from them. */

/** `critical`: something is failing now. `warning`: it works, but one more failure may break it. */
type Severity = 'critical' | 'warning';

export interface Finding {
  /** A machine-readable identifier. */
  readonly check: string;
  readonly severity: Severity;
  readonly text: string;
  readonly advice: string;
  /** Names of brokers, controllers or partitions: the first 10,000. `text` gives their number. */
  readonly items: readonly string[];
}

/** A weakness that follows from the cluster's size or settings. It does not affect the status. */
export type Note = Omit<Finding, 'severity'>;

export type HealthStatus = 'healthy' | 'degraded' | 'unhealthy';

const MAX_SHOWN_ITEMS = 5;
export const MAX_ITEMS = 10_000;

export function healthStatusOf(findings: readonly Finding[]): HealthStatus {
  if (findings.length === 0) return 'healthy';
  return findings.some(isCritical) ? 'unhealthy' : 'degraded';
}

export function isCritical({ severity }: Finding): boolean {
  return severity === 'critical';
}

/** Builds a finding about the items, or none if there are no items. `total` is their number, if `items` are the first. */
export function about(
  items: readonly string[],
  noun: string,
  { text, ...rest }: Omit<Finding, 'items'>,
  total: number = items.length,
): readonly Finding[] {
  if (items.length === 0) return [];
  const displayed = items.slice(0, MAX_SHOWN_ITEMS).join(', ') + (items.length > MAX_SHOWN_ITEMS ? ', …' : '');
  return [
    {
      ...rest,
      text: `${total} ${noun}${total === 1 ? '' : 's'} (${displayed}) ${text}`,
      items: items.slice(0, MAX_ITEMS),
    },
  ];
}
