/** Command and option definitions for `barnabas cluster …`. */
import type { Command } from 'commander';
import type { Run } from './run.js';

export function addClusterCommands(program: Command, run: Run): void {
  const cluster = program.command('cluster').description('inspect the cluster');
  cluster
    .command('describe')
    .description('show the cluster id, brokers and controllers')
    .action(run(async () => (await import('../actions/cluster.js')).describeCluster));
  cluster
    .command('health')
    .description('check cluster health and suggest fixes; exits with status 1 if there are problems')
    .action(run(async () => (await import('../actions/cluster-health.js')).clusterHealth));
}
