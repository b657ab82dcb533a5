/** Merges the metrics of several processes into one page in the Prometheus text format. Pure. */

/** Groups all samples of a metric together, as the format requires. Labels distinguish the samples of each page. */
export function mergePages(pages: readonly string[]): string {
  const metrics = new Map<string, { readonly head: string[]; readonly samples: string[] }>();
  for (const page of pages) {
    let metric = { head: [] as string[], samples: [] as string[] };
    let isKnown = false;
    for (const line of page.split('\n')) {
      const [, name] = /^# HELP (\S+)/.exec(line) ?? [];
      if (name !== undefined) {
        const existingMetric = metrics.get(name);
        isKnown = existingMetric !== undefined;
        metric = existingMetric ?? { head: [], samples: [] };
        metrics.set(name, metric);
      }
      if (line.startsWith('#')) {
        if (!isKnown) metric.head.push(line);
      } else if (line !== '') metric.samples.push(line);
    }
  }
  return [...metrics.values()].map(({ head, samples }) => `${[...head, ...samples].join('\n')}\n`).join('\n');
}
