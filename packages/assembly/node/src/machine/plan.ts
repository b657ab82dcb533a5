/**
 * Plans the brokers of one machine (barnabas.brokers.per.machine) from the first broker's configuration. Pure.
 *
 * Broker K, counting from 1, differs from the first broker in these keys:
 *   node.id               + 1000 × (K − 1): nodes on other machines must use ids below 1000
 *   listeners             the next free ports: 7700 is followed by 7701, and 7700,7701 by 7702,7703
 *   kafka.listener        likewise
 *   …advertised.listener… ports shifted by the same amount as the listeners of the same name
 *   log.dir, log.dirs     the subdirectory broker-K of each
 * Existing brokers therefore keep their ids, ports and logs when more are added to the machine.
 */
import path from 'node:path';
import { brokerConfig, logDirectories } from '@barnabas/broker/config';
import type { BrokerConfig } from '@barnabas/broker';
import { formatAddress } from '@barnabas/common/config';
import type { Address, Listener } from '@barnabas/common/config';
import { gatewayConfig } from '@barnabas/gateway/config';
import type { GatewayConfig } from '@barnabas/gateway';
import { CliError, EXIT_USAGE } from '@barnabas/common/exit';

const ID_STEP = 1_000;
const MAX_PORT = 65_535;
const FOLDER = /^broker-(\d{1,9})$/;

export interface MachineBroker {
  readonly id: number;
  /** Configuration keys that differ between the brokers of a machine. */
  readonly values: Readonly<Record<string, string | null>>;
}

export type SharedConfig = Pick<
  BrokerConfig,
  'node.id' | 'listeners' | 'advertised.listeners' | 'log.dir' | 'log.dirs'
>;
export type KafkaConfig = Pick<GatewayConfig, 'kafka.listener' | 'kafka.advertised.listener'>;

/** Cannot collide with a listener name, because those contain no dots. */
const KAFKA = 'kafka.listener';

/** Throws a CliError where ids or ports would collide. */
export function planBrokers(config: SharedConfig, count: number, kafka: KafkaConfig): readonly MachineBroker[] {
  if (config['node.id'] >= ID_STEP) {
    throw configError(
      `node.id must be below ${ID_STEP} on a machine with several brokers, not ${config['node.id']}. Additional brokers use ids from ${ID_STEP} up (${ID_STEP + 1} is the second broker of node 1).`,
    );
  }
  const kafkaListener = kafka['kafka.listener'];
  const all = [...config.listeners, ...(kafkaListener ? [{ ...kafkaListener, name: KAFKA }] : [])];
  const steps = portSteps(all);
  checkPorts(all, steps, count);
  return Array.from({ length: count }, (_, index) => {
    const moved = <T extends Address>(one: T, name: string): T => ({
      ...one,
      port: one.port === 0 ? 0 : one.port + index * (steps.get(name) ?? 1),
    });
    const listeners = (all: readonly Listener[] | null) => all?.map((item) => moved(item, item.name)) ?? null;
    const clientListenerValue = (key: keyof KafkaConfig) => {
      const address = kafka[key];
      return gatewayConfig.format(key, address && moved(address, KAFKA));
    };
    return {
      id: idOf(config, index + 1),
      values: {
        'node.id': String(idOf(config, index + 1)),
        listeners: brokerConfig.format('listeners', listeners(config.listeners) ?? []),
        'advertised.listeners': brokerConfig.format('advertised.listeners', listeners(config['advertised.listeners'])),
        'kafka.listener': clientListenerValue('kafka.listener'),
        'kafka.advertised.listener': clientListenerValue('kafka.advertised.listener'),
        ...logsOf(config, index + 1),
      },
    };
  });
}

/** The ids of brokers beyond the first `count` that have logs on this machine, judging by its directory names. */
export function orphanedBrokerIds(config: SharedConfig, count: number, names: readonly string[]): readonly number[] {
  return [...new Set(names.map(numberOf))]
    .filter((number) => number > count)
    .sort((one, other) => one - other)
    .map((number) => idOf(config, number));
}

/** The highest number of a broker that has logs on this machine; at least 1. */
export function highestBrokerNumber(names: readonly string[]): number {
  return Math.max(1, ...names.map(numberOf));
}

const numberOf = (name: string): number => Number(FOLDER.exec(name)?.[1] ?? 1);

const idOf = (config: SharedConfig, number: number): number => config['node.id'] + ID_STEP * (number - 1);

function logsOf(config: SharedConfig, number: number): Readonly<Record<string, string>> {
  const own = (directory: string) => (number === 1 ? directory : path.join(directory, `broker-${number}`));
  const directories = logDirectories(config).map(own);
  return config['log.dirs'] === null ? { 'log.dir': directories.join() } : { 'log.dirs': directories.join() };
}

/** For each listener, the port increment from one broker to the next. Consecutive ports shift as a block. */
function portSteps(listeners: readonly Listener[]): ReadonlyMap<string, number> {
  const ports = new Set(listeners.map(({ port }) => port));
  return new Map(
    listeners.map(({ name, port }) => {
      let [first, last] = [port, port];
      while (ports.has(first - 1)) first--;
      while (ports.has(last + 1)) last++;
      return [name, last - first + 1];
    }),
  );
}

function checkPorts(listeners: readonly Listener[], steps: ReadonlyMap<string, number>, count: number): void {
  const taken = new Map<string, string>();
  for (let index = 0; index < count; index++) {
    for (const { name, host, port } of listeners.filter((listener) => listener.port !== 0)) {
      const own = port + index * (steps.get(name) ?? 1);
      const other = taken.get(formatAddress({ host, port: own }));
      if (other !== undefined && other !== name) {
        throw configError(
          `Cannot assign ports to ${count} brokers: listeners ${other} and ${name} would both use port ${own}. Make their ports adjacent, or leave ${count} ports between them.`,
        );
      }
      if (own > MAX_PORT)
        throw configError(`${count} brokers need ports up to ${own} for listener ${name}. Choose a lower port.`);
      taken.set(formatAddress({ host, port: own }), name);
    }
  }
}

function configError(text: string): CliError {
  return new CliError(text, EXIT_USAGE, 'INVALID_CONFIG');
}
