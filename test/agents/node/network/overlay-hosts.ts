/**
 * Hosts on one bridge that run the whole network agent, each with its own /run and pid namespace,
 * so that daemons end with it. Host 1 is `n1`: 10.78.0.1, fd78::1, 10.244.1.0/24, fd00:0:0:1::/64.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import type { Readable } from 'node:stream';
import type { PodPath } from '../../../../src/contracts/pod-paths.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { familyOf, type IpFamily } from '../../../../src/lib/ip.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { loadIdentity } from '../../../../src/mesh/identity.ts';
import type { Node } from '../../../../src/resources/generated/kinds.ts';
import { TestNamespaces } from '../../../support/netns.ts';
import type { ProcessOptions, Report, Request } from './overlay-process.ts';

type Host = {
  /** The arguments of nsenter. */
  readonly enter: readonly string[];
  addresses: readonly string[];
  readonly annotations: Record<string, string>;
  podCidrs: readonly string[];
  agent?: ChildProcess | undefined;
};

const PROCESS = new URL('./overlay-process.ts', import.meta.url).pathname;
const CLUSTER_CIDRS = { IPv4: '10.244.0.0/16', IPv6: 'fd00::/56' } as const;
const SERVICE_CIDRS = { IPv4: '10.96.0.0/16', IPv6: 'fd00:10:96::/112' } as const;
const INIT = `mkdir "$0" && mount --rbind /run/netns "$0" && mount -t tmpfs tmpfs /run &&
  mkdir /run/netns && mount --rbind "$0" /run/netns && echo up && read _`;

export class OverlayHosts {
  readonly namespaces = new TestNamespaces();
  readonly warnings: string[] = [];
  readonly #families: readonly IpFamily[];
  readonly #underlay: readonly IpFamily[];
  readonly #hosts = new Map<string, Host>();
  readonly #members: Record<string, string> = {};
  #directory = '';

  /** The families of pods, and those of the hosts' own addresses. */
  constructor(families: readonly IpFamily[], underlay: readonly IpFamily[] = families) {
    this.#families = families;
    this.#underlay = underlay;
  }

  /** Creates hosts and their Nodes. The namespace `switch` has their link and router, `br0`. */
  async create(names: readonly string[]): Promise<void> {
    const { namespaces } = this;
    this.#directory = await mkdtemp(`${tmpdir()}/skein-overlay-`);
    const bridge = await namespaces.add('switch');
    await this.ip(
      'switch',
      'link add br0 up type bridge mcast_snooping 0',
      'addr add 10.78.0.99/24 dev br0',
      'addr add fd78::99/64 dev br0 nodad',
    );
    for (const name of names) {
      const own = { IPv4: `10.78.0.${name.slice(1)}`, IPv6: `fd78::${name.slice(1)}` };
      await namespaces.add(name);
      await this.ip(
        name,
        `link add eth0 up type veth peer name ${name} netns ${bridge}`,
        `addr add ${own.IPv4}/24 dev eth0`,
        `addr add ${own.IPv6}/64 dev eth0 nodad`,
        `addr add fe80::${name.slice(1)}/64 dev eth0 nodad`,
        'route add default via 10.78.0.99',
        'route add ::/0 via fd78::99',
      );
      await this.ip('switch', `link set ${name} master br0 up`);
      this.#members[name] = (await loadIdentity(`${this.stateDir(name)}/identity`)).id;
      const unshare = ['unshare', '--pid', '--kill-child', '--mount-proc', '--propagation=slave'];
      const init = namespaces.start(name, [
        ...unshare,
        'sh',
        '-c',
        INIT,
        `${this.stateDir(name)}/netns`,
      ]);
      await once(init.stdout as Readable, 'data');
      const enter = [
        '-t',
        `${init.pid}`,
        '-n',
        '-m',
        `--pid=/proc/${init.pid}/ns/pid_for_children`,
      ];
      const addresses = this.#underlay.map((family) => own[family]);
      this.#hosts.set(name, { enter, addresses, annotations: {}, podCidrs: [] });
      this.assignPodCidrs(name, this.#families);
    }
  }

  stateDir(name: string): string {
    return `${this.#directory}/${name}`;
  }

  /** Starts a host's agent, after killing the one that runs. */
  async start(name: string, more: Partial<ProcessOptions> = {}): Promise<void> {
    await this.kill(name);
    const host = this.#host(name);
    const options: ProcessOptions = {
      nodeName: name,
      nodeAddresses: host.addresses,
      clusterCidrs: this.#families.map((family) => CLUSTER_CIDRS[family]),
      serviceCidrs: this.#families.map((family) => SERVICE_CIDRS[family]),
      mode: 'vxlan',
      confDir: `${this.stateDir(name)}/net.d`,
      stateDir: this.stateDir(name),
      ...more,
    };
    const args = [...host.enter, process.execPath, PROCESS, JSON.stringify(options)];
    const agent = spawn('nsenter', args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    host.agent = agent.on('message', ({ annotations, warning, answer }: Report) => {
      if (annotations) this.annotate(name, annotations);
      if (warning) this.warnings.push(warning);
      if (answer) agent.emit('answer', answer);
    });
    this.#broadcast();
    await this.#call(name, { do: 'start' });
  }

  /** Ends a host's agent with SIGKILL. */
  async kill(name: string): Promise<void> {
    const host = this.#host(name);
    const { agent } = host;
    host.agent = undefined;
    if (!agent?.connected) return;
    agent.send({ do: 'die' });
    await once(agent, 'exit');
  }

  /** Makes a host's agent fail; its process goes on. */
  async crash(name: string): Promise<void> {
    await this.#call(name, { do: 'crash' });
  }

  restarts(name: string): Promise<unknown> {
    return this.#call(name, { do: 'count restarts' });
  }

  paths(name: string): Promise<readonly PodPath[]> {
    return this.#call(name, { do: 'list paths' }) as Promise<readonly PodPath[]>;
  }

  /** Sets the addresses of a host's Node, and of its agent from its next start. */
  advertise(name: string, addresses: readonly string[]): void {
    this.#host(name).addresses = addresses;
    this.#broadcast();
  }

  assignPodCidrs(name: string, families: readonly IpFamily[]): void {
    const cidrs = { IPv4: `10.244.${name.slice(1)}.0/24`, IPv6: `fd00:0:0:${name.slice(1)}::/64` };
    this.#host(name).podCidrs = families.map((family) => cidrs[family]);
    this.#broadcast();
  }

  /** Tells a running agent of a PodRange. */
  addRange(name: string, cidr: string): void {
    this.#host(name).agent?.send({ do: 'add range', cidr } satisfies Request);
  }

  annotation(name: string, key: string): string | undefined {
    return this.#host(name).annotations[key];
  }

  annotate(name: string, changes: Record<string, string | null>): void {
    const { annotations } = this.#host(name);
    for (const [key, value] of Object.entries(changes)) {
      if (value === null) delete annotations[key];
      else annotations[key] = value;
    }
    this.#broadcast();
  }

  /** Ends a host's membership; its Node stays. */
  removeMember(name: string): void {
    delete this.#members[name];
    this.#broadcast();
  }

  /** Attaches a new namespace as a sandbox, and returns its IPs. */
  async addPod(name: string, label: string, podUid: string = label): Promise<readonly string[]> {
    await this.namespaces.add(label);
    const target = { ...this.#target(label), podUid };
    return ((await this.#call(name, { do: 'attach', target })) as { ips: string[] }).ips;
  }

  async removePod(name: string, label: string): Promise<void> {
    await this.#call(name, { do: 'detach', target: this.#target(label) });
  }

  /** Runs a shell script on a host. */
  shell(name: string, script: string): Promise<string> {
    return runCommand('nsenter', [...this.#host(name).enter, 'sh', '-ec', script]);
  }

  /** Runs lines of `ip -batch` in any namespace. */
  ip(label: string, ...lines: readonly string[]): Promise<string> {
    return this.namespaces.run(label, ['ip', '-batch', '-'], `${lines.join('\n')}\n`);
  }

  /** True if an echo request of `bytes` with its headers, filled with `Z`, is answered in 1 s. */
  ping(from: string, address: string, bytes = 100): Promise<boolean> {
    const size = bytes - (familyOf(address) === 'IPv4' ? 28 : 48);
    const command = ['busybox', 'ping', '-c1', '-W1', '-p5a', `-s${size}`, address];
    return this.namespaces.run(from, command).then(
      () => true,
      () => false,
    );
  }

  /** Waits until every address answers. */
  async reaches(from: string, addresses: readonly string[], bytes?: number): Promise<true> {
    for (const to of addresses)
      await this.until(`${from} to reach ${to}`, () => this.ping(from, to, bytes));
    return true;
  }

  /** Waits until each of `names` routes all podCIDRs of the others over `device`. */
  routesOver(device: string, names: readonly string[]): Promise<true> {
    return this.until(`routes over ${device}`, async () => {
      for (const name of names) {
        const lines = (await this.ip(name, `route show table all dev ${device}`)).split('\n');
        const cidrs = names.flatMap((other) => (other === name ? [] : this.#host(other).podCidrs));
        if (!cidrs.every((cidr) => lines.some((line) => line.startsWith(cidr)))) return false;
      }
      return true;
    });
  }

  /** Waits until a host has exactly these tunnel devices. */
  hasDevices(name: string, devices: readonly string[]): Promise<true> {
    return this.until(`${devices} on ${name}`, async () => {
      const found = (await this.ip(name, 'link show')).match(/skein\.\w+/g) ?? [];
      return found.sort().join() === devices.join();
    });
  }

  /** Rejects after 30 s, with the agents' warnings. */
  until(what: string, holds: () => Promise<boolean>): Promise<true> {
    return waitUntil<true>(what, holds, { deadlineMs: 30_000 }).catch((error: Error) => {
      throw new Error([error.message, ...this.warnings].join('\n'));
    });
  }

  /** Pings every 5 ms along each `[from, to]` during `work`, and counts the unanswered requests. */
  async lossDuring(
    paths: readonly (readonly [string, string])[],
    work: () => Promise<unknown>,
  ): Promise<{ readonly sent: number; readonly lost: number }> {
    const flows = paths.map(([from, to]) => {
      const ping = this.namespaces.start(from, ['busybox', 'ping', '-i0.005', to]);
      const answered = new Set<number>();
      ping.stdout?.on('data', (chunk) => {
        for (const [, number] of `${chunk}`.matchAll(/seq=(\d+)/g)) answered.add(Number(number));
      });
      return { ping, answered };
    });
    const flowing = () =>
      Promise.all(
        flows.map(({ answered }) => {
          const before = answered.size;
          return this.until('answers', async () => answered.size > before + 10);
        }),
      );
    await flowing();
    await work();
    await flowing();
    for (const { ping } of flows) ping.kill();
    const sent = flows.reduce((sum, { answered }) => sum + Math.max(...answered) + 1, 0);
    return { sent, lost: flows.reduce((rest, { answered }) => rest - answered.size, sent) };
  }

  async end(): Promise<void> {
    for (const name of this.#hosts.keys()) await this.kill(name);
    await this.namespaces.end();
    if (this.#directory !== '') await rm(this.#directory, { recursive: true, force: true });
  }

  #host(name: string): Host {
    const host = this.#hosts.get(name);
    if (!host) throw new Error(`no host ${name}`);
    return host;
  }

  #target(name: string) {
    const netnsPath = this.namespaces.path(name);
    return {
      podUid: name,
      namespace: 'default',
      name,
      containerId: name,
      netnsPath,
      hostPorts: [],
    };
  }

  async #call(name: string, request: Request): Promise<unknown> {
    const { agent } = this.#host(name);
    if (!agent) throw new Error(`the agent of ${name} does not run`);
    agent.send(request);
    const [{ value, error }] = await once(agent, 'answer', { signal: AbortSignal.timeout(60_000) });
    if (error !== undefined) throw new Error(error);
    return value;
  }

  #broadcast(): void {
    const nodes = [...this.#hosts].map(
      ([name, { annotations, podCidrs, addresses }]): Node => ({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name, annotations },
        spec: { podCIDRs: [...podCidrs] },
        status: { addresses: addresses.map((address) => ({ type: 'InternalIP', address })) },
      }),
    );
    const request: Request = { do: 'observe', nodes, members: this.#members };
    for (const { agent } of this.#hosts.values()) agent?.send(request);
  }
}
