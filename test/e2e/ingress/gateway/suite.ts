/**
 * The cases of the Gateway API's conformance suite, in words and objects of our own: their statuses
 * as the API server stores them, and their traffic from outside the cluster.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { V1PodList } from '@kubernetes/client-node';
import type { Test } from 'tap';
import { GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import { sideBySide } from '../../conformance/cases.ts';
import { type TestCluster, waitFor } from '../../support/cluster.ts';
import { ask } from '../clients.ts';
import { addPool, applyAll, startBackends } from '../fixture.ts';
import { BACKENDS, BASE } from './base.ts';
import { HOME, httpRoute, type Manifest, on, prefix, THIRD, when } from './case.ts';
import { idOf, type Observed, statusFaults } from './facts.ts';
import { runProbe } from './probes.ts';
import { batchesOf, type Step, WAVES } from './rounds.ts';
import { sharedIngressService } from './shared-service.ts';

type Snapshot = ReadonlyMap<string, Observed>;

const CASES_AT_ONCE = 12;
const SETTLE_DEADLINE_MS = 45_000;
const TRAFFIC_DEADLINE_MS = 30_000;
/** One request for each object. */
const APPLY = ['apply', '--server-side', '--validate=false'];
const DELETE = ['delete', '--ignore-not-found', '--wait=false'];
/** Reads the logs of the backends that mirrors send to. */
const LOGS = httpRoute(
  'logs',
  ['b', 'c'].map((backend) => when(backend, prefix(`/${backend}`))),
  on({ name: 'main' }, 'logs.test'),
);

export async function gatewaySuite(t: Test, cluster: TestCluster): Promise<void> {
  const STATIC_ADDRESS = cluster.spareAddress(31);
  const automatic = `${cluster.spareAddress(0)}-${cluster.spareAddress(30)}`;
  await Promise.all([
    addPool(t, cluster, { addresses: [automatic], namespaces: [HOME] }),
    ...Object.entries(BACKENDS).map(([namespace, backends]) =>
      startBackends(t, cluster, { namespace, backends }),
    ),
  ]);
  const reserved = {
    apiVersion: 'skein.io/v1',
    kind: 'AddressPool',
    metadata: { name: 'static' },
    spec: { addresses: [STATIC_ADDRESS], autoAssign: false },
  };
  t.teardown(() =>
    cluster.kubectl(['delete', '--wait=false', 'addresspool/static', `namespace/${THIRD}`]),
  );
  await applyAll(cluster, [reserved, ...BASE, LOGS]);
  const pods: V1PodList = JSON.parse(
    await cluster.kubectl(['get', 'pods', '-n', HOME, '-o', 'json']),
  );
  const POD_ADDRESS = pods.items[0]?.status?.podIP ?? '';

  await t.test('without a pool', { timeout: 0 }, (t) => sharedIngressService(t, cluster));
  for (const [wave, cases] of WAVES.entries()) {
    const batches = batchesOf(cases, { STATIC_ADDRESS, POD_ADDRESS });
    for (const [index, steps] of batches.entries())
      await t.test(`wave ${wave + 1}, round ${index + 1}`, { timeout: 0 }, (t) =>
        runBatch(t, cluster, steps),
      );
    // The next wave needs the addresses. All else goes with the namespaces.
    const objects = batches.flat().flatMap((step) => step.objects);
    await runOn(
      cluster,
      DELETE,
      objects.filter(({ kind }) => kind.startsWith('Gateway')),
    );
  }
}

async function runBatch(t: Test, cluster: TestCluster, steps: readonly Step[]): Promise<void> {
  const objects = steps.flatMap((step) => step.objects);
  await runOn(
    cluster,
    DELETE,
    steps.flatMap(({ removed }) => removed),
  );
  await runOn(cluster, APPLY, objects);
  // Ages count in whole seconds, and the objects of the next round have to be younger.
  const aSecondOlder = sleep(1000);
  let snapshot: Snapshot = new Map();
  const isSettled = async () => {
    snapshot = await observe(cluster);
    return [...BASE, ...objects].every((object) => statusFaults(object, snapshot).length === 0);
  };
  // Each case reports the faults of its own objects.
  await waitFor('the statuses', isSettled, SETTLE_DEADLINE_MS).catch(() => {});
  const run = sideBySide(t, CASES_AT_ONCE);
  for (const step of steps) {
    run(step.name, async (t) => {
      t.strictSame(
        step.objects.flatMap((object) => statusFaults(object, snapshot)),
        [],
        'statuses',
      );
      if (step.probes.length > 0) await t.resolves(untilServed(step, snapshot), 'traffic');
    });
  }
  await aSecondOlder;
}

async function untilServed({ id, probes }: Step, snapshot: Snapshot): Promise<void> {
  const addressOf = (name: string) =>
    snapshot.get(`Gateway/${HOME}/${name}`)?.status?.addresses?.[0]?.value;
  const ipOf = (name: string) =>
    addressOf(name) ?? Promise.reject(new Error(`${name} has no address`));
  const seenBy = async (backend: string): Promise<string[]> =>
    JSON.parse((await ask(await ipOf('main'), `http://logs.test/${backend}/seen`)).text);
  const sweep = async () => {
    // Refusals come last: they count only once the other answers show that the proxy has the routes.
    for (const probe of probes.toSorted((a, b) => Number(isRefusal(a)) - Number(isRefusal(b)))) {
      const ip = await ipOf(probe[2]?.at ?? id);
      await runProbe(probe, { ip, seenBy });
    }
    return true;
  };
  await waitFor('the expected answers', sweep, TRAFFIC_DEADLINE_MS);
}

const isRefusal = ([, expected]: Step['probes'][number]) =>
  expected === 404 || expected === 'closed' || expected === 'rejected';

async function observe(cluster: TestCluster): Promise<Snapshot> {
  const kinds = [...Object.values(GATEWAY_KINDS), 'services'].join(',');
  const { items } = JSON.parse(await cluster.kubectl(['get', kinds, '-A', '-o', 'json']));
  return new Map((items as Observed[]).map((object) => [idOf(object), object]));
}

async function runOn(
  cluster: TestCluster,
  command: readonly string[],
  objects: readonly Manifest[],
): Promise<void> {
  if (objects.length === 0) return;
  const items = objects.map(({ facts: _, ...object }) => object);
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  await cluster.kubectl([...command, '-f', '-'], { input });
}
