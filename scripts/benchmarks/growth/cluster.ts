/**
 * A child process that runs one leader for `scripts/bench growth`. It answers each `Order` from its
 * parent.
 */

import { randomUUID } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { emptyConfState } from '../../../raft/config-change.ts';
import { asIndex, asTerm } from '../../../raft/types.ts';
import { createFileStorage } from '../../../src/consensus/file-storage.ts';
import { hollowName, hollowSpec } from '../../../src/lab/hollow-plan.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import type { Deployment } from '../../../src/resources/generated/kinds.ts';
import { resourcePrefix } from '../../../src/store/keys.ts';
import type { Operation, StoredObject } from '../../../src/store/types.ts';
import type { Size } from '../scale/figures.ts';
import { deploymentsOf, REPLICAS_MAX } from '../scale/workload.ts';
import { Leader } from './leader.ts';

/** The process' CPU time, with that of the garbage collector's threads, and what was written. */
export type Cost = { readonly cpuMs: number; readonly entries: number; readonly bytes: number };

export type Order =
  /** Fills the cluster, and must be the first order. `pods` is a multiple of REPLICAS_MAX. */
  | ({ readonly kind: 'fill' } & Size)
  /** Runs this many additional pods, and then removes them. The removal is not counted. */
  | { readonly kind: 'run'; readonly pods: number }
  | { readonly kind: 'snapshot' };

const ZONES = 3;
/**
 * The number in the name of the first additional Deployment, above all numbers that `fill` uses.
 */
const FURTHER = 1_000_000;
const CALM_MS = 200;
const DEADLINE_MS = 600_000;
const PREFIXES = [
  resourcePrefix('apps', 'deployments'),
  resourcePrefix('apps', 'replicasets'),
  resourcePrefix('', 'pods'),
].map((prefix) => `${prefix}default/`);

const leader = new Leader();
const { store } = leader;

process.on('disconnect', () => process.exit());
process.on('message', async (order: Order) => {
  if (order.kind === 'fill') process.send?.(await costOf(() => fill(order)));
  else if (order.kind === 'run') process.send?.(await runFurther(order.pods));
  else process.send?.(await takeSnapshot());
});

/**
 * Runs one Deployment in a separate sample cluster, and fills this cluster with copies of its
 * objects.
 */
async function fill(size: Size): Promise<void> {
  const sample = new Leader();
  await start(sample, 1);
  await run(sample, [...deploymentsOf(REPLICAS_MAX)]);
  await storeCopies(objectsOf(sample, 'app-0'), size);
  await start(leader, size.nodes);
  const [, , ofPods = ''] = PREFIXES;
  const pods = store.count(ofPods);
  if (pods !== size.pods) throw new Error(`the controllers left ${pods} of ${size.pods} pods`);
}

async function start(one: Leader, nodes: number): Promise<void> {
  const workers = Array.from({ length: nodes }, (_, at) =>
    hollowSpec(at + 1, { nodes, zones: ZONES }),
  );
  for (const worker of workers) await one.register(worker);
  one.startControllers();
  await calmDown();
  for (const worker of workers) one.serve(worker);
  await calmDown();
}

/** The copies of the pods go to the nodes in turn. */
async function storeCopies(model: readonly StoredObject[], { nodes, pods }: Size): Promise<void> {
  const uids = new RegExp(model.slice(0, 2).map(uidOf).join('|'), 'g');
  let copied = 0;
  for (let made = 0; made < pods; made += REPLICAS_MAX) {
    const operations = model.map((object): Operation => {
      const rename = (text: string) => text.replaceAll('app-0', `app-${made}`);
      const text = rename(object.bytes.toString())
        .replace(uids, (uid) => `${String(made).padStart(8, '0')}${uid.slice(8)}`)
        .replace(uidOf(object), randomUUID())
        .replace(/"nodeName":"\w+"/, () => `"nodeName":"${hollowName((copied++ % nodes) + 1)}"`)
        .replace(`"resourceVersion":"${object.revision}"`, '"resourceVersion":""');
      const value = Buffer.from(text);
      const revisionOffset = value.indexOf('"resourceVersion":""') + '"resourceVersion":"'.length;
      return { op: 'put', key: rename(object.key), value, revisionOffset };
    });
    await store.transact({ checks: [], operations });
  }
}

async function runFurther(pods: number): Promise<Cost> {
  const deployments = [...deploymentsOf(FURTHER + pods, FURTHER)];
  const cost = await costOf(() => run(leader, deployments));
  for (const { metadata } of deployments) {
    const objects = objectsOf(leader, metadata.name);
    await store.transact({
      checks: [],
      operations: objects.map(({ key }) => ({ op: 'delete', key })),
    });
  }
  await calmDown();
  return cost;
}

/** Creates the Deployments. Resolves when their pods are Ready and the controllers are idle. */
async function run({ client }: Leader, deployments: readonly Deployment[]): Promise<void> {
  for (const one of deployments) await client.create('Deployment', one);
  const areReady = async () =>
    deployments.every(
      ({ metadata, spec }) =>
        client.informer('Deployment').get(metadata)?.status?.readyReplicas === spec.replicas,
    );
  await waitUntil('the pods to be Ready', areReady, { deadlineMs: DEADLINE_MS });
  await calmDown();
}

async function takeSnapshot(): Promise<Cost> {
  const directory = await mkdtemp(`${tmpdir()}/skein-bench-`);
  const storage = createFileStorage({ directory, nodeId: 'bench', clusterId: 'bench' });
  try {
    await storage.open();
    const { cpuMs } = await costOf(async () => {
      const meta = { index: asIndex(1), term: asTerm(1), confState: emptyConfState };
      const writer = await storage.writeSnapshot(meta);
      const chunks = leader.state.snapshot().chunks({ overwrite: true });
      for await (const chunk of chunks) await writer.write(chunk);
      await writer.commit();
    });
    return { cpuMs, entries: 0, bytes: storage.snapshotBytes() };
  } finally {
    await storage.close();
    await rm(directory, { recursive: true });
  }
}

/** A Deployment, its ReplicaSet and its pods, in this order. */
function objectsOf({ store }: Leader, name: string): StoredObject[] {
  return PREFIXES.flatMap((prefix) => [
    store.get(`${prefix}${name}`) ?? [],
    ...store.view(`${prefix}${name}-`).values(),
  ]).flat();
}

function uidOf({ object }: StoredObject): string {
  return (object as { metadata: { uid: string } }).metadata.uid;
}

async function costOf(work: () => Promise<unknown>): Promise<Cost> {
  const { entries, bytes } = leader.log;
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  const cpuMs = (user + system) / 1000;
  return { cpuMs, entries: leader.log.entries - entries, bytes: leader.log.bytes - bytes };
}

async function calmDown(): Promise<void> {
  const isCalm = async () => {
    const before = performance.eventLoopUtilization();
    const { entries } = await costOf(() => pause(CALM_MS));
    return entries === 0 && performance.eventLoopUtilization(before).utilization < 0.1;
  };
  await waitUntil('the controllers to finish', isCalm, { deadlineMs: DEADLINE_MS });
}
