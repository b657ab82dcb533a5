/** The list of available scenarios. */
import { applicationsScenario } from './applications/scenario.js';
import { brokerScenario } from './broker/scenario.js';
import { callsScenario } from './calls/scenario.js';
import { carelessScenario } from './careless/scenario.js';
import { cleanupScenario } from './cleanup/scenario.js';
import { clusterScenario } from './cluster/scenario.js';
import { gatewaysScenario } from './gateways/scenario.js';
import { groupsScenario } from './groups/scenario.js';
import { healingScenario, largeScenario } from './healing/scenario.js';
import type { Scenario } from './kernel/report.js';
import { machinesScenario } from './machines/scenario.js';
import { mirrorsScenario } from './mirrors/scenario.js';
import { queuesScenario } from './queues/scenario.js';
import { raftScenario } from './raft/scenario.js';
import { stallsScenario } from './stalls/scenario.js';
import { repairScenario } from './repair/scenario.js';
import { transactionsScenario } from './transactions/scenario.js';

export const SCENARIOS: readonly Scenario[] = [
  brokerScenario,
  raftScenario,
  clusterScenario,
  groupsScenario,
  transactionsScenario,
  queuesScenario,
  gatewaysScenario,
  cleanupScenario,
  healingScenario,
  stallsScenario,
  repairScenario,
  carelessScenario,
  mirrorsScenario,
  applicationsScenario,
  callsScenario,
  machinesScenario,
  largeScenario,
];
