/** The options that describe the target of a push subscription or a registered service. */
import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { parseSpan } from '@barnabas/common/text';
import { wholeNumber } from '../options/parsers.js';

export interface TargetFlags {
  readonly target?: string;
  readonly timeout?: number;
  readonly maxConcurrency?: number;
  readonly signingSecretFile?: string;
  readonly dryRun?: boolean;
}

export const SECRET_VARIABLE = 'BARNABAS_SIGNING_SECRET';

/** Adds all of them but --target, whose form depends on the command. */
export function addTargetOptions(command: Command): Command {
  return command
    .option('--timeout <duration>', 'time limit of one delivery, such as 500ms or 2m (default: 30s)', timeout)
    .option('--max-concurrency <n>', 'concurrent deliveries from each gateway (default: 256)', wholeNumber(1, 5_000))
    .option(
      '--signing-secret-file <file>',
      `file with the whsec_… secret that signs deliveries; - is standard input (default: ${SECRET_VARIABLE}, the current secret, or a new one)`,
    )
    .option('--dry-run', 'only check the request, and report whether it would change anything');
}

function timeout(text: string): number {
  const ms = /^\d+$/.test(text) ? Number(text) : parseSpan(text);
  if (ms !== undefined && Number.isInteger(ms) && ms >= 1 && ms <= 86_400_000) return ms;
  throw new InvalidArgumentError('Must be a duration from 1ms to 24h, such as 30s.');
}
