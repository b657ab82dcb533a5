/**
 * `npm run suite -- backups --seed S --rounds N`: a careless operator (operator.ts) runs the backup commands against a
 * real server. Each round takes all of the operator's actions in a seeded order. Then every generation is restored.
 *
 *   generation   each backup that succeeded restores exactly the records that the cluster had then
 *   cluster      no command changes the records of an existing topic
 *   status       a command succeeds or is rejected as the manual says
 *
 * `--inject-bug` first shows that the checks catch the bug in injected-bug.ts.
 */
import { parseArgs } from 'node:util';
import { endWith, positive } from '../../support/suite-helpers.js';
import { CarelessOperator, Violation } from './operator.js';

async function run(seed: number, hasBug: boolean, act: (operator: CarelessOperator) => Promise<void>): Promise<void> {
  const operator = await CarelessOperator.start(seed, hasBug);
  try {
    await act(operator);
    await operator.checkGenerations();
  } finally {
    await operator.close();
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: '1' },
      rounds: { type: 'string', default: '3' },
      'inject-bug': { type: 'boolean', default: false },
    },
  });
  const seed = Number(values.seed);
  if (values['inject-bug']) {
    const outcome = await run(seed, true, (operator) => operator.take(['recreateTopic'])).catch(
      (error: unknown) => error,
    );
    if (!(outcome instanceof Violation) || outcome.check !== 'generation') {
      throw new Error('The injected bug was not caught', { cause: outcome });
    }
    console.log(`the injected bug was caught: ${outcome.message}`);
  }
  await run(seed, false, async (operator) => {
    for (let round = 0; round < positive(values.rounds, 'rounds'); round++)
      await operator.take(operator.shuffledActions());
  });
  console.log(`seed ${seed}: no violation`);
}

endWith(main);
