/**
 * A browser tab with the console. Cluster data that executes as a script opens a dialog. Dialogs, page errors and
 * Content-Security-Policy violations are recorded, and fail the next `check`.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { Browser, Locator, Page } from 'playwright-core';
import { PAGE_TIMEOUT_MS } from './browser.js';

export const WIDE = { width: 1280, height: 800 };

export class Visitor {
  readonly #problems: string[] = [];

  private constructor(
    readonly page: Page,
    private readonly url: string,
    private readonly images: string | undefined,
  ) {
    page.on('dialog', (dialog) => {
      this.#problems.push(`a script of the cluster's text ran: ${dialog.message()}`);
      void dialog.dismiss();
    });
    page.on('pageerror', (error) => this.#problems.push(`error of the page: ${error.stack ?? error.message}`));
    page.on('console', (message) => {
      const text = message.text();
      // Browsers ignore this header over plain HTTP, except on loopback.
      if (text.startsWith('The Cross-Origin-Opener-Policy header has been ignored')) return;
      // Error responses from the gateway are checked by the steps that expect them.
      if (message.type() === 'error' && !text.startsWith('Failed to load resource')) this.#problems.push(text);
    });
  }

  static async open(browser: Browser, url: string, images?: string): Promise<Visitor> {
    const context = await browser.newContext({
      viewport: WIDE,
      colorScheme: 'light',
      acceptDownloads: true,
      timezoneId: 'Europe/Prague',
    });
    const page = await context.newPage();
    page.setDefaultTimeout(PAGE_TIMEOUT_MS);
    if (images !== undefined) mkdirSync(images, { recursive: true });
    return new Visitor(page, url, images);
  }

  check(): void {
    assert.deepEqual(this.#problems.splice(0), []);
  }

  /** `topic/orders`; waits until the page is there. */
  async go(place: string): Promise<void> {
    await this.page.goto(`${this.url}#/${place}`);
    await this.page.locator(`#page[data-shows=${JSON.stringify(`#/${place}`)}]:not([aria-busy]) h1`).waitFor();
  }

  async signIn(user: string, password: string): Promise<void> {
    await this.page.getByLabel('User', { exact: true }).fill(user);
    await this.page.getByLabel('Password', { exact: true }).fill(password);
    await this.page.getByRole('button', { name: 'Sign in' }).click();
  }

  button(name: string): Locator {
    return this.page.getByRole('button', { name, exact: true });
  }

  /** Fills in and submits the open dialog, which closes when the gateway has applied the change. */
  async send(fields: Readonly<Record<string, string>>, action: string): Promise<void> {
    const dialog = this.page.getByRole('dialog');
    for (const [label, value] of Object.entries(fields)) {
      const control = dialog.getByLabel(label, { exact: true });
      if ((await control.evaluate((found) => found.tagName)) === 'SELECT') await control.selectOption(value);
      else await control.fill(value);
    }
    await dialog.getByRole('button', { name: action, exact: true }).click();
    await dialog.waitFor({ state: 'detached' });
  }

  /** The content of the file that an entry of the Save menu downloads. */
  async save(name: string): Promise<string> {
    if (!(await this.button(name).isVisible())) await this.page.getByText('Save', { exact: true }).click();
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.button(name).click()]);
    return readFileSync(await download.path(), 'utf8');
  }

  async sees(text: string): Promise<void> {
    await this.page.locator('main, dialog').getByText(text).first().waitFor();
  }

  /** Charts in pictures show some minutes: without pictures nobody waits for them. */
  async letChartsGrow(): Promise<void> {
    if (this.images !== undefined) await this.page.waitForTimeout(150_000);
  }

  /** For the docs. */
  async picture(name: string): Promise<void> {
    if (this.images === undefined) return;
    await this.page.screenshot({ path: path.join(this.images, `console-${name}.png`), animations: 'disabled' });
  }
}
