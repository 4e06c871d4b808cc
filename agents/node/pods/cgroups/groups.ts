/** Creates, updates and removes the cgroups of one node's pods. */

import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import { invariant } from '../../../../src/lib/invariant.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { type Logger, silentLogger } from '../../../../src/lib/logger.ts';
import { type QosClass, qosClassOf } from '../../../../src/resources/core/pod/qos.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { ControlGroups, RuntimeName } from '../ports.ts';
import { Hierarchies } from './hierarchies.ts';
import {
  BEST_EFFORT_LIMITS,
  burstableLimits,
  type GroupLimits,
  type PodGroupOptions,
  podCpuMilli,
  podGroupLimits,
  widest,
} from './limits.ts';
import {
  classGroup,
  type Group,
  type GroupDriver,
  groupPath,
  PROBE_GROUP,
  parentName,
  podGroup,
  podsGroup,
  rootGroup,
} from './tree.ts';
import { GroupWriter } from './writer.ts';

export type ControlGroupsComponents = {
  /** The runtime's cgroup driver; retried until it is known. */
  readonly driver: () => Promise<GroupDriver>;
  /** Default docker. */
  readonly runtime?: RuntimeName;
  readonly log: Logger;
  /** Default: those of this machine. */
  readonly hierarchies?: Hierarchies;
};

export type ControlGroupsOptions = PodGroupOptions & {
  /** --cgroup-root: /, or one path per node where several share a machine. */
  readonly root: string;
  /** The limits of kubepods: capacity minus reservations. */
  readonly node: GroupLimits;
};

type PodGroupState = {
  readonly qos: QosClass;
  readonly cpuMilli: number;
  readonly limits: GroupLimits;
  /** False until limits have been applied to the cgroup successfully for the first time. */
  readonly isLimited: boolean;
};

/** A pod's oom_kill count before the exit of container `asked`, and now. */
type OomKills = { readonly before: number; readonly now: number; readonly asked: string };

const SCOPE_PREFIXES = { docker: 'docker', containerd: 'cri-containerd' } as const;

/** The lock key for kubepods and the QoS cgroups. A pod's lock key is its uid. */
const SHARED = '/';

/** For runtimes whose containers are not kernel processes. */
export const NO_CONTROL_GROUPS: ControlGroups = {
  ensure: async () => undefined,
  checkMemoryLimit: async () => {},
  hasLoggedOomKill: async () => false,
  memory: async () => undefined,
  oomKills: async () => undefined,
  configureContainer: async () => {},
  setOomScore: async () => {},
  killLeftovers: async () => {},
  repair: async () => {},
  remove: async () => {},
};

/** ControlGroups on the kernel's cgroups. Does nothing before the first pod. */
export function createControlGroups(
  components: ControlGroupsComponents,
  options: ControlGroupsOptions,
): ControlGroups {
  return new PodGroups(components, options);
}

class PodGroups implements ControlGroups {
  readonly #components: ControlGroupsComponents;
  readonly #options: ControlGroupsOptions;
  readonly #hierarchies: Hierarchies;
  readonly #root: Group;
  readonly #pods = new Map<string, PodGroupState>();
  readonly #oomKills = new Map<string, OomKills>();
  /** Keeps a slow update of a cgroup from overwriting a newer one, or from undoing a removal. */
  readonly #locks = new KeyedMutex();
  #writer: Promise<GroupWriter> | undefined;
  #nodeLimited = false;
  #repairing = false;

  constructor(components: ControlGroupsComponents, options: ControlGroupsOptions) {
    this.#components = components;
    this.#options = options;
    this.#hierarchies = components.hierarchies ?? new Hierarchies();
    this.#root = rootGroup(options.root);
  }

  async ensure(pod: Pod, how: { readonly widen?: boolean } = {}): Promise<string> {
    const uid = pod.metadata.uid ?? '';
    const writer = await this.#prepared();
    const group = await this.#locked(uid, () => this.#limitPod(writer, pod, how.widen ?? false));
    await this.#updateShared(writer);
    return parentName(group, writer.driver);
  }

  async checkMemoryLimit(
    pod: Pod,
    container?: { readonly id: string; readonly name: string; readonly limitBytes: number },
  ): Promise<void> {
    const { driver } = await this.#prepared();
    const uid = pod.metadata.uid ?? '';
    const path = groupPath(podGroup(this.#root, qosClassOf(pod), uid), driver);
    const check = async (what: string, group: string, limit: number | undefined) => {
      const usage = await this.#excess(group, limit);
      if (usage === undefined) return;
      const text = `cannot decrease memory limits: attempting to set ${what} memory limit (${limit}) below current usage (${usage})`;
      throw new SkeinError('runtime-failed', text, { retryable: true });
    };
    if (container) {
      const { id, name, limitBytes } = container;
      await check(
        `container "${name}"`,
        `${path}/${containerGroup(id, driver, this.#components.runtime)}`,
        limitBytes,
      );
    }
    const { memoryBytes } = podGroupLimits(pod, this.#options);
    if (memoryBytes !== this.#pods.get(uid)?.limits.memoryBytes)
      await check('pod', path, memoryBytes);
  }

  async hasLoggedOomKill(containerId: string): Promise<boolean> {
    const log = await runCommand('dmesg', ['--facility=kern', '--level=info']).catch(() => '');
    // The kernel rate-limits the `task_memcg` lines, but not the "Tasks in" lines that it logs for
    // memory.oom.group. So match both.
    const groups = log.match(/,task_memcg=[^,]*|Tasks in \S+ are going to be killed/g) ?? [];
    return groups.some((group) => group.includes(containerId));
  }

  async memory(): Promise<{ readonly available: number; readonly capacity: number } | undefined> {
    const capacity = this.#options.node.memoryBytes ?? 0;
    // kubepods is set up with the first pod.
    if (capacity === 0 || !this.#nodeLimited) return undefined;
    const path = groupPath(podsGroup(this.#root), (await this.#prepared()).driver);
    return { available: capacity - (await this.#hierarchies.workingSet(path)), capacity };
  }

  async oomKills(uid: string, containerId: string): Promise<number | undefined> {
    const held = this.#pods.get(uid);
    if (held === undefined) return undefined;
    const group = podGroup(this.#root, held.qos, uid);
    const { driver } = await this.#prepared();
    const now = await this.#hierarchies.oomKills(groupPath(group, driver));
    const known = this.#oomKills.get(uid);
    if (now === undefined || known === undefined) return undefined;
    // One exit may be queried twice, and must get the same answer both times.
    const before = known.asked === containerId ? known.before : known.now;
    this.#oomKills.set(uid, { before, now, asked: containerId });
    return now - before;
  }

  async configureContainer(uid: string, containerId: string): Promise<void> {
    const path = await this.#containerPath(uid, containerId);
    if (path !== undefined) await this.#hierarchies.configureContainer(path);
  }

  async setOomScore(uid: string, containerId: string, score: number): Promise<void> {
    const path = await this.#containerPath(uid, containerId);
    if (path !== undefined) await this.#hierarchies.setOomScore(path, score);
  }

  async killLeftovers(uid: string, containerId?: string): Promise<void> {
    invariant(containerId !== '', 'an empty id would name the cgroup of the whole pod');
    const { runtime, log } = this.#components;
    // Try the paths of both drivers. Asking the runtime for its driver may fail, and a failure here
    // would keep the agent from recording an exit, or from adopting the pod.
    for (const driver of ['cgroupfs', 'systemd'] as const) {
      const below = containerId ? `/${containerGroup(containerId, driver, runtime)}` : '';
      for (const group of this.#possibleGroups(uid)) {
        const processes = await this.#hierarchies.killAll(groupPath(group, driver) + below);
        if (processes === 0) continue;
        log.warn({ uid, containerId, processes }, 'killed processes that the runtime has lost');
      }
    }
  }

  async repair(): Promise<void> {
    if (this.#repairing || this.#pods.size === 0) return;
    this.#repairing = true;
    try {
      const writer = await this.#prepared();
      // If the shared cgroups failed, systemd is probably not answering. Do not call it per pod.
      const takesLimits = await this.#updateShared(writer);
      for (const uid of [...this.#pods.keys()]) {
        await this.#locked(uid, () => this.#repairPod(writer, uid, takesLimits));
      }
    } finally {
      this.#repairing = false;
    }
  }

  async remove(uid: string): Promise<void> {
    const writer = await this.#prepared();
    await this.#locked(uid, async () => {
      await this.killLeftovers(uid);
      for (const group of this.#possibleGroups(uid)) await writer.remove(group);
      this.#pods.delete(uid);
      this.#oomKills.delete(uid);
    });
    await this.#updateShared(writer);
  }

  async #limitPod(writer: GroupWriter, pod: Pod, widen: boolean): Promise<Group> {
    const uid = pod.metadata.uid ?? '';
    const held = this.#pods.get(uid);
    const qos = held?.qos ?? qosClassOf(pod);
    const group = podGroup(this.#root, qos, uid);
    const path = groupPath(group, writer.driver);
    const wanted = podGroupLimits(pod, this.#options);
    const usesMore =
      wanted.memoryBytes !== held?.limits.memoryBytes &&
      (await this.#excess(path, wanted.memoryBytes)) !== undefined;
    // After a restart of the agent the cgroup's current memory limit is unknown. If the pod uses
    // more than the wanted limit, leave the current one as it is.
    const { memoryBytes: _, ...withoutMemory } = wanted;
    const present = held?.limits ?? (usesMore ? withoutMemory : wanted);
    const limits = widen || usesMore ? widest(present, wanted) : wanted;
    let isLimited = true;
    if (writer.driver === 'systemd' && !held?.isLimited) {
      // If this fails, systemd still creates the slice for the pod's first container, so the pod
      // can run without limits until `repair` succeeds. A slice that already has limits takes the
      // other branch, where an error fails the resize.
      isLimited = await writer.tryApply(group, limits);
    } else {
      await writer.apply(group, limits).catch((error: unknown) => {
        const name = group.slice(this.#root.length).join(' ');
        const text = `unable to ensure pod container exists: failed to create container for [${name}] : ${messageOf(error)}`;
        throw new SkeinError('runtime-failed', text, { cause: error, retryable: true });
      });
    }
    if (!this.#oomKills.has(uid)) {
      const kills = await this.#hierarchies.oomKills(path);
      if (kills !== undefined) this.#oomKills.set(uid, { before: kills, now: kills, asked: '' });
    }
    this.#pods.set(uid, { qos, cpuMilli: podCpuMilli(pod), limits, isLimited });
    return group;
  }

  async #repairPod(writer: GroupWriter, uid: string, takesLimits: boolean): Promise<void> {
    const held = this.#pods.get(uid);
    if (held === undefined) return;
    const group = podGroup(this.#root, held.qos, uid);
    if (takesLimits && (await writer.tryApply(group, held.limits))) {
      this.#pods.set(uid, { ...held, isLimited: true });
    }
    // At each daemon-reload systemd resets a container's cgroup files to the properties of its
    // scope, which undoes `configureContainer`.
    if (writer.driver !== 'systemd') return;
    for (const path of await this.#hierarchies.children(groupPath(group, writer.driver))) {
      await this.#hierarchies.configureContainer(path);
    }
  }

  /** The pod's cgroup, or one candidate for each QoS class if a restart has made the class unknown. */
  #possibleGroups(uid: string): Group[] {
    const held = this.#pods.get(uid);
    const classes: QosClass[] = held ? [held.qos] : ['Guaranteed', 'Burstable', 'BestEffort'];
    return classes.map((qos) => podGroup(this.#root, qos, uid));
  }

  /** Undefined for a pod without a cgroup. */
  async #containerPath(uid: string, containerId: string): Promise<string | undefined> {
    const held = this.#pods.get(uid);
    if (held === undefined) return undefined;
    const { driver } = await this.#prepared();
    const path = groupPath(podGroup(this.#root, held.qos, uid), driver);
    return `${path}/${containerGroup(containerId, driver, this.#components.runtime)}`;
  }

  /**
   * The cgroup's working set if it is at least `limitBytes` (0 is unlimited); otherwise undefined.
   */
  async #excess(path: string, limitBytes = 0): Promise<number | undefined> {
    const usage = await this.#hierarchies.workingSet(path).catch(() => 0);
    return limitBytes > 0 && usage >= limitBytes ? usage : undefined;
  }

  /** Creates kubepods and the QoS cgroups, once. */
  #prepared(): Promise<GroupWriter> {
    this.#writer ??= this.#prepare().catch((error: unknown) => {
      this.#writer = undefined;
      throw error;
    });
    return this.#writer;
  }

  async #prepare(): Promise<GroupWriter> {
    const { driver, log } = this.#components;
    const writer = new GroupWriter({ hierarchies: this.#hierarchies, log }, await driver());
    for (const [group, limits] of [
      [podsGroup(this.#root), {}],
      [classGroup(this.#root, 'BestEffort'), BEST_EFFORT_LIMITS],
      // Keep the previous process's CPU weight until the pods are known.
      [classGroup(this.#root, 'Burstable'), {}],
    ] as const) {
      if (writer.driver === 'systemd') await writer.tryApply(group, limits);
      else await writer.apply(group, limits);
    }
    return writer;
  }

  /** Limits kubepods and the QoS cgroups. Returns false if any failed; the next call retries. */
  #updateShared(writer: GroupWriter): Promise<boolean> {
    return this.#locked(SHARED, async () => {
      // This fails if existing pods use more than a new limit; eviction brings them below it.
      this.#nodeLimited = await writer.tryApply(podsGroup(this.#root), this.#options.node);
      let milli = 0;
      for (const pod of this.#pods.values()) if (pod.qos === 'Burstable') milli += pod.cpuMilli;
      const applied = [
        await writer.tryApply(classGroup(this.#root, 'BestEffort'), BEST_EFFORT_LIMITS),
        await writer.tryApply(classGroup(this.#root, 'Burstable'), burstableLimits(milli)),
      ];
      return this.#nodeLimited && applied.every(Boolean);
    });
  }

  async #locked<T>(key: string, work: () => Promise<T>): Promise<T> {
    const release = await this.#locks.take(key);
    try {
      return await work();
    } finally {
      release();
    }
  }
}

/** Removes kubepods below `root`, which must have no processes. Idempotent. */
export async function removeControlGroups(
  root: string,
  driver: GroupDriver,
  hierarchies = new Hierarchies(),
): Promise<void> {
  const writer = new GroupWriter({ hierarchies, log: silentLogger }, driver);
  await writer.remove(podsGroup(rootGroup(root)));
  if (driver === 'systemd') await writer.remove(PROBE_GROUP);
}

function containerGroup(id: string, driver: GroupDriver, runtime: RuntimeName = 'docker'): string {
  return driver === 'systemd' ? `${SCOPE_PREFIXES[runtime]}-${id}.scope` : id;
}
