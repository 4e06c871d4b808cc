/**
 * Runs etcd or Skein behind one interface: a group of members on hosts, which the benchmark can
 * kill and start.
 */

import { rm } from 'node:fs/promises';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { loadIdentity } from '../../../src/mesh/identity.ts';
import { launcherRuntime } from '../../lib/launcher.ts';
import { type EtcdMember, etcdFlags } from '../common/etcd.ts';
import type { BenchHosts, Running } from '../common/hosts.ts';
import { type Endpoint, statusOf } from './kv-client.ts';
import type { MemberConfig } from './member.ts';

export const PRODUCTS = ['etcd', 'Skein'] as const;
export type Product = (typeof PRODUCTS)[number];

export type GroupOptions = {
  /** How many of the hosts take part, counted from the first. Default: all. */
  readonly members?: number;
  /** Takes no snapshots, so that the log grows. Default false. */
  readonly keepLog?: boolean;
  /** How Skein's leader answers reads. Default quorum, as the product's. */
  readonly reads?: 'quorum' | 'lease';
  /** For each host, the directory that takes its member's data. Default: the host's own. */
  readonly disks?: readonly string[];
  /** Path of the etcd server. */
  readonly etcd: string;
};

/** The deadline for a member's startup or for an election. */
const READY_MS = 60_000;
const POLL_MS = 20;
const PORTS = { etcd: { client: 7101, peer: 7102 }, Skein: { client: 7103, peer: 7104 } } as const;
/** Without CAP_SYS_NICE, Skein's Raft thread cannot raise its priority above that of etcd. */
const EQUAL_PRIORITY = ['setpriv', '--bounding-set=-sys_nice', '--inh-caps=-sys_nice'];
const MEMBER = new URL('./member.ts', import.meta.url).pathname;

/** The members of one product. */
export class Group {
  readonly product: Product;
  readonly hosts: readonly HostPlan[];
  readonly #options: GroupOptions;
  readonly #lab: BenchHosts;
  readonly #running = new Map<HostPlan, Running>();

  constructor(product: Product, lab: BenchHosts, options: GroupOptions) {
    this.product = product;
    this.#lab = lab;
    this.#options = options;
    this.hosts = lab.hosts.slice(0, options.members ?? lab.hosts.length);
  }

  /** Resolves when the members have a leader. */
  async start(): Promise<void> {
    for (const host of this.hosts) await this.startMember(host);
    await this.leader();
  }

  /** Where clients reach a member. */
  endpointOf({ address }: HostPlan): Endpoint {
    return { host: address, port: PORTS[this.product].client };
  }

  /** The members' data directories. */
  get directories(): string[] {
    return this.hosts.map((host) => this.#directoryOf(host));
  }

  get endpoints(): Endpoint[] {
    return this.hosts.map((host) => this.endpointOf(host));
  }

  get pids(): number[] {
    return [...this.#running.values()].map(({ pid }) => pid);
  }

  async startMember(host: HostPlan): Promise<void> {
    const command =
      this.product === 'etcd' ? this.#etcdCommand(host) : await this.#skeinCommand(host);
    const env = this.product === 'etcd' ? {} : (await launcherRuntime()).env;
    const running = await this.#lab.start(host, this.product, [...EQUAL_PRIORITY, ...command], env);
    this.#running.set(host, running);
  }

  /** SIGKILL. Resolves when the process is gone. */
  async killMember(host: HostPlan): Promise<void> {
    await this.#running.get(host)?.kill();
    this.#running.delete(host);
  }

  /** Host of the leader that all members follow. Waits for it. */
  async leader(): Promise<HostPlan> {
    const endMs = performance.now() + READY_MS;
    for (;;) {
      const seen = await Promise.all(this.endpoints.map(statusOf));
      const leaders = new Set(seen.map((status) => status?.leader ?? 0));
      const at = seen.findIndex(
        (status) => status !== undefined && status.member === status.leader,
      );
      const host = this.hosts[at];
      if (leaders.size === 1 && !leaders.has(0) && host !== undefined) return host;
      if (performance.now() > endMs) {
        const logs = this.hosts.map(({ dir }) => `${dir}/${this.product}.log`).join(', ');
        throw new Error(`${this.product} has no leader after ${READY_MS / 1000} s; see ${logs}`);
      }
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  /** Kills the members, and removes their data. */
  async end(): Promise<void> {
    await Promise.all(this.hosts.map((host) => this.killMember(host)));
    for (const directory of this.directories) await rm(directory, { recursive: true, force: true });
  }

  #directoryOf(host: HostPlan): string {
    const disk = this.#options.disks?.[this.hosts.indexOf(host)] ?? host.dir;
    return `${disk}/${this.product.toLowerCase()}`;
  }

  /**
   * As with the Skein members, clients use plain text, and traffic between members is encrypted.
   */
  #etcdCommand(host: HostPlan): string[] {
    const memberOf = (one: HostPlan): EtcdMember => ({
      name: one.name,
      directory: this.#directoryOf(one),
      client: `${one.address}:${PORTS.etcd.client}`,
      peer: `${one.address}:${PORTS.etcd.peer}`,
    });
    const endless = ['--snapshot-count=1000000000', '--max-wals=0', '--max-snapshots=0'];
    return [
      this.#options.etcd,
      ...etcdFlags(memberOf(host), this.hosts.map(memberOf)),
      `--quota-backend-bytes=${8 * 2 ** 30}`,
      ...(this.#options.keepLog ? endless : []),
    ];
  }

  async #skeinCommand(host: HostPlan): Promise<string[]> {
    const members = await Promise.all(
      this.hosts.map(async (member): Promise<[string, string]> => {
        const { id } = await loadIdentity(`${this.#directoryOf(member)}/node.key`);
        return [id, `/ip4/${member.address}/tcp/${PORTS.Skein.peer}`];
      }),
    );
    const config: MemberConfig = {
      host: host.address,
      meshPort: PORTS.Skein.peer,
      kvPort: PORTS.Skein.client,
      identity: `${this.#directoryOf(host)}/node.key`,
      members,
      directory: `${this.#directoryOf(host)}/consensus`,
      founder: host === this.hosts[0],
      keepLog: this.#options.keepLog ?? false,
      reads: this.#options.reads ?? 'quorum',
    };
    const { flags } = await launcherRuntime();
    return [process.execPath, ...flags, MEMBER, JSON.stringify(config)];
  }
}
