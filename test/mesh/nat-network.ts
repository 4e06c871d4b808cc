/**
 * Sites with NAT on loopback. Each host has its own address and announces a port of this network, which
 * refuses, translates, delays or loses the connections to it as routers and cables would.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { Test } from 'tap';
import { Registry } from '../../src/lib/metrics.ts';
import type { MeshNode } from '../../src/mesh/mesh.ts';
import type { PeerPath } from '../../src/mesh/paths.ts';
import type { PeerEvent } from '../../src/mesh/types.ts';
import { pacedClock } from '../support/paced-clock.ts';
import { until } from '../support/until.ts';
import { type NodeOptions, startNode } from './support.ts';

export type Router = {
  outer: string;
  /** True if hosts outside can dial those behind it. */
  forwards: boolean;
  /** In each direction. */
  delayMs: number;
};

export type Host = {
  readonly node: MeshNode;
  readonly address: string;
  readonly router: Router | undefined;
  readonly metrics: Registry;
  /** Its peer events so far. */
  readonly events: PeerEvent[];
};

type HostOptions = NodeOptions & {
  /** True if it dials from another address than the one that it announces. */
  readonly isMultiHomed?: boolean;
};

type Flow = {
  readonly ends: readonly Host[];
  isLost: boolean;
  /** Set while its bytes are held back. */
  held: (() => void)[] | undefined;
};

export class NatNetwork {
  /** Number of connections that hosts have begun. */
  dials = 0;
  readonly #t: Test;
  readonly #hosts = new Map<string, Host>();
  readonly #flows: Flow[] = [];
  readonly #cuts = new Set<readonly Host[]>();
  #lastAddress = 1;

  constructor(t: Test) {
    this.#t = t;
  }

  router(options: Partial<Router> = {}): Router {
    return { outer: this.#newAddress(), forwards: false, delayMs: 0, ...options };
  }

  /** Starts a host behind `router`, or without one on the public network. */
  async host(router?: Router, { isMultiHomed, ...options }: HostOptions = {}): Promise<Host> {
    const address = this.#newAddress();
    const dialFrom = isMultiHomed ? this.#newAddress() : address;
    const front = createServer({ noDelay: true }, (socket) => this.#pass(socket, address, port));
    await once(front.listen(0, address), 'listening');
    this.#t.teardown(() => void front.close());
    // Only now, or the front could get the same port.
    const port = await freePort(address);
    const metrics = new Registry();
    const node = await startNode(this.#t, {
      listen: [`/ip4/${address}/tcp/${port}`],
      announce: [`/ip4/${address}/tcp/${(front.address() as AddressInfo).port}`],
      dialFrom,
      metrics,
      ...options,
    });
    const host: Host = { node, address, router, metrics, events: [] };
    node.onPeer((event) => host.events.push(event));
    this.#hosts.set(address, host).set(dialFrom, host);
    return host;
  }

  /** Gives the router of `host` a new address: its connections are lost without a word to either end. */
  readdress(host: Host): void {
    if (host.router !== undefined) host.router.outer = this.#newAddress();
    for (const flow of this.#flowsOf([host])) flow.isLost = true;
  }

  /** Loses all packets between two hosts, or of one. Returns the function that mends it. */
  cut(...hosts: readonly Host[]): () => void {
    this.#cuts.add(hosts);
    for (const flow of this.#flowsOf(hosts)) flow.isLost = true;
    return () => void this.#cuts.delete(hosts);
  }

  /** Holds back the bytes of the present connections of `host`, as lost packets do. */
  async stall(host: Host, durationMs: number): Promise<void> {
    const flows = this.#flowsOf([host]);
    for (const flow of flows) flow.held = [];
    await pass(durationMs);
    for (const flow of flows) {
      for (const deliver of flow.held ?? []) deliver();
      flow.held = undefined;
    }
  }

  #newAddress(): string {
    return `127.0.0.${++this.#lastAddress}`;
  }

  #flowsOf(hosts: readonly Host[]): Flow[] {
    return this.#flows.filter(({ ends }) => hosts.every((host) => ends.includes(host)));
  }

  #pass(near: Socket, address: string, port: number): void {
    this.dials++;
    const [source, target] = [this.#hosts.get(near.remoteAddress ?? ''), this.#hosts.get(address)];
    if (source === undefined || target === undefined) return void near.destroy();
    const routers = source.router === target.router ? [] : [source.router, target.router];
    if (routers[1]?.forwards === false) return void near.resetAndDestroy();
    const localAddress = routers[0]?.outer ?? near.remoteAddress;
    const far = connect({ host: address, port, localAddress, noDelay: true });
    const ends = [source, target];
    const isLost = [...this.#cuts].some((cut) => cut.every((host) => ends.includes(host)));
    const flow: Flow = { ends, isLost, held: undefined };
    this.#flows.push(flow);
    const delayMs = (routers[0]?.delayMs ?? 0) + (routers[1]?.delayMs ?? 0);
    const arrive = (deliver: () => void): void => {
      if (flow.held !== undefined) flow.held.push(deliver);
      else if (!flow.isLost) deliver();
    };
    const carry = (deliver: () => void): void =>
      delayMs === 0 ? arrive(deliver) : void pacedClock.after(delayMs, () => arrive(deliver));
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('data', (data: Buffer) => carry(() => to.write(data)));
      from.on('close', () => carry(() => to.destroy()));
      from.on('error', () => {});
      this.#t.teardown(() => void from.destroy());
    }
  }
}

/** Makes `hosts` members of one cluster. */
export function admit(hosts: readonly Host[], witnesses: readonly Host[] = []): void {
  const members = new Map(hosts.map(({ node }) => [node.self, node.addresses()]));
  for (const { node } of hosts) node.admit(members, new Set(witnesses.map((one) => one.node.self)));
}

export function pathOf(from: Host, to: Host): PeerPath | undefined {
  return from.node.paths().find(({ peer }) => peer === to.node.self);
}

/** Resolves when both ends use a link that `relay` relays, or without one a direct link. */
export function untilLinked(one: Host, other: Host, relay?: Host): Promise<void> {
  const holds = (path: PeerPath | undefined) => path !== undefined && path.via === relay?.node.self;
  const what = `${one.address} - ${other.address} via ${relay?.address}`;
  return until(() => holds(pathOf(one, other)) && holds(pathOf(other, one)), what);
}

export const lossesOf = (...hosts: readonly Host[]): PeerEvent[] =>
  hosts.flatMap(({ events }) => events.filter(({ kind }) => kind === 'disconnected'));

export const pass = (ms: number) => new Promise<void>((resolve) => pacedClock.after(ms, resolve));

async function freePort(address: string): Promise<number> {
  const server = createServer();
  await once(server.listen(0, address), 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}
