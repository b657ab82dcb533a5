/** Starts the installed Chromium, or the program that $CHROMIUM names. */
import { spawnSync } from 'node:child_process';
import { present } from '@barnabas/common';
import { chromium } from 'playwright-core';
import type { Browser } from 'playwright-core';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome'];

/** The limit for each action and wait in a page. It only ends a step that hangs. */
export const PAGE_TIMEOUT_MS = 180_000;

export async function startBrowser(): Promise<Browser> {
  // Names under .test lead to the tests' own proxies.
  const args = ['--no-sandbox', '--no-proxy-server', '--host-resolver-rules=MAP *.test 127.0.0.1'];
  return chromium.launch({ executablePath: present(findChromium(), 'Chromium'), args });
}

function findChromium(): string | undefined {
  const chromiumPath = process.env['CHROMIUM'];
  if (chromiumPath !== undefined) return chromiumPath;
  const executables = NAMES.map((name) =>
    spawnSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).stdout.trim(),
  );
  return executables.find((path) => path !== '');
}
