/** A forecast of a cluster in which every pod is a workload of its own. */

import t from 'tap';
import type { KubeObject } from '../../../src/resources/types.ts';
import { node, podAsking } from '../../agents/cluster/support.ts';
import { measureTurns } from '../../support/longest-turn.ts';
import { askForecast } from './support.ts';

const NODES = 200;
const PODS = 4000;

const nodes = Array.from({ length: NODES }, (_, at) => node(`n${at}`));
const pods = Array.from({ length: PODS }, (_, at) => {
  const one = podAsking(`p${at}`, { cpu: '10m' }, { nodeName: `n${at % NODES}` });
  const owner = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: `r${at}`, uid: `r${at}` };
  const metadata = { ...one.metadata, ownerReferences: [{ ...owner, controller: true }] };
  return { ...one, metadata, status: { conditions: [{ type: 'Ready', status: 'True' }] } };
});

function informerOf(objects: readonly KubeObject[]) {
  const byName = new Map(objects.map((one) => [one.metadata.name, one]));
  const get = ({ name }: { name: string }) => byName.get(name);
  return {
    get,
    scan: () => objects.values(),
    list: () => objects,
    addIndex: () => {},
    synced: true,
    whenIndexed: async () => {},
  };
}
const informers: Record<string, unknown> = { Node: informerOf(nodes), Pod: informerOf(pods) };
const client = { informer: (kind: string) => informers[kind] ?? informerOf([]) } as never;

t.test('what-if: a large cluster gets a bounded answer, in short turns', async (t) => {
  const { machines } = await measureTurns(t, { what: 'a forecast for every machine' }, () =>
    askForecast(client, {}),
  );
  const shapes = machines.map(({ outages, outageCount }) => `${outages.length} of ${outageCount}`);
  t.strictSame([machines.length, ...new Set(shapes)], [NODES, '10 of 20']);
  const alone = await askForecast(client, { machine: 'n7' });
  t.equal(alone.machines[0]?.outages.length, 20, 'one machine gets the whole answer');
});

t.test('what-if: no pod is read before the indexes are built', async (t) => {
  let isIndexed = false;
  const watched = {
    ...informerOf([]),
    async whenIndexed() {
      await new Promise((resolve) => setImmediate(resolve));
      isIndexed = true;
    },
    scan() {
      t.ok(isIndexed);
      return [].values();
    },
  };
  t.plan(1);
  await askForecast(
    { informer: (kind: string) => (kind === 'Pod' ? watched : informerOf([])) } as never,
    {},
  );
});

t.test('what-if: a critical DaemonSet does not make every machine need a simulation', async (t) => {
  const owned = (kind: string, priority: number) =>
    pods.slice(0, 2).map((one) => {
      const name = `${kind}-${one.metadata.name}`;
      const ownerReferences = [
        { apiVersion: 'apps/v1', kind, name: kind, uid: kind, controller: true },
      ];
      const metadata = { ...one.metadata, name, uid: name, ownerReferences };
      return { ...one, metadata, spec: { ...one.spec, priority } };
    });
  const all = informerOf([...owned('DaemonSet', 2_000_001_000), ...owned('ReplicaSet', 0)]);
  let reads = 0;
  const kinds: Record<string, unknown> = {
    Node: informerOf(nodes.slice(0, 2)),
    Pod: { ...all, get: () => void reads++ },
  };
  await askForecast({ informer: (kind: string) => kinds[kind] ?? informerOf([]) } as never, {});
  t.equal(reads, 0);
});

t.test('what-if: a forecast ends when its caller has gone, and the next one runs', async (t) => {
  const caller = new AbortController();
  const abandoned = askForecast(client, { signal: caller.signal });
  const next = askForecast(client, { machine: 'n7' });
  setImmediate(() => caller.abort());
  await t.rejects(abandoned);
  t.equal((await next).machines.length, 1);
});
