/** Real consoles in Debian's chromium: their first view, their frames and their requests. */

import type { Browser, Page } from 'playwright-core';
import type { LoginCode } from '../../../src/contracts/console-session.ts';
import type { LoadTarget } from '../common/load-request.ts';
import { originOf, post, type RecordedRequest } from './replay.ts';

const WAIT_MS = 60_000;
/** Long enough to see every periodic request again, except discovery and the heartbeat. */
const RECORDING_MS = 11_000;
const REPLAYED_HEADERS = ['accept', 'content-type', 'authorization'];
/** Three table rows per frame, like fast scrolling with a mouse wheel. */
const SCROLL_PIXELS = 108;

/** An address of the console, and an element that exists once it shows data. */
export type View = { readonly path: string; readonly shown: string };

export class Tab {
  readonly #page: Page;
  readonly #url: string;
  readonly #view: View;

  /** An empty tab without a cache or a connection, and a link as `skein ui` prints it. */
  static async prepare(browser: Browser, target: LoadTarget, view: View): Promise<Tab> {
    const { code } = await post<LoginCode>(target, '/skein/v1/sessions/codes');
    const viewport = { width: 1440, height: 900 };
    const page = await browser.newPage({ ignoreHTTPSErrors: true, viewport });
    page.setDefaultTimeout(WAIT_MS);
    await page.addInitScript(`window.shown = new Promise((resolve) => {
      const observer = new MutationObserver(() => {
        if (!document.querySelector(${JSON.stringify(view.shown)})) return;
        observer.disconnect();
        requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
      });
      observer.observe(document, { childList: true, subtree: true, attributes: true });
    })`);
    return new Tab(page, `${originOf(target)}${view.path}#code=${code}`, view);
  }

  private constructor(page: Page, url: string, view: View) {
    this.#page = page;
    this.#url = url;
    this.#view = view;
  }

  /** Opens the link. Returns the milliseconds until the view is painted, by the page's own clock. */
  async open(): Promise<number> {
    await this.#page.goto(this.#url, { waitUntil: 'commit' });
    await this.#page.locator(this.#view.shown).first().waitFor();
    return this.#page.evaluate<number>('window.shown');
  }

  /** Returns a function that tells the bytes received so far: headers and compressed bodies. */
  async countBytes(): Promise<() => number> {
    const bytes = new Map<string, number>();
    const protocol = await this.#page.context().newCDPSession(this.#page);
    protocol.on('Network.dataReceived', ({ requestId, encodedDataLength }) =>
      bytes.set(requestId, (bytes.get(requestId) ?? 0) + encodedDataLength),
    );
    protocol.on('Network.loadingFinished', ({ requestId, encodedDataLength }) =>
      bytes.set(requestId, encodedDataLength),
    );
    await protocol.send('Network.enable');
    return () => [...bytes.values()].reduce((sum, more) => sum + more, 0);
  }

  /** Opens the link and returns the requests of the first seconds, without files and the login. */
  async record(): Promise<RecordedRequest[]> {
    const requests: RecordedRequest[] = [];
    this.#page.on('request', (request) => {
      const { pathname, search } = new URL(request.url());
      if (request.resourceType() !== 'fetch' || pathname.startsWith('/skein/v1/sessions')) return;
      const headers = Object.entries(request.headers());
      requests.push({
        atMs: performance.now(),
        method: request.method(),
        path: pathname + search,
        headers: Object.fromEntries(headers.filter(([name]) => REPLAYED_HEADERS.includes(name))),
        body: request.postData() ?? undefined,
      });
    });
    await this.open();
    await this.#page.waitForTimeout(RECORDING_MS);
    return requests;
  }

  /** Scrolls the table in every frame, and returns the milliseconds from each frame to the next. */
  scroll(frames: number): Promise<number[]> {
    return this.#page.evaluate<number[]>(`(async () => {
      const grid = document.querySelector('[role=grid]');
      const times = [];
      while (times.length <= ${frames}) {
        times.push(await new Promise(requestAnimationFrame));
        grid.scrollTop += ${SCROLL_PIXELS};
      }
      if (grid.scrollTop < ${frames * SCROLL_PIXELS}) throw new Error('the table did not scroll');
      return times.slice(1).map((time, index) => time - times[index]);
    })()`);
  }

  close(): Promise<void> {
    return this.#page.close();
  }
}
