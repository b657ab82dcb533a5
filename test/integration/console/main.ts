/**
 * Drives the console in a real browser, on a node with passwords and ACLs:
 *
 *   npm run suite -- console [--short] [--screenshots] [--topics 1000] [--records 100000]
 *
 * It needs nginx and HAProxy. --short omits the steps with many records, many topics or many window sizes.
 * --screenshots only regenerates those of docs/console.md. A failure exits with status 1, and saves a screenshot.
 */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { endWith } from '../../support/suite-helpers.js';
import { ACCESS_STEPS } from './access-steps.js';
import { startBrowser } from './browser.js';
import { startCluster } from './cluster.js';
import { Visitor } from './console-tab.js';
import { QUEUE_STEPS } from './queue-steps.js';
import { PICTURES, SCALE_STEPS, STEPS } from './steps.js';

const IMAGES = path.join(__dirname, '../../../../docs/images');

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      short: { type: 'boolean', default: false },
      screenshots: { type: 'boolean', default: false },
      topics: { type: 'string', default: '1000' },
      records: { type: 'string', default: '100000' },
    },
  });
  const browser = await startBrowser();
  const records = values.short ? 5_000 : Number(values.records);
  const cluster = await startCluster(values.screenshots ? 0 : records, !values.screenshots);
  const visitor = await Visitor.open(browser, cluster.url, values.screenshots ? IMAGES : undefined);
  const settings = { topics: Number(values.topics), records };
  let failures = 0;
  try {
    for (const [name, step] of Object.entries(
      values.screenshots
        ? PICTURES
        : { ...STEPS, ...QUEUE_STEPS, ...ACCESS_STEPS, ...(values.short ? {} : SCALE_STEPS) },
    )) {
      const startedAt = performance.now();
      try {
        await step({ visitor, browser, cluster, settings });
        visitor.check();
        console.log(`ok      ${name} (${Math.round(performance.now() - startedAt)} ms)`);
      } catch (error) {
        failures += 1;
        const picture = path.join(mkdtempSync(path.join(tmpdir(), 'barnabas-console-')), 'page.png');
        await visitor.page.screenshot({ path: picture }).catch(() => {});
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
        console.log(`FAILED  ${name}\n${text}\nThe page is in ${picture}`);
      }
    }
    return failures === 0 ? 0 : 1;
  } finally {
    await browser.close();
    await cluster.close();
  }
}

endWith(main);
