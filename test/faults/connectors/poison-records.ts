/**
 * One record per sink that the sink's target rejects. Regardless of faults, it must end up in the dead letter topic,
 * and all other records in the target.
 */
import { BarnabasClient } from '@barnabas/client';
import type { Scenario } from './scenarios.js';

export interface PoisonRecord {
  readonly sink: string;
  readonly topic: string;
  readonly key?: string;
  readonly value: string | null;
  readonly headers?: readonly { readonly key: string; readonly value: string }[];
}

const deadLettersOf = (sink: string): string => `dead-${sink}`;

/** The sink configuration that sends a rejected record to the dead-letter topic and continues. */
export function toleranceOf(scenario: Scenario, connector: string): Readonly<Record<string, string>> {
  if (scenario.poisonRecord?.sink !== connector) return {};
  return {
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': deadLettersOf(connector),
    'errors.deadletterqueue.topic.replication.factor': '1',
  };
}

export class PoisonRecords {
  readonly #client: BarnabasClient;
  readonly #all: readonly PoisonRecord[];

  constructor(bootstrap: string, scenarios: readonly Scenario[]) {
    this.#client = new BarnabasClient({ bootstrap });
    this.#all = scenarios.flatMap(({ poisonRecord }) => poisonRecord ?? []);
  }

  async write(): Promise<void> {
    const producer = this.#client.producer();
    await Promise.all(this.#all.map(({ sink: _, ...record }) => producer.send(record)));
    await producer.close();
  }

  /** The sinks whose rejected record has not been dead-lettered. */
  async missing(): Promise<string[]> {
    const admin = this.#client.admin();
    const results = await Promise.all(
      this.#all.map(async ({ sink }) => {
        const offsetQuery = { topic: deadLettersOf(sink), partition: 0, spec: 'latest' as const };
        const [end] = await admin.listOffsets([offsetQuery]).catch(() => []);
        return (end?.offset ?? 0) > 0
          ? []
          : [`${sink}: a record that its target rejects is missing from the dead-letter topic`];
      }),
    );
    return results.flat();
  }

  async close(): Promise<void> {
    await this.#client.close();
  }
}
