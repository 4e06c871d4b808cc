/** Agents of replicated volumes with their real programs, on loopback. The test is their controller. */

import { randomUUID } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { Daemon } from '../../../../agents/node/common/daemon.ts';
import {
  initialStatus,
  type Transition,
} from '../../../../src/features/volumes/kinds/transitions.ts';
import { createReplicatedAgent } from '../../../../src/features/volumes/node/replicated-agent.ts';
import { VolumeApi } from '../../../../src/features/volumes/node/volume-api.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { pointsWithin, readMounts } from '../../../../src/lib/linux/mounts.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import {
  copiesInSync,
  REPLICATED_VOLUMES,
  type VolumeSpec,
  type VolumeStatus,
} from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { TestCluster } from '../../../agents/cluster/support.ts';
import { installVolumeDefinition } from '../../../agents/cluster/volume-definitions/install.ts';
import { processAgentDeps } from '../../../agents/node/common/agent-deps.ts';
import { until } from '../../../support/until.ts';

export const MIB = 1024 * 1024;
const CLUSTER = 'test';

export const sh = (script: string, ...args: string[]): Promise<string> =>
  runCommand('sh', ['-ec', script, 'sh', ...args], { deadlineMs: 120_000 });

/** A node with a disk of its own, which can lose what was not flushed. */
export class TestNode {
  readonly events: string[] = [];
  readonly logged: Record<string, unknown>[] = [];
  readonly name: string;
  readonly directory: string;
  /** For its next start. The default makes sessions write through, however slow this machine is. */
  flushMsMax: number = Number.MAX_VALUE;
  readonly #cluster: TestCluster;
  #running: ReturnType<typeof createReplicatedAgent> | undefined;

  constructor(cluster: TestCluster, name: string, directory: string) {
    this.#cluster = cluster;
    this.name = name;
    this.directory = directory;
  }

  async start(): Promise<void> {
    const { directory, name } = this;
    const note = (fields: unknown, message?: unknown) => {
      this.logged.push({ node: name, message, ...(fields as object) });
    };
    const levels = { debug: note, info: note, warn: note, error: note };
    const log = { ...silentLogger, ...levels, child: () => log };
    const deps = processAgentDeps({ client: this.#cluster.client, clock: systemClock, log }, name);
    this.#running = createReplicatedAgent(deps, {
      clusterId: CLUSTER,
      root: `${directory}/disk/copies`,
      runDirectory: `${directory}/run`,
      daemons: `${directory}/daemons`,
      disk: { freeBytes: async () => Number.POSITIVE_INFINITY, changed: () => {} },
      flushMsMax: this.flushMsMax,
    });
    this.#running.mounts.follow((_, event) => this.events.push(event));
    await this.#running.agent.start();
  }

  /** Stops the agent, and leaves its programs running. */
  async stop(): Promise<void> {
    await this.#running?.agent.stop();
    this.#running = undefined;
  }

  mountOf(volume: string) {
    return this.#running?.mounts.mountOf(volume, new AbortController().signal);
  }

  /** Its programs whose names end in `role`. */
  daemons(role = ''): Daemon[] {
    const parent = `${this.directory}/daemons`;
    const names = existsSync(parent) ? readdirSync(parent) : [];
    return names.filter((name) => name.endsWith(role)).map((name) => new Daemon(name, parent));
  }

  signal(role: string, signal: NodeJS.Signals): void {
    const pid = this.daemons(role)[0]?.pid();
    if (pid === undefined) throw new Error(`${this.name} has no ${role}`);
    process.kill(pid, signal);
  }

  /** Its disk returns errors from now on, and forgets which new blocks were written but not flushed. */
  async breakDisk(): Promise<void> {
    // On a plain directory the command would shut down the machine's own file system.
    await sh('mountpoint -q "$1/disk"; xfs_io -x -c shutdown "$1/disk"', this.directory);
  }

  async cutPower(): Promise<void> {
    await this.stop();
    // This machine's kernel goes on, so an NBD device must still be disconnected.
    const isLast = ({ directory }: Daemon) => directory.endsWith('disconnector');
    for (const daemon of this.daemons().filter((one) => !isLast(one))) await daemon.kill();
    for (const daemon of this.daemons()) await daemon.stop();
    await this.breakDisk().catch(() => {});
    await unmountWithin(this.directory);
    await sh('rm -rf --one-file-system "$1/run" "$1/disk"', this.directory);
  }

  /** `prepare` gets the disk before the agent does. */
  async boot(prepare?: () => Promise<unknown>): Promise<void> {
    await sh('cd "$1"; mkdir disk; mount -o loop,nouuid disk.img disk', this.directory);
    await prepare?.();
    await this.start();
  }
}

export class TestVolume {
  readonly name = `pvc-${randomUUID()}`;
  readonly #cluster: TestCluster;
  readonly #nodes: readonly TestNode[];
  readonly #api: VolumeApi;

  constructor(cluster: TestCluster, nodes: readonly TestNode[]) {
    this.#cluster = cluster;
    this.#nodes = nodes;
    const deps = { client: cluster.client, clock: systemClock, nodeName: '', clusterId: CLUSTER };
    this.#api = new VolumeApi(deps, this.name);
  }

  get status(): VolumeStatus {
    return this.#api.cached()?.status ?? initialStatus(CLUSTER);
  }

  /** Resolves with the path on the first node, once the second is in sync. */
  async create(more: Partial<VolumeSpec> = {}): Promise<string> {
    const { client } = this.#cluster;
    const [a, b] = this.#nodes as [TestNode, TestNode];
    const owner = { kind: 'PersistentVolumeClaim', namespace: 'default', name: 'data', uid: '1' };
    const limits = { rebuildBytesPerSecond: 500 * MIB, replaceAfterSeconds: 600 };
    const spec = { sizeBytes: 300 * MIB, fsType: 'xfs', owner, ...limits, ...more };
    const made = await client.create(REPLICATED_VOLUMES, {
      metadata: { name: this.name },
      spec,
    } as never);
    await client.updateStatus(REPLICATED_VOLUMES, {
      ...made,
      status: initialStatus(CLUSTER),
    } as never);
    await this.apply({ kind: 'track-generations' });
    await this.apply({ kind: 'add', node: a.name });
    await this.inSync(a);
    await this.apply({ kind: 'add', node: b.name });
    const path = await this.promote(a);
    await this.inSync(a, b);
    return path;
  }

  async apply(change: Transition): Promise<void> {
    const outcome = await this.#api.write(await this.#api.read(), change);
    if (outcome === 'conflict') return this.apply(change);
    if (outcome === 'refused') throw new Error(`${change.kind} was refused`);
  }

  async change(spec: Partial<VolumeSpec>): Promise<void> {
    const patch = { type: 'merge', body: { spec } } as const;
    await this.#cluster.client.patch(REPLICATED_VOLUMES, { name: this.name }, patch);
  }

  delete(): Promise<void> {
    return this.#cluster.client.delete(REPLICATED_VOLUMES, { name: this.name });
  }

  async promote(node: TestNode): Promise<string> {
    await this.apply({ kind: 'promote', node: node.name });
    await this.until(() => this.status.primary?.isMounted === true);
    const mount = await node.mountOf(this.name);
    if (mount?.kind !== 'mounted') throw new Error(`${node.name} has not mounted the volume`);
    return mount.path;
  }

  inSync(...nodes: TestNode[]): Promise<void> {
    const names = () => copiesInSync(this.status).map(({ node }) => node);
    return this.until(() => names().join() === nodes.map(({ name }) => name).join());
  }

  imageOn({ directory }: TestNode): string {
    return `${directory}/disk/copies/${this.name}/image`;
  }

  /** Puts an earlier status back, as a rollback of the cluster's state does. */
  async revertTo(status: VolumeStatus): Promise<void> {
    const volume = await this.#api.read();
    await this.#cluster.client.updateStatus(REPLICATED_VOLUMES, { ...volume, status } as never);
  }

  /** Resolves with the bytes that differ. */
  async scrub(): Promise<number | undefined> {
    await this.apply({ kind: 'request-scrub' });
    await this.until(() => this.status.scrub?.requestedAt === undefined);
    const { last, failure } = this.status.scrub ?? {};
    if (failure) throw new Error(failure.error);
    return last?.differingBytes;
  }

  async close(): Promise<void> {
    await this.apply({ kind: 'release' });
    await this.until(() => this.status.primary === undefined && !this.status.isDirty);
    const isIdle = ({ directory }: TestNode) => !existsSync(`${directory}/run/${this.name}`);
    await this.until(() => this.#nodes.every(isIdle));
  }

  /** Closes the volume. Rejects unless its copies are then equal, and a clean file system. */
  async closeAndCheck(...nodes: TestNode[]): Promise<void> {
    await this.close();
    const check = this.#api.cached()?.spec.fsType === 'xfs' ? 'xfs_repair -n -f' : 'e2fsck -fn';
    const images = nodes.map((node) => this.imageOn(node));
    await sh(`for image; do cmp "$1" "$image" >&2; done; ${check} "$1"`, ...images);
  }

  async until(condition: () => boolean): Promise<void> {
    await until(condition, String(condition), { deadlineMs: 60_000, pollMs: 20 }).catch((error) => {
      const logs = this.#nodes.flatMap(({ logged }) => logged.slice(-5));
      throw new Error(`${error.message}: ${JSON.stringify([this.status, logs])}`);
    });
  }
}

/** Three nodes, of which nothing is left after the test. */
export async function setUp(t: Test) {
  const cluster = await TestCluster.start();
  await installVolumeDefinition(cluster.client);
  // Not TMPDIR: the programs' user must get through, and the path of a socket is short.
  const root = mkdtempSync('/tmp/rv');
  const nodes = ['a', 'b', 'c'].map((name) => new TestNode(cluster, name, join(root, name)));
  t.teardown(async () => {
    for (const node of nodes) await node.cutPower();
    await sh('rm -rf --one-file-system "$1"', root);
    await cluster.stop();
  });
  for (const [index, node] of nodes.entries()) {
    await cluster.client.create('Node', {
      metadata: { name: node.name },
      spec: { podCIDR: `127.77.${index}.0/24` },
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    });
    const disk = 'mkdir -m 711 "$1"; chmod 711 "$1/.."; truncate -s 1200M "$1/disk.img"';
    await sh(`${disk}; mkfs.xfs -q "$1/disk.img"`, node.directory);
    await node.boot();
  }
  const [a, b, c] = nodes as [TestNode, TestNode, TestNode];
  const newVolume = () => new TestVolume(cluster, nodes);
  return { a, b, c, client: cluster.client, volume: newVolume(), newVolume };
}

async function unmountWithin(directory: string): Promise<void> {
  for (const point of pointsWithin(await readMounts(), directory)) {
    await sh('umount -l -i --no-canonicalize "$1" || true', point);
  }
}
