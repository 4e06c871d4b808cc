/** The state of a machine that survives its processes: containers, addresses, packet filter. */

import type { PodNetworkTarget } from '../../../agents/node/common/pod-attachment.ts';
import type { PodNetwork } from '../../../agents/node/pods/ports.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import type { MemoryNftables } from '../../agents/node/common/nftables/memory-nftables.ts';
import { MemoryWatchdogs } from '../../agents/node/pods/fencing/memory-watchdogs.ts';
import type { MemoryRuntime } from '../../agents/node/pods/memory-runtime.ts';
import type { World } from '../world/world.ts';
import type { AgentDoors } from './doors.ts';

/** An existing container, as reported by its runtime. */
export type SimContainer = {
  readonly id: string;
  readonly podUid: string;
  readonly isSandbox: boolean;
  running: boolean;
};

export const IMAGE = 'sim/app:1';
const LABEL_NODE = 'dev.skein.node';
const LABEL_UID = 'io.kubernetes.pod.uid';
const LABEL_TYPE = 'io.kubernetes.docker.type';

export type MachineComponents = {
  readonly world: World;
  readonly doors: AgentDoors;
  /** The rate of its watchdogs' clock; undefined if its release has no fencing. */
  readonly watchdogRate: number | undefined;
  /** Called when a container of the pod starts on this machine. */
  readonly onStart: (machine: Machine, podUid: string) => void;
};

export class Machine {
  readonly node: string;
  readonly runtime: MemoryRuntime;
  readonly addresses = new Addresses();
  readonly containers = new Map<string, SimContainer>();
  readonly watchdogs: MemoryWatchdogs | undefined;
  nftables: MemoryNftables;
  /** False without power, and behind a firewall that drops the leader's probes. */
  answersProbes = true;
  readonly #components: MachineComponents;

  constructor(node: string, components: MachineComponents) {
    const { doors, world, watchdogRate } = components;
    this.node = node;
    this.#components = components;
    this.runtime = new doors.MemoryRuntime(machineClock(world));
    this.runtime.addImage(IMAGE);
    this.nftables = new doors.MemoryNftables();
    if (watchdogRate !== undefined) {
      const clock = { ...machineClock(world), monotonicMs: () => world.nowMs * watchdogRate };
      this.watchdogs = new MemoryWatchdogs(clock, (uid) => this.#killPod(uid));
    }
    void this.runtime.watch(
      `${LABEL_NODE}=${node}`,
      {
        onConnected: () => {},
        onEvent: ({ kind, id, labels }) => this.#onEvent(kind, id, labels),
      },
      new AbortController().signal,
    );
  }

  /** Reboots the machine: all containers end, and rules are lost, as they are in memory only. */
  powerFails(): void {
    this.answersProbes = false;
    this.runtime.crashAll();
    this.watchdogs?.reboot();
    this.nftables = new this.#components.doors.MemoryNftables();
  }

  #killPod(uid: string): void {
    for (const { id, podUid, running } of this.containers.values()) {
      if (podUid !== uid || !running) continue;
      this.#components.world.count('container killed by its watchdog');
      this.runtime.crash(id);
    }
  }

  #onEvent(
    kind: 'started' | 'paused' | 'exited' | 'removed',
    id: string,
    labels: Readonly<Record<string, string>>,
  ): void {
    if (kind === 'paused') return;
    const { world, onStart } = this.#components;
    const podUid = labels[LABEL_UID] ?? '';
    world.trace(this.node, 'container', `${kind} ${id.slice(-4)} pod=${podUid}`);
    if (kind === 'removed') {
      this.containers.delete(id);
      return;
    }
    const isSandbox = labels[LABEL_TYPE] === 'podsandbox';
    this.containers.set(id, { id, podUid, isSandbox, running: kind === 'started' });
    world.count(`container ${kind}`);
    if (kind === 'started') onStart(this, podUid);
  }
}

/** A pod network in memory: allocates an address of the node's subnet for each sandbox. */
export class Addresses {
  readonly #taken = new Map<string, string>();
  #last = 1;

  /** The network for a process, with the node's subnet if it has one. */
  port(subnet: () => string | undefined, refuse: (text: string) => Error): PodNetwork {
    return {
      attach: async ({ containerId }: PodNetworkTarget) => {
        const known = this.#taken.get(containerId);
        if (known !== undefined) return { ips: [known] };
        const cidr = subnet();
        if (cidr === undefined) throw refuse('the node has no pod subnet yet');
        const ip = this.#next(cidr.slice(0, cidr.lastIndexOf('.')));
        if (ip === undefined) throw refuse(`${cidr} is used up`);
        this.#taken.set(containerId, ip);
        return { ips: [ip] };
      },
      detach: async ({ containerId }: PodNetworkTarget) => void this.#taken.delete(containerId),
    };
  }

  #next(network: string): string | undefined {
    const taken = new Set(this.#taken.values());
    for (let tries = 0; tries < 253; tries++) {
      this.#last = this.#last >= 254 ? 2 : this.#last + 1;
      const ip = `${network}.${this.#last}`;
      if (!taken.has(ip)) return ip;
    }
    return undefined;
  }
}

/** A clock for parts that belong to no process. */
function machineClock(world: World): Clock {
  return {
    nowMs: () => 1_893_456_000_000 + world.nowMs,
    monotonicMs: () => world.nowMs,
    after(delayMs, action) {
      let cancelled = false;
      world.after(delayMs, () => {
        if (!cancelled) action();
      });
      return {
        cancel: () => {
          cancelled = true;
        },
      };
    },
    soon: (action) => world.after(0, action),
  };
}
