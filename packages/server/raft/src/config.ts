/** Defaults and limits of a node's settings. */
import { BarnabasError } from '@barnabas/protocol';
import type { RaftConfig } from './types.js';

const MIB = 1 << 20;

export const RAFT_DEFAULTS: RaftConfig = {
  electionTimeoutMs: 1000,
  heartbeatIntervalMs: 100,
  maxCommandBytes: 2 * MIB,
  maxAppendBytes: MIB,
  maxInflightAppends: 16,
  maxInflightBytes: 4 * MIB,
  maxUncommittedBytes: 64 * MIB,
  snapshotAfterBytes: 20 * MIB,
  keepBehindSnapshotBytes: 4 * MIB,
  snapshotChunkBytes: MIB / 4,
  snapshotWindowChunks: 8,
};

/** Election timeouts are counted in ticks. Finer ticks make simultaneous candidacies less likely. */
const TICKS_PER_HEARTBEAT = 4;

export interface Ticks {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
}

export function ticksOf(config: RaftConfig): Ticks {
  const tickMs = config.heartbeatIntervalMs / TICKS_PER_HEARTBEAT;
  return {
    tickMs,
    heartbeatTicks: TICKS_PER_HEARTBEAT,
    electionTicks: Math.round(config.electionTimeoutMs / tickMs),
  };
}

export function checkedConfig(overrides: Partial<RaftConfig> = {}): RaftConfig {
  const config = { ...RAFT_DEFAULTS, ...overrides };
  for (const [key, value] of Object.entries(config) as [keyof RaftConfig, number][]) {
    const min = key === 'keepBehindSnapshotBytes' ? 0 : 1;
    if (!Number.isSafeInteger(value) || value < min) {
      throw new BarnabasError('INVALID_CONFIG', `${key} must be an integer of at least ${min}, not ${value}`);
    }
  }
  if (config.heartbeatIntervalMs * 5 > config.electionTimeoutMs) {
    throw new BarnabasError(
      'INVALID_CONFIG',
      `The election timeout (${config.electionTimeoutMs} ms) must be at least five times the heartbeat interval (${config.heartbeatIntervalMs} ms)`,
    );
  }
  return config;
}
