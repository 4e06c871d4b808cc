/**
 * The state of a lab between commands: one JSON file per lab with the plan's parameters and, per
 * host, the started processes.
 */

import { mkdir, readdir, readFile, rmdir } from 'node:fs/promises';
import type { ProcessId } from '../faults/signals.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { type FileLock, lockFile } from '../lib/linux/file-lock.ts';
import { removeTree } from '../lib/linux/remove-tree.ts';
import { ifMissing } from '../lib/missing-files.ts';
import { removePrivateFile, writePrivateFile } from '../lib/private-file.ts';
import { type FurtherCluster, withClusters } from './cluster-plan.ts';
import type { HollowSize } from './hollow-plan.ts';
import type { LabDaemons, OciRuntime, OciRuntimeChoice } from './host-runtime.ts';
import { type NatSite, withNat } from './nat-plan.ts';
import { checkLabName, freeIndex, type LabFamilies, type LabPlan, planLab } from './plan.ts';
import { pause } from './wait.ts';
import type { PortMtus } from './wrong-mtu.ts';

export type HostProcesses = {
  /** Process 1 of the host's pid namespace: the host ends with it. */
  readonly init?: ProcessId;
  readonly dockerd?: ProcessId;
  /** Only on a host without Docker. */
  readonly containerd?: ProcessId;
  readonly skein?: ProcessId;
};

export type DelayRule = {
  readonly a: string;
  readonly b: string;
  readonly delayMs: number;
  readonly lossPercent: number;
};

/**
 * How each host's Docker is set up. `bare`: no bridge, no firewall rules, as recommended for Skein.
 * `stock`: with both, as Debian installs it: forwarded packets are dropped unless a rule accepts
 * them.
 */
export type DockerSetup = 'bare' | 'stock';

/** The hollow workers, by their numbers. */
export type HollowState = HollowSize & {
  readonly processes: Readonly<Record<number, ProcessId>>;
  readonly cut: readonly number[];
  /** Killed with `--whole-host`, and not started since. */
  readonly off: readonly number[];
};

/** A host that a running lab has got. */
export type AddedHost = {
  readonly isWorker: boolean;
  /** Default: the main one. */
  readonly cluster?: string | undefined;
};

export type LabState = LabDaemons & {
  readonly index: number;
  /** The number of hosts with which the lab was created, without the witness. */
  readonly nodes: number;
  /** Default false. */
  readonly witness?: boolean;
  /** The number of untrusted workers, which are the last of the `nodes` hosts. Default 0. */
  readonly workers?: number;
  /** The hosts whose numbers follow those of the `nodes` hosts. Default none. */
  readonly added?: readonly AddedHost[];
  readonly hosts: Readonly<Record<string, HostProcesses>>;
  readonly hollow?: HollowState;
  /** Pairs of hosts whose link is cut. */
  readonly cuts: readonly (readonly [string, string])[];
  /** Pairs of sender and receiver whose frames are dropped; the other direction works. */
  readonly oneWayCuts?: readonly (readonly [string, string])[];
  readonly delays: readonly DelayRule[];
  /** The ports that lose large packets. Default none. */
  readonly mtus?: PortMtus;
  /** The delay line, if there are delays. */
  readonly delayLine?: ProcessId | undefined;
  /** Extra flags of every host's `skein up`. */
  readonly flags: readonly string[];
  /** Default bare. */
  readonly docker?: DockerSetup;
  /** Default runc. */
  readonly ociRuntime?: OciRuntimeChoice;
  /** By host, the OCI runtime that was chosen at its first boot. */
  readonly ociRuntimes?: Readonly<Record<string, OciRuntime>>;
  /** Run Skein with the shim that simulates faults of disk and clock. Default false. */
  readonly faults?: boolean;
  /** The size of each host's data disk. Default: they share the machine's. */
  readonly diskMib?: number | undefined;
  /** Default ipv4. */
  readonly ipFamilies?: LabFamilies;
  /** Absolute path of the `skein` program, for hosts that were given one. */
  readonly programs?: Readonly<Record<string, string>>;
  /** Addresses of hosts whose address was changed. */
  readonly addresses?: Readonly<Record<string, string>>;
  /** The NAT routers. Default none. */
  readonly nats?: readonly NatSite[];
  /** Default none. */
  readonly clusters?: readonly FurtherCluster[];
};

export type NewLab = LabDaemons &
  Pick<
    LabState,
    | 'nodes'
    | 'witness'
    | 'workers'
    | 'flags'
    | 'docker'
    | 'ociRuntime'
    | 'faults'
    | 'diskMib'
    | 'ipFamilies'
    | 'nats'
    | 'clusters'
  >;

/** The keys under which an earlier state file has `ociRuntime` and `ociRuntimes`. */
type EarlierKeys = { runtime?: OciRuntimeChoice; runtimes?: Record<string, OciRuntime> };

type LockOptions = {
  /** How long to wait for another command. Default 120 s: enough to start a big lab. */
  readonly waitMs?: number;
};

const POLL_MS = 50;

/**
 * Returns the directory of all labs: SKEIN_LAB_DIR or /var/lib/skein-lab. Throws config-invalid
 * when it is no absolute path.
 */
export function labRoot(): string {
  const root = process.env['SKEIN_LAB_DIR'] || '/var/lib/skein-lab';
  if (root.startsWith('/')) return root;
  throw new SkeinError('config-invalid', `SKEIN_LAB_DIR: expected an absolute path, got "${root}"`);
}

/** Directory of the lock files. The underscore keeps it from colliding with a lab's name. */
const LOCKS = '_locks';

const stateFile = (name: string): string => `${labRoot()}/${name}/lab.json`;

/** Returns the plan for a lab's state. */
export function planOf(name: string, state: LabState): LabPlan {
  const { index, witness = false, addresses = {}, ipFamilies = 'ipv4', nats = [] } = state;
  const added = (state.added ?? []).map((one, at) => ({
    ...one,
    host: `node${state.nodes + at + 1}`,
  }));
  const workers = [
    ...Array.from({ length: state.workers ?? 0 }, (_, at) => `node${state.nodes - at}`),
    ...added.filter(({ isWorker }) => isWorker).map(({ host }) => host),
  ];
  const clusters = (state.clusters ?? []).map(({ name, hosts }) => ({
    name,
    hosts: [...hosts, ...added.filter(({ cluster }) => cluster === name).map(({ host }) => host)],
  }));
  const nodes = state.nodes + added.length;
  const options = { root: labRoot(), name, index, nodes, workers, witness, addresses, ipFamilies };
  return withClusters(withNat(planLab(options), nats), clusters);
}

/**
 * Returns the state of lab `name`, or undefined when there is none. Throws data-damaged when it
 * cannot be read.
 */
export async function readState(name: string): Promise<LabState | undefined> {
  checkLabName(name);
  const path = stateFile(name);
  const text = await readFile(path, 'utf8').catch(ifMissing(undefined));
  if (text === undefined) return undefined;
  try {
    const { runtime, runtimes, ...state } = JSON.parse(text) as LabState & EarlierKeys;
    return {
      ...(runtime && { ociRuntime: runtime }),
      ...(runtimes && { ociRuntimes: runtimes }),
      ...state,
    };
  } catch (cause) {
    throw new SkeinError('data-damaged', `${path} cannot be read: ${messageOf(cause)}`, { cause });
  }
}

/** Replaces the state atomically and durably. */
export async function writeState(name: string, state: LabState): Promise<void> {
  await writePrivateFile(stateFile(name), `${JSON.stringify(state, null, 2)}\n`);
}

/**
 * Returns state and plan of an existing lab; throws config-invalid with the remedy when there is
 * none.
 */
export async function loadLab(name: string): Promise<{ state: LabState; plan: LabPlan }> {
  const state = await readState(name);
  if (!state) {
    const others = await listLabs();
    const hint = name === 'lab' ? '' : ` --name ${name}`;
    const known = others.length === 0 ? '' : `; there is: ${others.join(', ')}`;
    throw new SkeinError(
      'config-invalid',
      `there is no lab "${name}"; start it with: skein lab up${hint}${known}`,
    );
  }
  return { state, plan: planOf(name, state) };
}

/** Returns the names of all labs, sorted. */
export async function listLabs(): Promise<string[]> {
  const entries = await readdir(labRoot(), { withFileTypes: true }).catch(() => []);
  return entries
    .filter((entry) => entry.isDirectory() && entry.name !== LOCKS)
    .map((entry) => entry.name)
    .sort();
}

/** Creates the state of a new lab with a free index, whose subnet avoids `networks`. */
export async function createState(
  name: string,
  lab: NewLab,
  networks: readonly string[] = [],
): Promise<LabState> {
  checkLabName(name);
  // Labs have separate locks; allocating an index concerns all of them.
  return withLock({ directory: `${labRoot()}/${LOCKS}`, name: '_index' }, async () => {
    const taken = new Set<number>();
    for (const other of await listLabs()) {
      const state = await readState(other);
      if (state) taken.add(state.index);
    }
    const state = { ...lab, index: freeIndex(taken, networks), hosts: {}, cuts: [], delays: [] };
    planOf(name, state);
    await mkdir(`${labRoot()}/${name}`, { recursive: true, mode: 0o700 });
    await writeState(name, state);
    return state;
  });
}

/**
 * Deletes a lab with all files of its hosts. The state is deleted last, so that an interrupted
 * removal can be repeated.
 */
export async function removeLab(name: string): Promise<void> {
  checkLabName(name);
  const directory = `${labRoot()}/${name}`;
  const state = stateFile(name);
  const options = { retries: 5 };
  for (const entry of await readdir(directory).catch(() => [])) {
    const path = `${directory}/${entry}`;
    if (path !== state) await removeTree(path, options);
  }
  await removeTree(directory, options);
}

/** Deletes a lab without a state: its creation or its removal was interrupted. */
export async function removeRemains(name: string): Promise<void> {
  await removePrivateFile(stateFile(name));
  await rmdir(`${labRoot()}/${name}`).catch((error: NodeJS.ErrnoException) => {
    // A directory with other files in it is not deleted.
    if (error.code !== 'ENOENT' && error.code !== 'ENOTEMPTY') throw error;
  });
}

/** Runs `work` while holding the lock of lab `name`. */
export function withLabLock<T>(name: string, work: () => Promise<T>): Promise<T> {
  checkLabName(name);
  return withLock({ directory: `${labRoot()}/${LOCKS}`, name }, work);
}

/**
 * A lock per lab: one command at a time changes it, others wait. Commands on different labs do not
 * block each other. Runs `work` while holding the lock `<directory>/<name>.lock`. Rejects with
 * deadline-exceeded, naming the holder.
 */
export async function withLock<T>(
  at: { readonly directory: string; readonly name: string },
  work: () => Promise<T>,
  options: LockOptions = {},
): Promise<T> {
  const lock = await waitForLock(at, options.waitMs ?? 120_000);
  try {
    return await work();
  } finally {
    await lock.release();
  }
}

async function waitForLock(
  { directory, name }: { readonly directory: string; readonly name: string },
  waitMs: number,
): Promise<FileLock> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const path = `${directory}/${name}.lock`;
  const deadline = performance.now() + waitMs;
  for (;;) {
    const outcome = await lockFile(path);
    if (outcome.kind === 'locked') return outcome.lock;
    if (performance.now() > deadline) {
      throw new SkeinError(
        'deadline-exceeded',
        `another lab command (pid ${outcome.holder ?? 'unknown'}) holds ${path}; try again when it has ended`,
      );
    }
    await pause(POLL_MS);
  }
}
