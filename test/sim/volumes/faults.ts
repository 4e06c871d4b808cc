/** The faults of a run. Each seed has its own selection, and its own rate. */

import { isOlder } from '../../../src/features/volumes/kinds/generations.ts';
import { SIZE_UNIT_BYTES } from '../../../src/resources/storage/replicated/limits.ts';
import { Agent } from './agent.ts';
import type { Machine } from './machine.ts';
import type { Cluster } from './volume-run.ts';
import type { Task } from './world.ts';

/** Begins a fault, and returns what ends it, if anything has to. */
type Fault = (cluster: Cluster, machine: Machine) => (() => void) | undefined;
type Flag = 'isFrozen' | 'isFull' | 'isDiskFailing' | 'isCordoned' | 'reachesStore';

/** No fault lasts longer. */
export const FAULT_MS_MAX = 12_000;
const SIZE_BYTES_MAX = 6 * SIZE_UNIT_BYTES;

/** All faults, by the name under which they are counted. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  'kill Skein': killSkein,
  'kill session': (_, { session }): undefined => {
    if (session) session.isRunning = false;
  },
  'kill receiver': (_, { receiver }): undefined => {
    if (receiver) receiver.isRunning = false;
  },
  'break link': ({ world }, { session }): undefined => {
    if (session?.links.length) world.random.pick(session.links).isBroken = true;
  },
  'power cut': cutPower,
  'power cut of all': (cluster) => all(cluster.machines.map((one) => cutPower(cluster, one))),
  'wiped disk': (cluster, machine) => {
    cluster.laws.onWipe();
    machine.image = undefined;
    return cutPower(cluster, machine);
  },
  'older image': takeImage,
  'one-way cut': ({ world, machines }, machine) => cut(machine, world.random.pick(machines)),
  'full cut': ({ machines }, machine) =>
    all([
      set(machine, 'reachesStore', false),
      ...machines.flatMap((other) => [cut(machine, other), cut(other, machine)]),
    ]),
  'cut from the store': (_, machine) => set(machine, 'reachesStore', false),
  'no quorum': ({ store }) => {
    store.hasQuorum = false;
    return () => {
      store.hasQuorum = true;
    };
  },
  freeze: (_, machine) => set(machine, 'isFrozen', true),
  'full disk': (_, machine) => set(machine, 'isFull', true),
  'disk errors': (_, machine) => set(machine, 'isDiskFailing', true),
  drain: (_, machine) => set(machine, 'isCordoned', true),
  growth: ({ store }): undefined => {
    if (store.current.spec.sizeBytes < SIZE_BYTES_MAX) store.grow();
  },
  restore: (cluster) => {
    const { world, store, machines } = cluster;
    if (store.backups().length === 0) return undefined;
    store.restore(world.random.pick(store.backups()));
    return all(machines.map((machine) => killSkein(cluster, machine)));
  },
};

/** Injects faults until the world is calm. Each ends by itself. */
export function* injectFaults(cluster: Cluster): Task {
  const { world, store, machines } = cluster;
  const { random } = world;
  const faults = Object.entries(FAULTS).filter(() => random.chance(0.3));
  const gapMsMax = random.pick([800, 3000, 6000]);
  while (faults.length > 0) {
    yield random.int(1, gapMsMax);
    if (random.chance(0.5)) {
      // Most races lie just after a transition.
      const { commits } = store;
      const untilMs = world.nowMs + gapMsMax;
      yield () => store.commits > commits || world.nowMs > untilMs;
      yield random.int(0, 100);
    }
    if (world.calm) return;
    const [name, begin] = random.pick(faults);
    const primary = machines.find((one) => one.name === store.status.primary?.node);
    const machine = primary && random.chance(0.25) ? primary : random.pick(machines);
    world.note(machine.name, `fault ${name}`);
    const end = begin(cluster, machine);
    if (end === undefined) continue;
    world.after(random.int(1, random.pick([100, 2000, 2000, FAULT_MS_MAX])), () => {
      world.trace(machine.name, 'end of fault', name);
      end();
    });
  }
}

function killSkein(cluster: Cluster, machine: Machine): () => void {
  machine.skein.isRunning = false;
  return () => {
    if (machine.isOn && !machine.skein.isRunning) new Agent(cluster, machine).start();
  };
}

function cutPower(cluster: Cluster, machine: Machine): () => void {
  machine.losePower(cluster.world.random);
  const restart = killSkein(cluster, machine);
  return () => {
    machine.isOn = true;
    restart();
  };
}

/** At its end the machine boots from the image, unless that is from within the current generation. */
function takeImage(cluster: Cluster, machine: Machine): () => void {
  const { world, store, laws } = cluster;
  const image = machine.image?.snapshot();
  return () => {
    const current = store.status.generations?.current;
    if (image?.generation?.cluster !== store.cluster || !current) return;
    if (!isOlder(image.generation, current)) return;
    world.note(machine.name, 'image put back');
    laws.onRollback(machine);
    const boot = cutPower(cluster, machine);
    machine.image = image;
    boot();
  };
}

function cut(from: Machine, to: Machine): () => void {
  from.cutFrom.add(to);
  return () => from.cutFrom.delete(to);
}

function set(machine: Machine, flag: Flag, value: boolean): () => void {
  machine[flag] = value;
  return () => {
    machine[flag] = !value;
  };
}

function all(ends: readonly (() => void)[]): () => void {
  return () => {
    for (const end of ends) end();
  };
}
