/**
 * Measures the web console on one node: its first view, the cost of a hundred open consoles, and a
 * long table.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Browser } from 'playwright-core';
import { launchChromium } from '../../../test/console/support/browser.ts';
import { pod } from '../api/memory.ts';
import { cpuSecondsOf } from '../common/hosts.ts';
import { type LoadOptions, runLoad } from '../common/http-load.ts';
import type { BenchLab } from '../common/lab.ts';
import type { LoadRequest, LoadTarget } from '../common/load-request.ts';
import type { Row } from '../common/report.ts';
import { ReplayedConsole } from './replay.ts';
import { Tab, type View } from './tabs.ts';

const FULL = { opens: 5, consoles: 100, windowSeconds: 15, longTable: 10_000, frames: 600 };
const QUICK = { opens: 2, consoles: 100, windowSeconds: 5, longTable: 2_000, frames: 120 };
/** The pods of the cluster for the first view and the open consoles. */
const POD_COUNT = 200;
const CHANGES_PER_SECOND = 2;
/**
 * The wait before measuring. The compilation and garbage collection that follow a burst of requests
 * should not count as the cost of an open console.
 */
const SETTLE_MS = 2_000;

const PODS = '/api/v1/namespaces/default/pods';
const OVERVIEW: View = { path: '/ui/', shown: 'main h2' };
const POD_TABLE: View = { path: '/ui/kinds/core/v1/Pod', shown: '[role=gridcell]' };

type Run = typeof FULL & {
  readonly browser: Browser;
  readonly target: LoadTarget;
  readonly pid: number;
};

/** Returns the rows of the table. `lab` must have one node, and cannot be reused afterwards. */
export async function benchConsole(lab: BenchLab, quick: boolean): Promise<Row[]> {
  const [target, pid] = [lab.target(0), await lab.skeinPid('node1')];
  await using browser = await launchChromium();
  const run = { ...(quick ? QUICK : FULL), browser, target, pid };
  await createPods(target, 0, POD_COUNT);
  return [...(await firstView(run)), ...(await openConsoles(run)), ...(await longTable(run))];
}

async function firstView({ browser, target, opens }: Run): Promise<Row[]> {
  const times: number[] = [];
  const sizes: number[] = [];
  for (let round = 0; round < opens; round++) {
    const tab = await Tab.prepare(browser, target, OVERVIEW);
    const bytes = await tab.countBytes();
    times.push(Math.round(await tab.open()));
    sizes.push(bytes());
    await tab.close();
  }
  return [
    {
      what: `first view with an empty cache: from the login link to the painted overview of ${POD_COUNT} pods`,
      measured: `${quantile(times, 0.5)} ms (median of ${times.join(', ')}; the node loads its code for the first)`,
      goal: '1000 ms',
    },
    {
      what: 'bytes received until then: headers and compressed bodies',
      measured: `${(quantile(sizes, 0.5) / 1000).toFixed(0)} kB`,
      goal: '300 kB',
    },
  ];
}

async function openConsoles(run: Run): Promise<Row[]> {
  const { browser, target } = run;
  const views = Object.entries({ 'the overview': OVERVIEW, 'the table of pods': POD_TABLE });
  const recordings = await Promise.all(
    views.map(async ([name, view]) => {
      const tab = await Tab.prepare(browser, target, view);
      return { name, requests: await tab.record().finally(() => tab.close()) };
    }),
  );
  const before = await cpuPercent(run);
  const percents = new Map<string, number>();
  for (const { name, requests } of recordings) {
    const consoles: ReplayedConsole[] = [];
    try {
      while (consoles.length < run.consoles) {
        consoles.push(await ReplayedConsole.open(target, requests));
      }
      const percent = await cpuPercent(run, () => {
        for (const one of consoles) one.watchedBytes = 0;
      });
      for (const { failure, watchedBytes } of consoles) {
        if (failure !== undefined) throw failure;
        if (watchedBytes === 0) throw new Error(`a console on ${name} saw no change`);
      }
      percents.set(name, percent);
    } finally {
      for (const one of consoles) one.close();
    }
  }
  // Measure the baseline again and take the lower value. The first may include the node's startup
  // work, which would make the consoles look cheaper.
  const without = Math.min(before, await cpuPercent(run));
  return [...percents].map(([name, percent]) => ({
    what: `CPU of the node for ${run.consoles} consoles on ${name} (a browser's requests, replayed), with ${CHANGES_PER_SECOND} of ${POD_COUNT} pods coming or going a second`,
    measured: `${(percent - without).toFixed(1)} % of a core (${percent.toFixed(1)} with them, ${without.toFixed(1)} without)`,
    goal: '5 %',
  }));
}

async function longTable({ browser, target, longTable: count, frames }: Run): Promise<Row[]> {
  await createPods(target, POD_COUNT, count);
  const view = { ...POD_TABLE, shown: `[role=grid][aria-rowcount="${count + 1}"]` };
  const tab = await Tab.prepare(browser, target, view);
  const loadMs = await tab.open();
  const [times] = await Promise.all([tab.scroll(frames), changePods(target, frames / 60)]);
  const [median, p95, longest] = [0.5, 0.95, 1].map((share) => quantile(times, share).toFixed(0));
  return [
    {
      what: `table of ${count} pods with an empty cache, until it has all rows`,
      measured: `${(loadMs / 1000).toFixed(1)} s`,
      goal: 'no goal',
    },
    {
      what: `time between frames while it scrolls and pods change (${frames} frames, no GPU)`,
      measured: `median ${median} ms, 95th percentile ${p95} ms, longest ${longest} ms`,
      goal: '17 ms (60 frames a second)',
    },
  ];
}

/** The node's CPU while pods change. `onStart` is called when the measurement begins. */
async function cpuPercent(
  { target, pid, windowSeconds }: Run,
  onStart?: () => void,
): Promise<number> {
  await sleep(SETTLE_MS);
  onStart?.();
  const [before, startMs] = [await cpuSecondsOf([pid]), performance.now()];
  await changePods(target, windowSeconds);
  return (100 * ((await cpuSecondsOf([pid])) - before)) / ((performance.now() - startMs) / 1000);
}

/**
 * Deletes pods in the first half of the time, and creates them again in the second. The overview
 * counts once a second, so it could miss a pod that is deleted and created within each second.
 */
function changePods(target: LoadTarget, seconds: number): Promise<void> {
  const pods = Math.ceil((seconds * CHANGES_PER_SECOND) / 2);
  const options = { connections: 1, count: 2 * pods, perSecond: CHANGES_PER_SECOND };
  return load(target, options, (index) =>
    index < pods
      ? { method: 'DELETE', path: `${PODS}/web-${index}` }
      : { method: 'POST', path: PODS, body: pod(index - pods) },
  );
}

function createPods(target: LoadTarget, from: number, to: number): Promise<void> {
  return load(target, { connections: 16, count: to - from }, (index) => {
    return { method: 'POST', path: PODS, body: pod(from + index) };
  });
}

async function load(
  target: LoadTarget,
  options: LoadOptions,
  make: (index: number) => LoadRequest,
): Promise<void> {
  const { refused } = await runLoad(target, options, make);
  if (Object.keys(refused).length > 0) throw new Error(`refused: ${JSON.stringify(refused)}`);
}

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.round(share * (values.length - 1))] ?? Number.NaN;
}
