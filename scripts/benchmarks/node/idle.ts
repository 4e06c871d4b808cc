/** `scripts/bench idle`: the memory of a node without pods, built as the packages are. */

import { setTimeout as sleep } from 'node:timers/promises';
import { bundle } from '../../lib/package/bundle.ts';
import { resident } from '../api/memory.ts';
import { startBenchLab } from '../common/lab.ts';
import type { Row } from '../common/report.ts';

const ROOT = new URL('../../..', import.meta.url).pathname;
/** A node has released the memory of its start by then. */
const IDLE_SECONDS = 75;

/** Builds dist/, and runs it on one host. */
export async function benchIdle(): Promise<Row[]> {
  await bundle(ROOT, `${ROOT}dist`);
  const lab = await startBenchLab('benchidle', 1, { program: `${ROOT}dist/scripts/skein` });
  try {
    await sleep(IDLE_SECONDS * 1000);
    const { nowMib } = await resident(await lab.skeinPid('node1'));
    const what = `resident memory, ${IDLE_SECONDS} s after the start`;
    return [{ what, measured: `${nowMib.toFixed(0)} MiB`, goal: '150 MiB' }];
  } finally {
    await lab.end();
  }
}
