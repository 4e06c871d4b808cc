/** Everything that can happen to the site, as a table. */

import { fillDataDisk } from '../../src/lab/data-disk.ts';
import { labKubeconfig } from '../../src/lab/index.ts';
import { waitFor } from '../e2e/support/cluster.ts';
import { backUp, beginBackup, expectGood, isCalledGood, rehearseRestore } from './backups.ts';
import { breakCopy, loseCopy, rollCopyBack, rollDiskBack, rotBackup } from './damage.ts';
import { deleteAndBlockRepair, deleteObject, OBJECTS, VITAL_OBJECTS } from './deletions.ts';
import { EXPERIMENTS, runExperiment } from './experiments.ts';
import { LASTING_EVENTS, loadProcessors } from './lasting-faults.ts';
import { rebuild, recover, replace } from './losses.ts';
import { HUB, MACHINES, NODES, REPLICAS, WITNESS, WORKER } from './machines.ts';
import { FIREWALLS, raiseFirewall, readdress, renumber } from './networks.ts';
import type { ReactionRecord } from './reaction-table.ts';
import type { Scene } from './scene.ts';
import { WORK_DEADLINE_MS } from './site.ts';
import { CLAIMS, deleteClaim, mistypeSelector, omitFiles } from './slips.ts';

/** The rest of an event that has begun. */
export type Sequel = {
  /** Checks the site while a lasting event stays, for at least the step's time. */
  endure?(forMs: number): Promise<unknown>;
  /** As `SiteEvent.stops`, for a machine that is known only once the event has begun. */
  readonly stops?: readonly string[];
  /** The times of the site's reaction, which are filled in as the step goes on. */
  readonly reaction?: ReactionRecord;
  /** Runs when the lab's faults have ended, and ends what the lab does not know of. */
  end?(): Promise<unknown>;
  /** Runs once the shop answers again, and rejects if the event's work has not come out right. */
  verify?(step: { readonly hadFault: boolean }): Promise<unknown>;
};

export type SiteEvent = {
  /**
   * A `fault` lasts for its step. An `operation` is work that goes on by itself, which a fault may
   * hit. A `procedure` of the manual has its step to itself, and so has `damage` to files. A
   * `lasting` event also has its step to itself, and the site has to work while the event stays.
   */
  readonly role: 'fault' | 'operation' | 'procedure' | 'damage' | 'lasting';
  /** Default: it takes none. */
  readonly targets?: readonly string[];
  /** True if it matters only when it lasts long enough for the check `told`. Default: false. */
  readonly isLong?: boolean;
  /** True if the lab must have the shim for faults of disks and clocks. Default: false. */
  readonly needsShim?: boolean;
  /** The machines on which Skein may be down afterwards. Default: none. */
  stops?(target: string): readonly string[];
  begin(scene: Scene, target: string): Promise<Sequel>;
};

const LINKS = [
  REPLICAS.join('-'),
  ...REPLICAS.flatMap((replica) => [WITNESS, WORKER, HUB].map((other) => `${replica}-${other}`)),
];

/** An event that the end of the lab's faults ends. */
const simply =
  (act: (scene: Scene, target: string) => Promise<unknown>): SiteEvent['begin'] =>
  (scene, target) =>
    act(scene, target).then(() => ({}));

const itsTarget = (machine: string) => [machine];
const endsOf = (link: string) => link.split('-') as [string, string];

/** By name, as in `--only` and `--steps`. */
export const EVENTS = {
  'power-cut': {
    role: 'fault',
    stops: itsTarget,
    targets: MACHINES,
    begin: simply(({ site }, machine) => site.cluster.kill(machine, true)),
  },
  blackout: {
    role: 'fault',
    stops: () => NODES,
    begin: simply(async ({ site }) => {
      for (const node of NODES) await site.cluster.kill(node, true);
    }),
  },
  crash: {
    role: 'fault',
    stops: itsTarget,
    targets: NODES,
    begin: simply(({ site }, node) => site.cluster.kill(node)),
  },
  isolate: {
    role: 'fault',
    targets: MACHINES,
    begin: simply(({ site }, machine) => site.cluster.isolate(machine)),
  },
  'cut-link': {
    role: 'fault',
    targets: LINKS,
    begin: simply(({ site }, link) => site.cluster.cut(...endsOf(link))),
  },
  'full-disk': {
    role: 'fault',
    stops: itsTarget,
    targets: [...NODES, WITNESS],
    begin: fillDisk,
  },
  firewall: { role: 'fault', isLong: true, targets: Object.keys(FIREWALLS), begin: raiseFirewall },
  'new-address': { role: 'operation', targets: NODES, begin: simply(readdress) },
  drain: { role: 'operation', targets: REPLICAS, begin: drain },
  rotate: { role: 'operation', begin: rotate },
  restore: { role: 'operation', begin: backUpAndRestore },
  'roll-out': { role: 'operation', begin: rollOut },
  'bad-roll-out': { role: 'operation', begin: rollOutBadly },
  experiment: { role: 'operation', targets: Object.keys(EXPERIMENTS), begin: runExperiment },
  'wrong-selector': { role: 'operation', begin: mistypeSelector },
  'missing-files': { role: 'operation', begin: omitFiles },
  'deleted-object': { role: 'operation', targets: Object.keys(OBJECTS), begin: deleteObject },
  'blocked-repair': {
    role: 'procedure',
    targets: Object.keys(VITAL_OBJECTS),
    begin: deleteAndBlockRepair,
  },
  renumber: { role: 'procedure', begin: simply(renumber) },
  'deleted-claim': { role: 'procedure', targets: Object.keys(CLAIMS), begin: deleteClaim },
  'lost-copy': { role: 'damage', targets: REPLICAS, begin: loseCopy },
  'broken-copy': { role: 'damage', stops: () => REPLICAS, begin: breakCopy },
  'old-copy': { role: 'damage', stops: () => REPLICAS, begin: rollCopyBack },
  'old-disk': { role: 'damage', stops: itsTarget, targets: REPLICAS, begin: rollDiskBack },
  'rotten-backup': { role: 'damage', begin: rotBackup },
  replace: { role: 'procedure', targets: [...REPLICAS, WITNESS], begin: simply(replace) },
  recover: { role: 'procedure', targets: REPLICAS, begin: simply(recover) },
  rebuild: { role: 'procedure', begin: simply(rebuild) },
  ...LASTING_EVENTS,
  'cpu-load': { role: 'lasting', isLong: true, begin: loadProcessors },
} as const satisfies Record<string, SiteEvent>;

export type EventKind = keyof typeof EVENTS;

export const eventOf = (kind: EventKind): SiteEvent => EVENTS[kind];

/**
 * A node keeps its DiskPressure, and takes no pods, for five minutes after the disk has room again.
 * Evicted pods are reported for an hour, unless the operator deletes them.
 */
async function fillDisk({ site }: Scene, machine: string): Promise<Sequel> {
  await fillDataDisk({ dir: site.cluster.directory(machine) });
  const takesPods = async () =>
    !(await site.kubectl('get', 'nodes', '-o=jsonpath={..taints}')).includes('disk-pressure');
  const verify = async () => {
    await site.healthy();
    await site.kubectl('delete', 'pods', '-A', '--field-selector=status.phase=Failed');
  };
  return {
    end: () => waitFor('the end of the disk pressure', takesPods, WORK_DEADLINE_MS),
    verify,
  };
}

async function drain({ site, observer }: Scene, node: string): Promise<Sequel> {
  await site.kubectl('drain', node);
  await observer.answers();
  return { end: () => site.kubectl('uncordon', node) };
}

async function rotate({ site }: Scene): Promise<Sequel> {
  const { cluster } = site;
  await site.skein(await cluster.leader(), 'rotate', '--no-wait');
  const isReissuing = async () => {
    const statuses = await Promise.all(REPLICAS.map((replica) => cluster.status(replica)));
    return statuses.every((status) => status?.rotation?.phase === 'reissue');
  };
  const verify = async () => {
    await waitFor('the new keys to sign', isReissuing, WORK_DEADLINE_MS);
    await site.skein(await cluster.leader(), 'rotate', '--finish');
    const { stderr } = await cluster.tryKubectl(['get', '--raw', '/api/v1/nodes']);
    if (!/logged in|certificate/.test(stderr)) throw new Error('the old kubeconfig is not refused');
    await labKubeconfig(cluster.name);
  };
  return { verify };
}

/** A fault may spoil the backup, if Skein says so. The operator then makes another. */
async function backUpAndRestore(scene: Scene): Promise<Sequel> {
  const backup = await beginBackup(scene);
  const verify: Sequel['verify'] = async ({ hadFault }) => {
    const isSpoilt = hadFault && !(await isCalledGood(scene, backup));
    if (isSpoilt) scene.report('Skein says that the backup is not whole');
    await rehearseRestore(scene, await (isSpoilt ? backUp(scene) : expectGood(scene, backup)));
  };
  return { verify };
}

async function rollOut({ site, shop }: Scene): Promise<Sequel> {
  const greeting = `Sale-${Date.now()}`;
  const apply = site.rollOutArguments('--set', `greeting=${greeting}`);
  await site.skein(HUB, ...apply);
  const verify = async () => {
    const greets = async () => (await shop.greeting()).startsWith(greeting);
    await waitFor('the new greeting', greets, WORK_DEADLINE_MS);
    await site.skein(HUB, ...apply, '--wait');
  };
  return { verify };
}

/** Its web servers never become ready. The check of the pods then shows that the site has returned. */
async function rollOutBadly({ site, shop, api }: Scene): Promise<Sequel> {
  const before = await shop.greeting();
  const probe = `/missing-${Date.now()}`;
  const values = ['--set', `probe=${probe}`, '--set', 'greeting=Broken'];
  await site.skein(HUB, ...site.rollOutArguments(...values, '--deadline', '15s'));
  const hasArrived = async () =>
    JSON.stringify(await api.list('/apis/apps/v1/namespaces/shop/replicasets')).includes(probe);
  await waitFor('the bad revision to reach the site', hasArrived);
  const verify = async () => {
    const undone = ['wait', 'bundle/shop', '--for=jsonpath={.status.phase}=Undone', '--timeout=5m'];
    await site.hub.kubectl(undone, { deadlineMs: WORK_DEADLINE_MS });
    const after = await waitFor('a greeting', () => shop.greeting());
    if (after !== before) throw new Error(`the shop greets with "${after}", not "${before}"`);
  };
  return { verify };
}
