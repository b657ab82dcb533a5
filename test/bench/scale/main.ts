/**
 * The longest turn of a controller in a large cluster, and of a broker with a large group. Needs Linux or macOS.
 * Options: --only cluster,group, --brokers N (200), --partitions N (1,000,000), --members N (5,000), --json FILE.
 */
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { chosen, endWith, positive, withDataDirectory } from '../../support/suite-helpers.js';
import { Rows } from '../result-table.js';
import { measureLargeCluster } from './large-cluster.js';
import { measureLargeGroup } from './large-group.js';
import { ProbedNodes } from './probed-nodes.js';

endWith(async () => {
  const { values } = parseArgs({
    options: {
      only: { type: 'string', default: 'cluster,group' },
      brokers: { type: 'string', default: '200' },
      partitions: { type: 'string', default: '1000000' },
      members: { type: 'string', default: '5000' },
      json: { type: 'string', default: path.join(os.tmpdir(), 'bench-scale.json') },
    },
  });
  const size = {
    brokers: positive(values.brokers, '--brokers'),
    partitions: positive(values.partitions, '--partitions'),
  };
  const members = positive(values.members, '--members');
  const rows = new Rows();
  for (const part of chosen(values.only, ['cluster', 'group'], 'part')) {
    await withDataDirectory(undefined, 'bench', async (directory) => {
      const nodes = new ProbedNodes(directory, rows);
      try {
        if (part === 'cluster') await measureLargeCluster(nodes, size);
        else await measureLargeGroup(nodes, members);
        return 0;
      } catch (error) {
        console.error(`The logs of the nodes are in ${directory}.`);
        throw error;
      } finally {
        await nodes.close();
      }
    });
  }
  rows.report(values.json);
  return 0;
});
