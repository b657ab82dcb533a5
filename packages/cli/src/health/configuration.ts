/** Finds cluster settings that work but cannot tolerate a failure, for `barnabas doctor`. Pure. */
import { count } from '../text/quantities.js';
import { about } from './judge.js';
import type { ClusterFacts, Finding } from './judge.js';

export function judgeConfiguration({ brokers, quorum, topics, minIsr }: ClusterFacts): readonly Finding[] {
  const sizes = topics.map(({ name, partitions }) => ({
    name,
    least: minIsr.get(name) ?? 1,
    replicas: Math.min(...partitions.map(({ replicas }) => replicas.length)),
  }));
  const named = (isWrong: (size: { readonly least: number; readonly replicas: number }) => boolean) =>
    sizes.filter(isWrong).map(({ name }) => name);
  const voters = quorum?.voters.length ?? 0;
  return [
    ...about(
      named(({ least, replicas }) => least > replicas),
      'topic',
      {
        check: 'min-isr-unreachable',
        severity: 'critical',
        text: 'with min.insync.replicas above the number of replicas: writes with acks=all are always refused',
        advice: 'lower min.insync.replicas, or add replicas with "barnabas reassign generate --replication-factor"',
      },
    ),
    ...about(brokers.length > 1 ? named(({ replicas }) => replicas === 1) : [], 'topic', {
      check: 'single-replicas',
      severity: 'warning',
      text: 'with one replica: with its broker its records are away, and with its disk lost',
      advice: 'add replicas with "barnabas reassign generate --replication-factor 3"',
    }),
    ...about(
      named(({ least, replicas }) => replicas > 1 && least === replicas),
      'topic',
      {
        check: 'min-isr-all',
        severity: 'warning',
        text: 'with as many min.insync.replicas as replicas: one broker that stops ends writes with acks=all',
        advice: 'set min.insync.replicas one below the number of replicas',
      },
    ),
    ...(voters > 0 && voters % 2 === 0 ? [evenVoters(voters)] : []),
    ...(voters === 1 && brokers.length > 2 ? [singleVoter] : []),
  ];
}

function evenVoters(voters: number): Finding {
  const text = `${count(voters, 'controller')} bear no more failures than ${voters - 1}`;
  return { check: 'even-controllers', severity: 'warning', text, advice: 'run an odd number of them', items: [] };
}

const singleVoter: Finding = {
  check: 'single-controller',
  severity: 'warning',
  text: 'one controller: while it is away no leader is chosen and no topic made',
  advice: 'run three, and add them with "barnabas quorum add-voter"',
  items: [],
};
