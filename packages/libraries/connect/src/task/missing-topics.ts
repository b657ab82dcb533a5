/** Reports in a sink task's status that its topics do not exist. The consumer itself waits for them silently. */
import type { Admin } from '@barnabas/client';
import type { Timer, Timers } from '@barnabas/common';
import { TopicPattern } from '@barnabas/protocol';

const CHECK_INTERVAL_MS = 5_000;

/** Returns a function that stops the checks. They end by themselves once every topic has been seen. */
export function watchMissingTopics(
  admin: Pick<Admin, 'listTopics'>,
  timers: Timers,
  wanted: readonly string[] | { readonly pattern: string },
  report: (text: string | undefined) => void,
): () => void {
  let timer: Timer | undefined;
  let isStopped = false;
  const check = async (): Promise<void> => {
    const topics = await admin.listTopics({ internal: true }).catch(() => undefined);
    if (isStopped) return;
    if (topics !== undefined) {
      const text = waitingFor(wanted, new Set(topics.map(({ name }) => name)));
      report(text);
      if (text === undefined) return;
    }
    timer = timers.after(CHECK_INTERVAL_MS, () => void check());
  };
  void check();
  return () => {
    isStopped = true;
    timer?.cancel();
  };
}

function waitingFor(
  wanted: readonly string[] | { readonly pattern: string },
  names: ReadonlySet<string>,
): string | undefined {
  if ('pattern' in wanted) {
    const pattern = new TopicPattern(wanted.pattern);
    return [...names].some((name) => pattern.matches(name))
      ? undefined
      : `waiting for a topic that matches ${wanted.pattern}`;
  }
  const missing = wanted.filter((name) => !names.has(name));
  return missing.length === 0
    ? undefined
    : `waiting for ${missing.length === 1 ? 'topic' : 'topics'} ${missing.join(', ')} to be created`;
}
