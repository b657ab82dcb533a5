/** Finds cluster settings that work but cannot tolerate a failure, for `barnabas doctor`. Pure. */
import { about, summariesOf } from '@barnabas/client/health';
import type { ClusterFacts, Finding } from '@barnabas/client/health';
import { count } from '@barnabas/common/quantities';

export function checkConfiguration(facts: ClusterFacts): readonly Finding[] {
  const { brokers, quorum, minIsr } = facts;
  const sizes = summariesOf(facts).map(({ name, minReplicationFactor }) => ({
    name,
    requiredIsr: minIsr.get(name) ?? 1,
    replicas: minReplicationFactor,
  }));
  const named = (isWrong: (size: { readonly requiredIsr: number; readonly replicas: number }) => boolean) =>
    sizes.filter(isWrong).map(({ name }) => name);
  const voters = quorum?.voters.length ?? 0;
  return [
    ...about(
      named(({ requiredIsr, replicas }) => requiredIsr > replicas),
      'topic',
      {
        check: 'min-isr-unreachable',
        severity: 'warning',
        text: 'with min.insync.replicas above the replication factor: writes with acks=all need every replica, and have fewer copies than configured',
        advice: 'lower min.insync.replicas, or add replicas with "barnabas reassign generate --replication-factor"',
      },
    ),
    ...about(brokers.length > 1 ? named(({ replicas }) => replicas === 1) : [], 'topic', {
      check: 'single-replicas',
      severity: 'warning',
      text: 'with a single replica: records are unavailable while the broker is down, and lost if its disk fails',
      advice: 'add replicas with "barnabas reassign generate --replication-factor 3"',
    }),
    ...about(
      named(({ requiredIsr, replicas }) => replicas > 1 && requiredIsr === replicas),
      'topic',
      {
        check: 'min-isr-all',
        severity: 'warning',
        text: 'with min.insync.replicas equal to the replication factor: writes with acks=all fail if one broker stops',
        advice: 'set min.insync.replicas to one less than the replication factor',
      },
    ),
    ...(voters > 0 && voters % 2 === 0 ? [evenVoters(voters)] : []),
    ...(voters === 1 && brokers.length > 2 ? [singleVoter] : []),
  ];
}

function evenVoters(voters: number): Finding {
  const text = `${count(voters, 'controller')} tolerate no more failures than ${voters - 1}`;
  return {
    check: 'even-controllers',
    severity: 'warning',
    text,
    advice: 'run an odd number of controllers',
    items: [],
  };
}

const singleVoter: Finding = {
  check: 'single-controller',
  severity: 'warning',
  text: 'only one controller: leaders cannot be elected and topics cannot be created while it is down',
  advice: 'run three controllers; add them with "barnabas quorum add-voter"',
  items: [],
};
