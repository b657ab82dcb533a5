/** Finds an installed Chromium for tests, or installs Debian's if apt is usable. */
import { spawnSync } from 'node:child_process';
import { chromium } from 'playwright-core';
import type { Browser } from 'playwright-core';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome'];

export async function startBrowser(): Promise<Browser> {
  // Names under .test lead to the tests' own proxies.
  const args = ['--no-sandbox', '--no-proxy-server', '--host-resolver-rules=MAP *.test 127.0.0.1'];
  return chromium.launch({ executablePath: findChromium() ?? installed(), args });
}

function findChromium(): string | undefined {
  const chromiumPath = process.env['CHROMIUM'];
  if (chromiumPath !== undefined) return chromiumPath;
  const executables = NAMES.map((name) =>
    spawnSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).stdout.trim(),
  );
  return executables.find((path) => path !== '');
}

function installed(): string {
  const missing = 'Chromium is missing: install it ("apt-get install chromium"), or name a program in CHROMIUM';
  if (process.getuid?.() !== 0) throw new Error(missing);
  console.log('Installing Chromium with apt…');
  spawnSync('apt-get', ['update'], { stdio: 'inherit' });
  const packages = ['chromium', 'fonts-dejavu-core'];
  spawnSync('apt-get', ['install', '-y', '--no-install-recommends', ...packages], { stdio: 'inherit' });
  const path = findChromium();
  if (path === undefined) throw new Error(missing);
  return path;
}
