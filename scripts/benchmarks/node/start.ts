/** `scripts/bench start`: the time until a node is Ready, from a checkout and from the package. */

import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { DebianHost } from '../../../test/e2e/support/debian-hosts.ts';
import { buildDeb } from '../../lib/package/deb.ts';
import { withStage } from '../../lib/package/stage.ts';
import { startBenchLab } from '../common/lab.ts';
import { limitRow, timeOf } from '../common/limits.ts';
import type { Row } from '../common/report.ts';

const ROOT = join(import.meta.dirname, '../../..');
const SKEIN = `${ROOT}/scripts/skein`;
const HOST = 'node1';
const FIRST_STARTS = 5;
const INSTALL = 'apt-get install -y --no-install-recommends /srv/package.deb';
/** The disk is this machine's: its usage must not evict pods or delete images. */
const FLAGS = '--eviction-hard="memory.available<100Mi" --image-gc-high-threshold-percent=100';

/** Needs the Debian roots of scripts/lib/debian-roots.sh. */
export async function benchStart(quick: boolean): Promise<Row[]> {
  return [await firstStarts(quick ? 1 : FIRST_STARTS), ...(await installations())];
}

async function firstStarts(count: number): Promise<Row> {
  const lab = await startBenchLab('benchstart', 1);
  try {
    const cluster = await LabCluster.open(lab.name);
    const up = [SKEIN, 'up', `--advertise-address=${cluster.address(HOST)}`];
    const isReady = async () =>
      (await cluster.status(HOST))?.members.some(({ ready }) => ready === 'True');
    await cluster.stopHost(HOST);
    const times: number[] = [];
    while (times.length < count) {
      await cluster.onHost(HOST, [SKEIN, 'reset', '--yes']);
      const startMs = performance.now();
      const node = await cluster.spawnOnHost(HOST, [
        'sh',
        '-c',
        `echo $$; exec "$@" > /dev/null 2>&1`,
        'sh',
        ...up,
      ]);
      const ended = once(node, 'exit');
      const [pid] = await once(node.stdout ?? node, 'data');
      await waitUntil('a Ready node', isReady);
      times.push(performance.now() - startMs);
      await cluster.onHost(HOST, ['sh', '-c', `kill ${pid}`]);
      await ended;
    }
    return limitRow('first `skein up`, until the node is Ready', times, { medianMs: 3000 });
  } finally {
    await lab.end();
  }
}

async function installations(): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const architecture = process.arch === 'x64' ? 'amd64' : 'arm64';
  const deb = await withStage(async (out) => readFile(await buildDeb(ROOT, out, architecture)));
  const owner = { teardown: (end: () => Promise<void>) => cleanup.defer(end) };
  const hosts = await DebianHost.start(owner, 'benchdebian', ['bookworm', 'trixie']);
  const [first, second] = hosts as [DebianHost, DebianHost];
  for (const { root } of hosts) await writeFile(`${root}/srv/package.deb`, deb);
  const upMs = await timeOf(async () => {
    await first.run(INSTALL);
    await first.type(`skein up ${FLAGS}`);
  });
  await second.run(INSTALL);
  const token = await first.run('skein token create');
  const joinMs = await timeOf(() => second.run(`skein join ${token} --service ${FLAGS}`));
  const what = 'Debian 12: installation with Docker and `skein up`, until the node is Ready';
  return [
    limitRow(what, [upMs], { worstMs: 60_000 }),
    limitRow('Debian 13: `skein join`, until the node is Ready', [joinMs], { worstMs: 5000 }),
  ];
}
