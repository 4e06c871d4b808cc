/** `scripts/bench ingress`: many Ingresses on one node, changes to them, then traffic beside other proxies. */

import { readFile } from 'node:fs/promises';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { resident } from '../api/memory.ts';
import { startBenchLab } from '../common/lab.ts';
import { findPeer } from '../common/peer-program.ts';
import type { Row } from '../common/report.ts';
import type { NetworkBenchPart } from '../network/part.ts';
import { measureChanges, measureCreation, SITES_PER_ROUND } from './changes.ts';
import { startBackend, startBare, startTraefik, traefikVersion } from './peers.ts';
import { Rig } from './rig.ts';
import {
  createSite,
  PATH,
  REWRITE,
  rewritingIngressOf,
  type Site,
  secretOf,
  serviceOf,
  sliceOf,
  traefikIngressOf,
} from './sites.ts';
import { compareTraffic, type Load } from './traffic.ts';

const FULL = { sites: 1000, changes: 7, turns: 9 };
const QUICK = { sites: 50, changes: 1, turns: 1 };
const GOAL = '0.9 of the rate of bare';

/** Throws if h2load or Traefik is missing. */
export const benchIngress: NetworkBenchPart = async ({ quick, pathOf }) => {
  const traefik = pathOf('traefik') ?? (await findPeer('traefik'));
  await traefikVersion(traefik);
  await runCommand('h2load', ['--version']).catch(() => {
    throw new Error('h2load is missing; install it with: apt-get install nghttp2-client');
  });
  const lab = await startBenchLab('benchingress', 1);
  let rig: Rig | undefined;
  try {
    rig = await Rig.open(lab);
    return await measure(rig, quick ? QUICK : FULL, traefik);
  } finally {
    await rig?.end();
    await lab.end();
  }
};

async function measure(rig: Rig, size: typeof FULL, traefik: string): Promise<Row[]> {
  const [rewriting, plain] = [await createSite('rewriting'), await createSite('plain')];
  const others: Site[] = [];
  while (others.length < size.sites - 2) others.push(await createSite(`site${others.length}`));
  const sites = [rewriting, plain, ...others];
  await startBackend(rig);
  const idle = await resident(await rig.nodePid());
  await rig.write(
    'POST',
    sites.flatMap((site) => [secretOf(site), serviceOf(site), sliceOf(site, rig.host.address)]),
  );
  const rows: Row[] = [];
  const add = (...more: readonly Row[]) => {
    rows.push(...more);
    for (const { what, measured } of more) console.log(`${what}: ${measured}`);
  };
  add(await measureCreation(rig, sites));
  add(...(await measureChanges(rig, others.slice(0, size.changes * SITES_PER_ROUND))));
  const node = await resident(await rig.nodePid());
  add({
    what: 'resident memory of the node with them',
    measured: `${node.nowMib} MiB, peak ${node.peakMib} MiB; ${idle.nowMib} MiB before`,
    goal: '',
  });

  await rig.write('PUT', [rewritingIngressOf(rewriting, REWRITE.path)]);
  await rig.write('POST', [traefikIngressOf(rewriting)]);
  const peers = [await startBare(rig, sites, 'same'), await startTraefik(rig, traefik)];
  const plainer = await startBare(rig, sites, 'default');
  const rewritten = `http://${rewriting.host}${REWRITE.request}`;
  const loads: Load[] = [
    { what: 'HTTP/1.1', url: `http://${plain.host}${PATH}`, goal: GOAL },
    { what: 'HTTPS with HTTP/2', url: `https://${plain.host}${PATH}`, goal: GOAL },
    { what: 'HTTP/1.1, regex and rewrite', url: rewritten, goal: GOAL },
  ];
  const skein = { name: 'Skein', ports: { http: 80, https: 443 }, pids: await rig.proxyPids() };
  for (const load of loads) {
    const contenders = [skein, ...peers, ...(load === loads[0] ? [plainer] : [])];
    add(...(await compareTraffic(rig, contenders, { load, rounds: size.turns })));
  }
  await rig.write('PUT', [rewritingIngressOf(rewriting, REWRITE.scriptedPath)]);
  const load = { what: 'HTTP/1.1, a regex that needs Lua', url: rewritten, goal: '' };
  add(...(await compareTraffic(rig, [skein, ...peers], { load, rounds: size.turns })));
  const beside = peers.map(async ({ name, pids }) => `${name}: ${await proportionalMib(pids)} MiB`);
  add({
    what: 'memory of the proxy after that (PSS)',
    measured: `${await proportionalMib(skein.pids)} MiB`,
    peer: (await Promise.all(beside)).join('; '),
    goal: '',
  });
  return rows;
}

/**
 * Returns the processes' total PSS, which counts pages shared by HAProxy's master and worker once.
 */
async function proportionalMib(pids: readonly number[]): Promise<number> {
  let kib = 0;
  for (const pid of pids) {
    const text = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8');
    kib += Number(/^Pss:\s+(\d+)/m.exec(text)?.[1]);
  }
  return Math.round(kib / 1024);
}
