/** Reads the JSON lines that a FileSink has written, and compares them with the expected lines. */
import fs from 'node:fs';
import path from 'node:path';

export class Archive {
  constructor(readonly folder: string) {}

  files(topic: string): string[] {
    const folder = path.join(this.folder, topic);
    const names = fs.existsSync(folder) ? fs.readdirSync(folder, { recursive: true, encoding: 'utf8' }) : [];
    return names.filter((name) => name.endsWith('.json')).map((name) => path.join(folder, name));
  }

  values(topic: string): unknown[] {
    const lines = this.files(topic).flatMap((file) => fs.readFileSync(file, 'utf8').trim().split('\n'));
    return lines.map((line) => JSON.parse(line) as unknown);
  }
}

/** Compares both ends as multisets, and summarizes the differences. */
export function compare(source: readonly string[], target: readonly string[]): string | undefined {
  const counts = new Map<string, number>();
  for (const item of source) counts.set(item, (counts.get(item) ?? 0) + 1);
  for (const item of target) counts.set(item, (counts.get(item) ?? 0) - 1);
  const missing = [...counts].filter(([, count]) => count > 0);
  const extra = [...counts].filter(([, count]) => count < 0);
  if (missing.length === 0 && extra.length === 0) return undefined;
  const some = (list: readonly [string, number][]): string =>
    `${list.length}${list.length === 0 ? '' : ` (${JSON.stringify(list[0]?.[0])})`}`;
  return `${source.length} written, ${target.length} arrived: ${some(missing)} missing, ${some(extra)} doubled or strange`;
}
