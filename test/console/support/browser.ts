/**
 * Debian's chromium for one test. The test fails if a page breaks the content policy, throws, or
 * sends a request to anything but the cluster.
 */

import fs from 'node:fs';
import { mkdir, mkdtemp, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import type { Test } from 'tap';
import { runCommand } from '../../../src/lib/linux/command.ts';

export type TestBrowser = {
  /** An empty tab in a profile of its own. */
  newPage(options?: BrowserContextOptions): Promise<Page>;
};

type AxeViolation = { id: string; help: string; nodes: { html: string }[] };

const CHROMIUM = '/usr/bin/chromium';
const NO_NETLINK = join(import.meta.dirname, 'no-netlink.c');
const WAIT_MS = 30_000;
const REPORT_VIOLATIONS = `addEventListener('securitypolicyviolation', (event) =>
  console.error('CSP violation:', event.violatedDirective, event.blockedURI, event.sample))`;

// Playwright's graceful-fs replaces two functions of `fs`, which later test files share.
const { close, closeSync } = fs;
const { chromium } = await import('playwright-core');
Object.assign(fs, { close, closeSync });

/** Starts Chromium with no-netlink.c. The compiled library is removed when the browser ends. */
export async function launchChromium(): Promise<Browser> {
  const folder = await mkdtemp(join(tmpdir(), 'skein-browser-'));
  const remove = () => fs.rmSync(folder, { recursive: true });
  try {
    const env = { ...process.env, LD_PRELOAD: join(folder, 'no-netlink.so') };
    await runCommand('gcc', ['-shared', '-fPIC', '-o', env.LD_PRELOAD, NO_NETLINK]);
    const options = { executablePath: CHROMIUM, args: ['--disable-gpu'], env };
    return (await chromium.launch(options)).once('disconnected', remove);
  } catch (error) {
    remove();
    throw error;
  }
}

/** Starts a browser that ends with `t`. `origins` are those that its pages may ask. */
export async function startBrowser(
  t: Test,
  origins: () => readonly string[],
): Promise<TestBrowser> {
  t.setTimeout(0);
  const browser = await launchChromium();
  const faults: string[] = [];
  t.teardown(async () => {
    await browser.close();
    if (faults.length > 0) throw new Error(`faults in the browser:\n${faults.join('\n')}`);
  });
  return {
    async newPage(options = {}) {
      const viewport = { width: 1280, height: 800 };
      const context = await browser.newContext({ ignoreHTTPSErrors: true, viewport, ...options });
      context.setDefaultTimeout(WAIT_MS);
      await context.addInitScript(REPORT_VIOLATIONS);
      context.on('weberror', (error) => faults.push(error.error().stack ?? String(error.error())));
      context.on('console', (message) => {
        if (message.text().startsWith('CSP violation:')) faults.push(message.text());
      });
      context.on('request', (request) => {
        const { origin, protocol } = new URL(request.url());
        if (protocol !== 'data:' && !origins().includes(origin)) faults.push(`asked ${origin}`);
      });
      return context.newPage();
    },
  };
}

/** What axe-core finds on the page as it is now, a line for each element. Expect `[]`. */
export async function accessibilityFaults(page: Page): Promise<string[]> {
  const axe = await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
  await page.evaluate(`if (!window.axe) { ${axe} }`);
  const violations = await page.evaluate<AxeViolation[]>(
    `axe.run({ preload: false, resultTypes: ['violations'] }).then((all) => all.violations)`,
  );
  return violations.flatMap(({ id, help, nodes }) =>
    nodes.map(({ html }) => `${id}: ${help}: ${html.slice(0, 200)}`),
  );
}

/** Saves `<name>.png` in the folder that SKEIN_SCREENSHOTS names, if it is set. */
export async function screenshot(page: Page, name: string): Promise<void> {
  const folder = process.env['SKEIN_SCREENSHOTS'];
  if (folder === undefined) return;
  await mkdir(folder, { recursive: true });
  await page.screenshot({ path: join(folder, `${name}.png`) });
}
