/** `barnabas completion SHELL`, and the handler for the completion requests that shells make while the user types. */
import type { BarnabasClient } from '@barnabas/client';
import type { Command } from 'commander';
import { listTopicSummaries, withoutSupportTopics } from '@barnabas/client/internals';
import type { Action, CommandContext } from '../../context/command-context.js';
import { complete } from './complete.js';
import type { CompletionSource } from './complete.js';
import { SCRIPTS } from './scripts.js';
import type { Shell } from './scripts.js';
import { bootstrap as parseBootstrap } from '../../options/parsers.js';
import { listProfiles } from '../../connection/profile-files.js';
import { targetOf } from '../../connection/select-cluster.js';

/** Kept short, because the user is waiting at the prompt. */
const LOOKUP_TIMEOUT_MS = 3_000;

export const printScript: Action<object> = ({ output }, [shell = 'bash']) => {
  output.text(SCRIPTS[shell as Shell]);
  return Promise.resolve(undefined);
};

/** Never fails: if the lookup does, no completions are offered. */
export function completionWords(program: Command): Action<object> {
  return async (context, words) => {
    const { candidates, wanted, bootstrap, profile } = complete(program, words);
    const lines = candidates.map(({ value, description }) => `${value}\t${description}`);
    if (wanted === 'files') lines.push(':files');
    else if (wanted !== undefined) {
      const typed = words.at(-1) ?? '';
      const names = await namesOf(context, wanted, { bootstrap, profile }).catch(() => []);
      lines.push(...names.filter((name) => name.startsWith(typed)).map((name) => `${name}\t`));
    }
    if (lines.length > 0) context.output.line(lines.join('\n'));
    return undefined;
  };
}

async function namesOf(
  context: CommandContext,
  wanted: Exclude<CompletionSource, 'files'>,
  { bootstrap, profile }: { readonly bootstrap: string | undefined; readonly profile: string | undefined },
): Promise<readonly string[]> {
  const { environment } = context.terminal;
  if (wanted === 'explained') return namesOfReference();
  if (wanted === 'profiles') return listProfiles(environment).map(({ name }) => name);
  const own =
    profile === undefined
      ? context.bootstrap
      : targetOf({ bootstrap: [], bootstrapSource: 'default', profile, environment }).bootstrap;
  const place = bootstrap === undefined ? own : parseBootstrap(bootstrap);
  return context.withClient((client) => fetchNames(client, wanted), {
    bootstrap: place,
    connectTimeoutMs: LOOKUP_TIMEOUT_MS,
  });
}

async function namesOfReference(): Promise<readonly string[]> {
  const { loadReference } = await import('../explain/reference.js');
  const names = loadReference().flatMap((section) => [section, ...section.entries].map(({ name }) => name));
  return [...new Set(names)];
}

async function fetchNames(
  client: BarnabasClient,
  wanted: Exclude<CompletionSource, 'files' | 'profiles' | 'explained'>,
): Promise<readonly string[]> {
  const admin = client.admin();
  const options = { timeoutMs: LOOKUP_TIMEOUT_MS };
  if (wanted === 'topics')
    return (await withoutSupportTopics(admin, await listTopicSummaries(admin, options))).map(({ name }) => name);
  if (wanted === 'groups') return (await admin.listGroups(options)).map(({ groupId }) => groupId);
  if (wanted === 'services') return (await admin.calls(options).listServices()).map(({ name }) => name);
  if (wanted === 'subscriptions') return (await admin.calls(options).listSubscriptions()).map(({ name }) => name);
  return (await admin.describeCluster(options)).brokers.map(({ id }) => String(id));
}
