/** Turns the target options into a request, and reports its result. */
import type { CallChange, CallChangeOptions, PushTarget } from '@barnabas/client';
import type { CommandContext } from '../context/command-context.js';
import { readText } from '../input/read-file.js';
import { SECRET_VARIABLE } from './target-options.js';
import type { TargetFlags } from './target-options.js';

/** Options that are not given keep the values of `base`. */
export function targetOf({ target, timeout, maxConcurrency }: TargetFlags, base?: PushTarget): PushTarget {
  return {
    url: target ?? base?.url ?? '',
    timeoutMs: timeout ?? base?.timeoutMs,
    maxConcurrency: maxConcurrency ?? base?.maxConcurrency,
  };
}

/** A secret in an argument would be visible to other local users. */
export async function changeOptionsOf(context: CommandContext, flags: TargetFlags): Promise<CallChangeOptions> {
  const { signingSecretFile: file, dryRun: validateOnly = false } = flags;
  const secret =
    file === undefined
      ? context.terminal.environment[SECRET_VARIABLE] || undefined
      : (await readText(context, file, { what: 'the signing secret', make: 'Specify a file that contains it.' })).text;
  return { signingSecret: secret?.trim(), validateOnly };
}

/** `done` is a past participle, such as "created". */
export function reportChange(
  { output, note }: CommandContext,
  { subject, done, dryRun }: { readonly subject: string; readonly done: string; readonly dryRun: boolean },
  { changed, signingSecret }: CallChange,
): void {
  if (!changed) output.line(`${subject} is unchanged`);
  else output.line(dryRun ? `dry run: ${subject} would be ${done}` : `${done} ${subject}`);
  if (signingSecret === undefined) return;
  output.line(`signing secret: ${signingSecret}`);
  note('save the signing secret if the target verifies deliveries; it is not shown again');
}
