/** Those who change the status from outside the nodes: the controller, an adversary, an operator. */

import {
  type NodeFacts,
  type PodFacts,
  progressMark,
} from '../../../src/features/volumes/cluster/replicated/facts.ts';
import {
  copiesInSync,
  copyOn,
  isInDoubt,
} from '../../../src/resources/storage/replicated/replicated-volume.ts';
import type { Machine } from './machine.ts';
import type { Cluster } from './volume-run.ts';
import type { Task } from './world.ts';

type Pod = { readonly machine: Machine; readonly boundMs: number; hasStarted: boolean };

const client = (name: string) => ({ name, reachesStore: true });

/** Tries any of the controller's transitions at any time, until the world is calm. */
export function* runAdversary({ world, store, machines }: Cluster): Task {
  const { random } = world;
  const gapMsMax = random.pick([200, 800, 2000]);
  const kinds = [
    'add',
    'add',
    'promote',
    'promote',
    'remove',
    'reject',
    'retry',
    'release',
    'track-generations',
  ] as const;
  while (!world.calm) {
    const change = { kind: random.pick(kinds), node: random.pick(machines).name };
    yield* store.write(client('any'), store.view(), change);
    yield random.int(1, store.status.primary ? gapMsMax : 100);
  }
}

/** Runs the real `decideVolume` for a workload of one pod. */
export function* runController(cluster: Cluster): Task {
  const { world, store, machines } = cluster;
  const seen = new Map<string, { readonly value: unknown; readonly atMs: number }>();
  const unchangedMs = (what: string, value: unknown): number => {
    const last = seen.get(what);
    if (last && last.value === value) return world.wallMs - last.atMs;
    seen.set(what, { value, atMs: world.wallMs });
    return 0;
  };
  // As with metered nodes. In the other runs a volume fails over at the first sign of a loss.
  const waitsForReturn = world.random.chance(0.3);
  const factsOf = (machine: Machine): [string, NodeFacts] => {
    const { name, isCordoned, isFull, isReady } = machine;
    const isHostUp = machine.isOn && machine.reachesStore && !machine.isFrozen;
    const state = isReady ? 'ready' : isHostUp ? 'skein-down' : 'unreachable';
    const stateMs = unchangedMs(name, isReady);
    const isClearlyGone = state === 'unreachable' && !waitsForReturn;
    const freeBytes = isFull ? 0 : 2 ** 30;
    return [name, { name, state, stateMs, isClearlyGone, isCordoned, freeBytes }];
  };
  let pod: Pod | undefined;
  let neededMs = 0;
  const upgradedMs = world.random.pick([0, 0, 8000]);
  for (;;) {
    pod = nextPod(cluster, pod);
    const view = store.view();
    const { action, isNeeded } = world.product.decideVolume({
      spec: view.spec,
      status: view.status,
      cluster: store.cluster,
      nowMs: world.wallMs,
      leadingMs: unchangedMs('quorum', store.hasQuorum),
      unchangedMs: unchangedMs('status', progressMark(view.status)),
      hasIntegrityLevel: world.nowMs >= upgradedMs,
      idleMs: world.wallMs - neededMs,
      nodes: new Map(machines.map(factsOf)),
      pods: pod ? [describePod(pod, world.wallMs)] : [],
    });
    if (isNeeded) neededMs = world.wallMs;
    if (action?.kind === 'write') yield* store.write(client('ctl'), view, action.change);
    if (action?.kind === 'delete-pods') {
      world.note('ctl', 'pod deleted');
      pod = undefined;
    }
    yield world.random.int(1, action ? 50 : 800);
  }
}

/**
 * Chooses a copy when the volume is in doubt, or has lost all copies in sync. In doubt it waits for
 * a good copy if any disk has one, so a good copy that is never offered breaks liveness.
 */
export function* runOperator({ world, store, machines, laws }: Cluster): Task {
  for (;;) {
    yield world.random.int(1, 3000);
    const { current, status } = store;
    const inDoubt = isInDoubt(status, store.cluster);
    if (!inDoubt && copiesInSync(status).some(({ problem }) => !problem)) continue;
    const offered = machines.filter(({ name, image }) => {
      const { found, diskId } = copyOn(status, name) ?? {};
      if (image === undefined) return false;
      const { id, sizeBytes } = image.record;
      return inDoubt ? found?.diskId === id && found.sizeBytes === sizeBytes : diskId === id;
    });
    const isGood = ({ image }: Machine) => laws.isGood(image);
    const isCareful = (inDoubt ? machines : offered).some(isGood) && !world.mayFail(0.2);
    const choices = isCareful ? offered.filter(isGood) : offered;
    if (choices.length === 0) continue;
    const node = world.random.pick(choices).name;
    yield* store.write(client('op'), current, { kind: 'choose', node });
  }
}

/** Evicts, starts or binds the pod. Now and then it is bound to a node without a copy. */
function nextPod({ world, store, machines }: Cluster, pod: Pod | undefined): Pod | undefined {
  const { status } = store;
  if (pod) {
    pod.hasStarted ||= status.primary?.node === pod.machine.name && !!status.primary.isMounted;
    return pod.machine.isCordoned || world.mayFail(0.03) ? undefined : pod;
  }
  const fit = machines.filter(({ isReady, isCordoned }) => isReady && !isCordoned);
  if (!status.isProvisioned || fit.length === 0 || world.mayFail(0.6)) return undefined;
  const near = fit.filter(({ name }) => copyOn(status, name)?.state === 'InSync');
  const machine = world.random.pick(near.length === 0 || world.mayFail(0.2) ? fit : near);
  world.note(machine.name, 'pod bound');
  return { machine, boundMs: world.wallMs, hasStarted: false };
}

function describePod({ machine, boundMs, hasStarted }: Pod, wallMs: number): PodFacts {
  return { name: 'database', node: machine.name, ageMs: wallMs - boundMs, hasStarted };
}
