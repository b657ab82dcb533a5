/**
 * `barnabas doctor`: checks the cluster, its configuration, connectivity and the local machine, and reports problems.
 */
import { diagnose, faultToleranceOf, healthStatusOf, summaryFacts } from '@barnabas/client/health';
import type { ClusterFacts, Finding, Note } from '@barnabas/client/health';
import { formatBytes } from '@barnabas/common/quantities';
import { SilentAddressError } from '../../connection/reachability.js';
import type { Action, CommandContext } from '../../context/command-context.js';
import { CliError, EXIT_FAILED, EXIT_OK } from '../../terminal/errors.js';
import { checkConfiguration } from './configuration.js';
import { checkMachine, checkReachability, machineFacts, reach } from './machine.js';
import type { NodeAddress } from './machine.js';
import { checkSecurity, securityFacts } from './security.js';

const RECHECK_TIMEOUT_MS = 3_000;

interface DoctorFlags {
  readonly dataDir: string;
}

/** The result of one check. */
interface CheckResult {
  readonly name: string;
  /** Printed if there are no findings. */
  readonly okMessage: string;
  readonly findings: readonly Finding[];
  readonly notes?: readonly Note[];
}

export const doctor: Action<DoctorFlags> = async (context, _args, { dataDir }) => {
  const machine = await machineFacts(dataDir);
  const free = machine.disk === undefined ? '' : `${formatBytes(machine.disk.freeBytes)} free, `;
  const checkResults: CheckResult[] = [
    {
      name: 'machine',
      okMessage: `${free}${machine.openFiles ?? 'unknown'} open files`,
      findings: checkMachine(machine),
    },
  ];
  const addresses = context.bootstrap.map((address): NodeAddress => ({ name: 'the bootstrap address', address }));
  const [connectivity, facts] = await Promise.all([
    checkConnectivity(context, 'bootstrap', addresses),
    factsOf(context),
  ]);
  checkResults.push(connectivity);
  if (facts instanceof Error) {
    const remedy =
      facts instanceof SilentAddressError
        ? 'check the network and the machines behind that address'
        : 'start a node with "barnabas start"';
    const advice = `${remedy}, or specify another address with --bootstrap host:port`;
    const text = `cannot query the cluster: ${facts instanceof CliError ? facts.message.split(': ')[0] : facts.message}`;
    checkResults.push({
      name: 'cluster',
      okMessage: '',
      findings: [{ check: 'cluster', severity: 'critical', text, advice, items: [] }],
    });
  } else {
    const brokers = facts.brokers.filter(({ fenced }) => !fenced);
    const findings = diagnose(facts);
    const { notes, toleratesMachineLoss } = faultToleranceOf(facts);
    checkResults.push(
      await checkConnectivity(
        context,
        'brokers',
        brokers.map(({ id, address }) => ({ name: `broker ${id}`, address })),
        () => servingAddresses(context),
      ),
      { name: 'cluster', okMessage: 'partitions, brokers and controllers are healthy', findings },
      {
        name: 'configuration',
        okMessage:
          toleratesMachineLoss && findings.length === 0
            ? 'tolerates the loss of any one machine'
            : 'the replication settings are consistent, but the loss of a machine may stop the cluster',
        findings: checkConfiguration(facts),
        notes,
      },
    );
    const nodes = [...addresses, ...brokers].map(({ address }) => address);
    const security = await context.withClient((client) => securityFacts(client, nodes));
    if (security.requiresCredentials || security.acceptsAnyAudience === true) {
      checkResults.push({
        name: 'security',
        okMessage: 'clients and metrics require credentials',
        findings: checkSecurity(security),
      });
    }
  }
  report(context, checkResults);
  return checkResults.every(({ findings }) => findings.length === 0) ? EXIT_OK : EXIT_FAILED;
};

async function checkConnectivity(
  { isTls }: CommandContext,
  name: string,
  places: readonly NodeAddress[],
  advertised: () => Promise<readonly string[]> = async () => [],
): Promise<CheckResult> {
  const nodes = await Promise.all(places.map((place) => reach(place, isTls)));
  // A broker may have stopped since it was listed, and then its address is not at fault.
  const serving = nodes.some(({ problem }) => problem !== undefined) ? await advertised() : [];
  const addresses = places.map(({ address }) => address).join(', ');
  return {
    name,
    okMessage: `reachable at ${addresses}${isTls ? ', certificates are valid' : ', clocks are in sync'}`,
    findings: checkReachability(nodes.map((node) => ({ ...node, isAdvertised: serving.includes(node.address) }))),
  };
}

/** Returns no addresses if the cluster does not respond, which the findings about its nodes already report. */
async function servingAddresses(context: CommandContext): Promise<readonly string[]> {
  const { brokers } = await context
    .withClient((client) => client.admin().describeCluster({ timeoutMs: RECHECK_TIMEOUT_MS }), {
      connectTimeoutMs: RECHECK_TIMEOUT_MS,
    })
    .catch(() => ({ brokers: [] }));
  return brokers.filter(({ fenced }) => !fenced).map(({ address }) => address);
}

/** A failure to query the cluster is returned as a finding. An interruption is not. */
async function factsOf(context: CommandContext): Promise<ClusterFacts | Error> {
  try {
    return await context.withClient((client) => summaryFacts(client.admin()));
  } catch (error) {
    if (context.terminal.interrupted.aborted || !(error instanceof Error)) throw error;
    return error;
  }
}

function report({ json, output }: CommandContext, checkResults: readonly CheckResult[]): void {
  if (json) {
    const findings = checkResults.flatMap((checkResult) =>
      checkResult.findings.map((finding) => ({ area: checkResult.name, ...finding })),
    );
    const verdict = healthStatusOf(findings);
    const notes = checkResults.flatMap((checkResult) => checkResult.notes ?? []);
    output.json({ verdict, examined: checkResults.map(({ name }) => name), findings, notes });
    return;
  }
  for (const { name, okMessage, findings, notes = [] } of checkResults) {
    if (findings.length === 0) output.line(`ok: ${name}: ${okMessage}`);
    for (const { severity, text, advice } of findings) output.line(`${severity}: ${name}: ${text}\n  ${advice}`);
    for (const { text, advice } of notes) output.line(`note: ${name}: ${text}\n  ${advice}`);
  }
}
