/**
 * Three whole Skein nodes beside three kube-apiservers with etcd. A round starts a new cluster of
 * each product, and sends each load to both in turn. A cluster is fresh only once, so the rounds
 * alternate between a first load at the leader and one at a follower.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { startBareServer } from '../api/bare-server.ts';
import { REQUESTS } from '../api/throughput.ts';
import { buildProgram } from '../common/built-program.ts';
import { describeMachine } from '../common/hardware.ts';
import { cpuSecondsOf } from '../common/hosts.ts';
import { runLoad } from '../common/http-load.ts';
import type { LoadTarget } from '../common/load-request.ts';
import type { PartOptions, Report } from '../common/part.ts';
import type { Rate } from '../common/rates.ts';
import { endAtDisposalOrSignal } from '../common/signals.ts';
import { findKubePrograms } from '../kubernetes/kube-apiserver.ts';
import { type Site, startSites } from './sites.ts';
import { LOADS, type Load, type Turn, threeNodesTable, WARM_UP } from './table.ts';

const FRESH = [LOADS.freshFollower, LOADS.freshLeader];
const ROUNDS = { full: 3 * FRESH.length, quick: 1 };
/** Both products are still busy with startup work for some seconds after they report ready. */
const SETTLE_MS = { full: 6000, quick: 2000 };
const CLIENT_WARM_UP_REQUESTS = 3000;

export async function benchThreeNodes({ quick, pathOf }: PartOptions): Promise<Report> {
  const pace = quick ? 'quick' : 'full';
  const kube = await findKubePrograms(pathOf('kube-apiserver'), pathOf('etcd'));
  const programs = { ...kube, skein: await buildProgram() };
  await warmUpClient();
  const turns: Turn[] = [];
  for (let round = 0; round < ROUNDS[pace]; round++) {
    const cleanup = new AsyncDisposableStack();
    await using _ = endAtDisposalOrSignal(() => cleanup.disposeAsync());
    const sites = await startSites(cleanup, programs);
    // Swap the order after each pair of rounds, so that it is independent of the first load.
    if (Math.floor(round / FRESH.length) % 2 === 1) sites.reverse();
    await pause(SETTLE_MS[pace]);
    const fresh = FRESH[round % FRESH.length] as Load;
    for (const load of [fresh, WARM_UP, LOADS.warmLeader, LOADS.warmFollower, LOADS.busy]) {
      for (const site of sites) {
        const rate = await measure(site, load);
        turns.push({ product: site.product, load, ...rate });
        const text = `${rate.perSecond.toFixed(0)}/s, ${rate.cpuMs.toFixed(2)} ms of CPU each`;
        console.log(`${site.product}, ${load.what}: ${text}`);
      }
    }
  }
  const machine = `Machine: ${describeMachine()}. Peer: ${kube.versions}.`;
  return { text: `${machine}\n\n${threeNodesTable(turns)}` };
}

/** Throws if a create is refused, or if the leader changes. */
async function measure(site: Site, load: Load): Promise<Rate> {
  const leader = await site.leader();
  const at = { leader, follower: (leader + 1) % site.targets.length };
  const targets = site.targets.filter((_, host) => load.at === 'all' || host === at[load.at]);
  const before = await cpuSecondsOf(site.pids);
  const { perSecond, p99Ms } = await create(targets, load);
  const cpuMs = (((await cpuSecondsOf(site.pids)) - before) * 1000) / load.count;
  if ((await site.leader()) !== leader) throw new Error(`${site.product} changed its leader`);
  return { perSecond, p99Ms, cpuMs };
}

/** Uses one HTTP/2 connection to each target, as Go's clients do. */
async function create(targets: readonly LoadTarget[], load: Pick<Load, 'inFlight' | 'count'>) {
  const prefix = crypto.randomUUID().slice(0, 8);
  const options = { connections: targets.length, streams: load.inFlight / targets.length };
  const result = await runLoad(targets, { ...options, count: load.count }, (index) =>
    REQUESTS.create(`${prefix}-${index}`),
  );
  if (Object.keys(result.refused).length === 0) return result;
  throw new Error(`creates were refused: ${JSON.stringify(result.refused)}`);
}

/** Otherwise the product that goes first would wait while the client's code is compiled. */
async function warmUpClient(): Promise<void> {
  const { target, end } = await startBareServer();
  await create([target], { inFlight: 4, count: CLIENT_WARM_UP_REQUESTS }).finally(end);
}
