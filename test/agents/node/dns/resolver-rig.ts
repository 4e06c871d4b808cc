/** A DNS agent with the real Unbound and nftables, in the caller's own network namespace. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import packet from 'dns-packet';
import type { Test } from 'tap';
import { openNftables } from '../../../../agents/node/common/nftables/libnftables.ts';
import { RuleHealth } from '../../../../agents/node/common/nftables/rule-health.ts';
import type { CallableAgent } from '../../../../agents/node/common/node-agent.ts';
import { RESOLVER_ADDRESSES } from '../../../../agents/node/common/resolver-address.ts';
import {
  createDnsAgent,
  type Dns,
  type DnsOptions,
  removeResolver,
} from '../../../../agents/node/dns/dns-agent.ts';
import { StubRelay } from '../../../../agents/node/dns/relay/stub-relay.ts';
import { Unbound } from '../../../../agents/node/dns/unbound.ts';
import { type QueryOptions, queryDns } from '../../../../scripts/lib/dns-client.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { type Clock, systemClock } from '../../../../src/lib/clock.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { agentDeps, type TestAgentDeps } from '../common/agent-deps.ts';
import { summary } from './upstream/cases.ts';

export class ResolverRig {
  readonly informers = new FakeInformers();
  readonly root = mkdtempSync(`${tmpdir()}/skein-dns-`);
  readonly paths = { directory: `${this.root}/unbound`, runDirectory: `${this.root}/run` };
  readonly deps: TestAgentDeps;
  agent: CallableAgent<Dns> | undefined;
  /** Thrown once, by the next sync of Unbound. */
  failure: Error | undefined;
  /** Added to the agent's wall clock. */
  clockOffsetMs = 0;
  readonly #t: Test;

  constructor(t: Test) {
    this.#t = t;
    this.setNameServers();
    // The agent's timers do not keep a process alive.
    const keepAlive = setInterval(() => {}, 60_000);
    t.teardown(async () => {
      await this.agent?.stop();
      clearInterval(keepAlive);
      await removeResolver(this.#openPorts(systemClock));
      rmSync(this.root, { recursive: true });
    });
    const clock = { ...systemClock, nowMs: () => Date.now() + this.clockOffsetMs };
    this.deps = agentDeps(t, { client: this.informers.client, clock }, 'node1');
  }

  /** As `reason: message`. */
  get events(): string[] {
    return this.informers.events.map(({ reason, message }) => `${reason}: ${message}`);
  }

  /** Replaces the agent, as a restart of the node's process does. Dual stack by default. */
  async start(options: Partial<DnsOptions> = {}): Promise<void> {
    await this.agent?.stop();
    this.agent = createDnsAgent(
      { ...this.deps, ruleHealth: new RuleHealth(systemClock) },
      {
        servers: 'node',
        domain: 'cluster.local',
        clusterCidrs: ['10.244.0.0/16', 'fd00:10:244::/56'],
        resolvConfPath: `${this.root}/resolv.conf`,
        ...options,
      },
      (clock) => this.#openPorts(clock),
    );
    await this.agent.start();
  }

  #openPorts(clock: Clock) {
    const unbound = new Unbound(clock, this.paths);
    const sync = unbound.sync.bind(unbound);
    unbound.sync = (...args) => {
      const { failure } = this;
      this.failure = undefined;
      return failure ? Promise.reject(failure) : sync(...args);
    };
    const relay = new StubRelay(clock, this.paths.runDirectory);
    return { unbound, relay, nftables: openNftables() };
  }

  put(...objects: readonly KubeObject[]): void {
    for (const object of objects) this.informers.put(object.kind ?? '', object);
  }

  configure(name: string, data: Record<string, string>): void {
    this.put({
      kind: 'ConfigMap',
      // The rate of events is limited for each object.
      metadata: { namespace: 'kube-system', name, uid: crypto.randomUUID() },
      data,
    } as KubeObject);
  }

  setNameServers(...addresses: readonly string[]): void {
    this.setResolvConf(addresses.map((ip) => `nameserver ${ip}\n`).join(''));
  }

  setResolvConf(text: string): void {
    writeFileSync(`${this.root}/new`, text);
    renameSync(`${this.root}/new`, `${this.root}/resolv.conf`);
  }

  async ask(question: string, options: Partial<QueryOptions> = {}): Promise<string> {
    return summary(await queryDns(question, { server: RESOLVER_ADDRESSES.IPv4, ...options }));
  }

  /** Waits for an answer. */
  async expect(
    question: string,
    expected: string,
    options: Partial<QueryOptions> = {},
  ): Promise<void> {
    const probe = async () => {
      const answer = await this.ask(question, options).catch(String);
      if (answer !== expected)
        throw new Error(`${answer}; problem: ${this.agent?.current?.problem()}`);
      return true;
    };
    await waitUntil(`${question}: ${expected}`, probe, { deadlineMs: 20_000 });
    this.#t.pass(`${question}: ${expected}`);
  }
}

export type MockUpstream = { readonly asked: string[]; isSilent: boolean };

/** Answers every A query with `answer`, but `no.*` with NXDOMAIN and `lame.*` not at all. */
export async function startUpstream(t: Test, at: string, answer: string): Promise<MockUpstream> {
  const upstream: MockUpstream = { asked: [], isSilent: false };
  const socket = createSocket('udp4', (query, from) => {
    const { id, questions = [] } = packet.decode(query);
    const name = questions[0]?.name ?? '';
    upstream.asked.push(name);
    if (upstream.isSilent || name.startsWith('lame.')) return;
    const exists = !name.startsWith('no.');
    const soa = { mname: 'ns', rname: 'admin', minimum: 600 };
    const reply = packet.encode({
      id,
      questions,
      type: 'response',
      flags: packet.RECURSION_AVAILABLE | packet.RECURSION_DESIRED | (exists ? 0 : 3),
      answers: exists ? [{ name, type: 'A', ttl: 600, data: answer }] : [],
      authorities: exists ? [] : [{ name: name.slice(3), type: 'SOA', ttl: 600, data: soa }],
    });
    socket.send(reply, from.port, from.address);
  });
  const [address, port] = at.split(':');
  await once(socket.bind(Number(port), address), 'listening');
  t.teardown(() => void socket.close());
  return upstream;
}
