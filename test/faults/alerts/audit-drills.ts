/** The alert drill for the audit log. It leaves the log enabled on the gateway, so it runs last. */
import { AUDIT_TOPIC } from '@barnabas/metadata';
import { until } from '../../support/until.js';
import type { Drill } from './drill.js';

export const auditDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasAuditLogFailing'],
    fault: 'the retention of the audit topic is set to one second',
    inject: async (drillCluster) => {
      await drillCluster.restart('g1', { set: { 'audit.log.enable': 'true' } });
      const shorten = `barnabas configs alter --topic ${AUDIT_TOPIC} --set retention.ms=1000`;
      await drillCluster.run('barnabas topics create audited');
      await until(() => drillCluster.run(shorten), { retryErrors: true, intervalMs: 500 });
    },
    remedy: async (_drillCluster, runbook) => {
      const isReported = async () => (await runbook.run('barnabas cluster health', {}, true)).includes('retention.ms');
      await until(isReported, { retryErrors: true, intervalMs: 500 });
      await runbook.run(`barnabas configs alter --topic ${AUDIT_TOPIC} --set retention.ms=90d`);
    },
  },
];
