/** The HTML page and the JUnit file, as a browser reads them. */

import t from 'tap';
import { toHtml } from '../../../../../src/features/chaos/cli/game-day/report/html.ts';
import { toJunit } from '../../../../../src/features/chaos/cli/game-day/report/junit.ts';
import { reportOf } from '../../../../../src/features/chaos/cli/game-day/report/report.ts';
import {
  accessibilityFaults,
  screenshot,
  startBrowser,
} from '../../../../console/support/browser.ts';
import { failedStep, gameDayWith, HOSTILE, statusOf, step } from './support.ts';

const advice = {
  weakness: 'OneReplica' as const,
  workload: 'deployment/shop',
  problem: HOSTILE,
  remedy: HOSTILE,
  commands: [HOSTILE],
  faults: ['kill-pod'],
} as const;
const report = reportOf({
  name: 'shop',
  gameDay: gameDayWith(statusOf([failedStep(0, HOSTILE), step(1, { targets: [HOSTILE] })])),
  advice: [advice],
  leftOut: [{ fault: 'lose-node', reason: HOSTILE }],
  lastLines: {
    quotes: [
      {
        node: 'a',
        pod: 'shop-0',
        podUid: 'uid',
        container: 'app',
        restartCount: 0,
        endedAt: '2026-03-01T10:00:06Z',
        exitCode: 137,
        lines: ['paid', HOSTILE],
      },
    ],
    omitted: 2,
    unasked: [],
  },
});
// The test fails if the page sends any request.
const browser = await startBrowser(t, () => []);
const page = await browser.newPage({ viewport: { width: 1200, height: 1500 } });

t.test("report: the page shows users' text as text, and loads nothing", async (t) => {
  await page.setContent(toHtml(report));
  await screenshot(page, 'game-day-report');
  t.equal(await page.title(), 'Failed: game day shop');
  t.equal(await page.locator('script, img').count(), 0);
  const first = await page.locator('section', { hasText: 'What broke first' }).textContent();
  t.match(first, 'The probe requests at 0:06, during kill-pod: </title><script>alert(1)');
  t.match(first, 'skein why service/shop said then: No pod is ready');
  const quoted = await page.locator('section', { hasText: 'Last lines' }).textContent();
  t.match(quoted, /shop-0: container app .*paid\n<\/title><script>.*2 more ended/s);
  t.strictSame(await accessibilityFaults(page), []);
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.setViewportSize({ width: 360, height: 800 });
  t.strictSame(await accessibilityFaults(page), []);
  t.equal(await page.evaluate('document.documentElement.scrollWidth'), 360);
});

t.test('report: errors, faults and events share one axis of time', async (t) => {
  const places = await page.evaluate<number[]>(`(() => {
    const line = document.querySelector('.line').getBBox();
    const second = (x) => Math.round(((x - line.x) / line.width) * 44);
    const rise = /H([\\d.]+)V30H/.exec(document.querySelector('.line').getAttribute('d'))[1];
    const boxes = [...document.querySelectorAll('.fault, svg .broke, circle')].map((one) => one.getBBox());
    return [second(rise), ...boxes.map(({ x, width }) => second(x + (width === 10 ? 5 : 0)))];
  })()`);
  t.strictSame(places, [6, 5, 25, 30, 8, 6]);
});

t.test('report: the JUnit file is XML, with a case for each fault', async (t) => {
  const xml = Buffer.from(toJunit(report)).toString();
  const cases = await page.evaluate(`(() => {
    const document = new DOMParser().parseFromString(${JSON.stringify(xml)}, 'text/xml');
    return [...document.querySelectorAll('parsererror, testcase')].map((one) =>
      [one.getAttribute('name'), one.firstElementChild.tagName].join(' '));
  })()`);
  t.strictSame(cases, [
    'steady state system-out',
    'kill-pod failure',
    'cut-db system-out',
    'lose-node error',
  ]);
});

t.test('report: a run without a status has a page', async (t) => {
  const input = {
    name: 'shop',
    gameDay: gameDayWith(undefined),
    advice: [],
    problem: 'it is gone',
  };
  await page.setContent(toHtml(reportOf(input)));
  t.equal(
    await page.locator('.verdict').textContent(),
    'No verdict. There is no verdict, since it is gone.',
  );
});
