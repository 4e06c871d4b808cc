/** A lab for volumes. It knows which hosts have a fault, and uses the API of another one. */

import { copyFile, glob, mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { buildImages } from '../../../scripts/lib/images.ts';
import { type ProcessId, resumeProcess } from '../../../src/faults/signals.ts';
import { LOOP_HANG_CPU_MS, longStalls } from '../../../src/lab/access.ts';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { labDown, labUp } from '../../../src/lab/index.ts';
import { leftoversOf } from '../../../src/lab/leftovers.ts';
import { loadLab } from '../../../src/lab/state.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { claimLab } from '../support/claim.ts';
import { type ClusterOptions, TestCluster, waitFor } from '../support/cluster.ts';
import { SKEIN } from '../support/program.ts';
import { testRuntimes } from '../support/runtimes.ts';
import { loopDevices, loopDevicesOf, pauseHost } from './processes.ts';
import { RECOVERY_DEADLINE_MS } from './workload.ts';

export type VolumeLabOptions = Pick<
  ClusterOptions,
  'name' | 'nodes' | 'workers' | 'witness' | 'program' | 'nats' | 'ipFamilies' | 'clusters'
>;

const READ_DEADLINE_MS = 5_000;
const EVIDENCE = [
  [
    'get',
    'replicatedvolumes',
    '-o',
    'jsonpath={range .items[*]}{.metadata.name} {.status}{"\\n"}{end}',
  ],
  ['get', 'nodes,pods,pvc,pv', '-o', 'wide'],
  ['events'],
];
const EVIDENCE_LINES_MAX = 25;
const quiet = (): void => {};

export class VolumeLab {
  readonly cluster: TestCluster;
  /** Outside all hosts, and removed with the lab. */
  readonly directory: string;
  /** For the waits of workloads. A test with a slow host raises it. */
  deadlineMs: number = RECOVERY_DEADLINE_MS;
  readonly #client: ApiClient;
  readonly #faulty = new Set<string>();
  readonly #removed = new Set<string>();
  readonly #loopDevices = new Set<string>();
  readonly #paused: ProcessId[] = [];

  private constructor(cluster: TestCluster, client: ApiClient) {
    this.cluster = cluster;
    this.directory = dirname(cluster.kubeconfig);
    this.#client = client;
  }

  /** Replaces the lab of this name. One that fails to start stays, for its logs. */
  static async start(options: VolumeLabOptions): Promise<VolumeLab> {
    await claimLab(options.name);
    await labDown(options.name, quiet);
    await labUp({
      nodes: 3,
      program: SKEIN,
      ...options,
      ...testRuntimes(options),
      report: quiet,
    });
    const cluster = await TestCluster.open(options.name);
    await cluster.load(await buildImages());
    return new VolumeLab(cluster, await ApiClient.fromKubeconfig(cluster.kubeconfig));
  }

  /** The hosts that are members. */
  get hosts(): string[] {
    return this.cluster.hosts.filter((host) => !this.#removed.has(host));
  }

  /** A host without a fault, if there is one. */
  get soundHost(): string {
    return this.hosts.find((host) => !this.#faulty.has(host)) ?? 'node1';
  }

  kubectl(...args: string[]): Promise<string> {
    return this.cluster.kubectl(args, { host: this.soundHost });
  }

  apply(...items: object[]): Promise<string> {
    const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
    return this.cluster.apply(list, { host: this.soundHost });
  }

  /** For polling, where kubectl would take a core. */
  read<T>(path: string): Promise<T> {
    return this.#client.json<T>(this.soundHost, path, { deadlineMs: READ_DEADLINE_MS });
  }

  skein(...args: string[]): Promise<string> {
    return this.cluster.onHost(this.soundHost, [SKEIN, ...args]);
  }

  async isReady(host: string): Promise<boolean> {
    const { status } = await this.read<Node>(`/api/v1/nodes/${host}`);
    return status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'True';
  }

  async killSkein(host: string): Promise<void> {
    this.#faulty.add(host);
    await this.cluster.kill(host);
  }

  async cutPower(host: string): Promise<void> {
    await this.noteLoopDevices();
    this.#faulty.add(host);
    await this.cluster.kill(host, true);
  }

  async isolate(host: string): Promise<void> {
    this.#faulty.add(host);
    await this.cluster.isolate(host);
  }

  /** The links are cut too, since the shared kernel would go on answering for the host. */
  async freeze(host: string): Promise<void> {
    this.#paused.push(...(await pauseHost(this.cluster.name, host)));
    await this.isolate(host);
  }

  /** Cuts a host's power for good, and removes its node. */
  async remove(host: string): Promise<void> {
    await this.cutPower(host);
    await waitFor(`${host} to be NotReady`, async () => !(await this.isReady(host)));
    await this.skein('remove', host);
    this.#removed.add(host);
  }

  /** Ends all faults, and waits until every node is Ready. */
  async mend(): Promise<void> {
    await this.#thaw();
    await this.cluster.heal();
    for (const host of this.#faulty.difference(this.#removed)) await this.cluster.startHost(host);
    for (const host of this.hosts) {
      await waitFor(
        `${host} to be Ready`,
        async () => (await this.cluster.status(host))?.quorum && this.isReady(host),
      );
    }
    this.#faulty.clear();
  }

  /** Remembers the loop devices in use, for `end`: nothing tells whose a leaked one was. */
  async noteLoopDevices(): Promise<void> {
    for (const host of this.hosts) {
      for (const one of await loopDevicesOf(await this.cluster.pid(host)))
        this.#loopDevices.add(one);
    }
  }

  /** Copies the logs and journals out of the lab. Returns the state of the volumes, and the place. */
  async keepEvidence(): Promise<string> {
    const kept = await mkdtemp(`${tmpdir()}/skein-${this.cluster.name}-`);
    const { state } = await loadLab(this.cluster.name);
    const keep = async (cwd: string, patterns: string[], prefix = '') => {
      for await (const file of glob(patterns, { cwd })) {
        // A daemon's log goes with the daemon.
        await copyFile(`${cwd}/${file}`, `${kept}/${prefix}${file.replaceAll('/', '-')}`).catch(
          quiet,
        );
      }
    };
    await keep(this.directory, ['*/*.log', '*.journal']);
    for (const [host, { init }] of Object.entries(state.hosts)) {
      await keep(`/proc/${init?.pid}/root/run/skein-daemons`, ['volume-*/log*'], `${host}-`);
    }
    const options = { host: this.soundHost, deadlineMs: 3 * READ_DEADLINE_MS };
    const outputs = await Promise.all(
      EVIDENCE.map((args) => this.cluster.tryKubectl(args, options)),
    );
    const texts = outputs.map(({ stdout, stderr }) => stdout + stderr);
    await writeFile(`${kept}/objects.txt`, texts.join('\n'));
    const lines = texts.flatMap((text) => text.split('\n').slice(-EVIDENCE_LINES_MAX));
    return [...lines, `The logs are in ${kept}.`].join('\n');
  }

  /** Takes the lab down. Rejects if anything of it is left, or if an event loop of a node has hung. */
  async end(): Promise<void> {
    const { name } = this.cluster;
    this.#client.close();
    await this.#thaw();
    await this.noteLoopDevices();
    const stalls = await longStalls(name, LOOP_HANG_CPU_MS);
    await labDown(name, quiet);
    await waitFor('the last of the lab to go', async () => {
      const devices = (await loopDevices()).filter((one) => this.#loopDevices.has(one));
      const left = [...devices, ...(await leftoversOf(name))];
      if (left.length > 0) throw new Error(left.join(', '));
      return true;
    });
    if (stalls.length > 0) throw new Error(`an event loop of a node hung:\n${stalls.join('\n')}`);
  }

  async #thaw(): Promise<void> {
    await Promise.all(this.#paused.splice(0).map(resumeProcess));
  }
}
