/** The time from a write to the API until a client outside the node sees its effect. */

import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Answer, ask } from '../../../test/e2e/ingress/clients.ts';
import { cpuSecondsOf } from '../common/hosts.ts';
import type { Row } from '../common/report.ts';
import type { Rig } from './rig.ts';
import {
  BACKEND_PORTS,
  createSite,
  ingressOf,
  NGINX,
  PATH,
  type Placed,
  type Site,
  secretOf,
  serviceOf,
  sliceOf,
} from './sites.ts';
import { median } from './traffic.ts';

type Change = {
  readonly method: 'POST' | 'PUT';
  readonly objects: readonly Placed[];
  readonly site: Site;
  readonly hasEffect: (answer: Answer) => boolean;
};

const POLL_MS = 10;
const DEADLINE_MS = 120_000;
/** Lets the node finish the work that follows a change, such as writing statuses. */
const REST_MS = 500;

/** The kinds of changes. Each is applied to a site that is already being served. */
const CHANGES: Readonly<Record<string, (site: Site, ip: string) => Promise<Change>>> = {
  'a changed path': async (site) =>
    replace(site, ingressOf(site, { path: '/other' }), ({ status }) => status === 404),
  'a new annotation': async (site) => {
    const annotations = { [`${NGINX}/denylist-source-range`]: '0.0.0.0/0' };
    return replace(site, ingressOf(site, { annotations }), ({ status }) => status === 403);
  },
  'a renewed certificate': async ({ name }) => {
    const site = await createSite(name);
    return replace(site, secretOf(site), serves(site));
  },
  'another endpoint': async (site, ip) => {
    const [, port] = BACKEND_PORTS;
    return replace(site, sliceOf(site, ip, port), ({ text }) => text === String(port));
  },
  'a new Ingress with its Service and certificate': async ({ name }, ip) => {
    const site = await createSite(`${name}-new`);
    const objects = [secretOf(site), serviceOf(site), sliceOf(site, ip), ingressOf(site)];
    return { method: 'POST', objects, site, hasEffect: serves(site) };
  },
};

/** The number of sites that one round of `measureChanges` alters. */
export const SITES_PER_ROUND = Object.keys(CHANGES).length;

/** Creates the Ingresses of sites whose other objects exist. The first Ingress starts the proxy. */
export async function measureCreation(rig: Rig, sites: readonly Site[]): Promise<Row> {
  const startMs = performance.now();
  const elapsed = () => (performance.now() - startMs) / 1000;
  await rig.write(
    'POST',
    sites.map((site) => ingressOf(site)),
  );
  const written = elapsed();
  let served = 0;
  // Checking all sites takes seconds. So after the first site, the measured time advances only when
  // a site was not ready at the first attempt.
  for (const site of sites.toReversed()) {
    const attempts = await until(rig, site, serves(site));
    if (attempts > 1 || served === 0) served = elapsed();
  }
  return {
    what: `${sites.length} new Ingresses, until each serves with its own certificate`,
    measured: `${served.toFixed(1)} s; the last was written after ${written.toFixed(1)} s`,
    goal: '',
  };
}

/** A row for each kind of change. Each change is made to a different one of `sites`. */
export async function measureChanges(rig: Rig, sites: readonly Site[]): Promise<Row[]> {
  const pids = [await rig.nodePid()];
  const rows: Row[] = [];
  for (const [kind, [what, prepare]] of Object.entries(CHANGES).entries()) {
    const delaysMs: number[] = [];
    const before = await cpuSecondsOf(pids);
    for (const one of sites.filter((_, index) => index % SITES_PER_ROUND === kind)) {
      const { method, objects, site, hasEffect } = await prepare(one, rig.host.address);
      const startMs = performance.now();
      await rig.write(method, objects);
      await until(rig, site, hasEffect);
      delaysMs.push(performance.now() - startMs);
      await sleep(REST_MS);
    }
    const cpuMs = (((await cpuSecondsOf(pids)) - before) * 1000) / delaysMs.length;
    const [middle, most, cpu] = [median(delaysMs), Math.max(...delaysMs), cpuMs].map(Math.round);
    const measured = `median ${middle} ms, longest ${most} ms; ${cpu} ms of the node's CPU`;
    rows.push({ what: `${what} among them, until it serves`, measured, goal: '1 s' });
  }
  return rows;
}

function replace(site: Site, object: Placed, hasEffect: Change['hasEffect']): Change {
  return { method: 'PUT', objects: [object], site, hasEffect };
}

function serves({ keys }: Site): Change['hasEffect'] {
  const { fingerprint256 } = new X509Certificate(keys.certificatePem);
  return ({ status, certificate }) =>
    status === 200 && certificate?.fingerprint256 === fingerprint256;
}

/**
 * Polls until the change has taken effect, and resolves with the number of requests sent. It does
 * not use `waitUntil`, whose interval is too long.
 */
async function until(rig: Rig, { host }: Site, hasEffect: Change['hasEffect']): Promise<number> {
  const endMs = performance.now() + DEADLINE_MS;
  for (let attempts = 1; performance.now() < endMs; attempts++) {
    const answer = await ask(rig.host.address, `https://${host}${PATH}`).catch(() => undefined);
    if (answer !== undefined && hasEffect(answer)) return attempts;
    await sleep(POLL_MS);
  }
  throw new Error(`${host} did not change within ${DEADLINE_MS / 1000} s`);
}
