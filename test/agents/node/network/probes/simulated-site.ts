/** Probers on virtual time, with a network whose faults the test sets. Node 1 is `n1` at 10.0.0.1. */

import type { Test } from 'tap';
import { type CallableAgent, nodeAgent } from '../../../../../agents/node/common/node-agent.ts';
import { Prober, type ProberDeps } from '../../../../../agents/node/network/probes/prober.ts';
import type { TunnelSettings } from '../../../../../agents/node/network/probes/verdict.ts';
import { sleep } from '../../../../../src/lib/async.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import type { Node, NodeCondition } from '../../../../../src/resources/generated/kinds.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { agentDeps } from '../../common/agent-deps.ts';

type Fault = (from: number, to: number) => boolean;

const never: Fault = () => false;

export class SimulatedSite {
  readonly clock = new VirtualClock();
  /** Each written condition, as `n3 True TunnelBlocked`. */
  readonly writes: string[] = [];
  /** Nodes that do not serve the request to probe back. */
  readonly older = new Set<number>();
  readonly metered = new Set<number>();
  /** Nodes with a firewall that refuses forwarded packets. */
  readonly refusing = new Set<number>();
  syns = 0;
  /** Those from or to a metered node. */
  meteredSyns = 0;
  tunnelDrops = never;
  meshDrops = never;
  refusesWrites = false;
  readonly #informers = new FakeInformers();
  readonly #running = new Map<number, CallableAgent<Prober>>();
  readonly #t: Test;

  constructor(t: Test, size: number, settings: Partial<TunnelSettings> = {}) {
    this.#t = t;
    for (let number = 1; number <= size; number++) this.join(number, settings);
  }

  join(number: number, settings: Partial<TunnelSettings> = {}): void {
    this.#informers.put('Node', {
      metadata: { name: `n${number}` },
      spec: { podCIDRs: [`10.244.${number}.0/24`] },
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    });
    this.advertise(number, `10.0.0.${number}`);
    this.start(number, settings);
  }

  /** Starts the node's process, after ending the one that runs. */
  start(number: number, settings: Partial<TunnelSettings> = {}): void {
    this.stop(number);
    const options = { mode: 'vxlan', encryption: 'off', families: ['IPv4'], ...settings } as const;
    const given = { client: this.#clientOf(number), clock: this.clock };
    const deps = agentDeps(this.#t, given, `n${number}`);
    const agent = nodeAgent(deps, { name: 'network' }, (context) => {
      return new Prober(
        { ...context, events: { ...context.events, event() {} }, ...this.#portsOf(number) },
        options,
      );
    });
    this.#running.set(number, agent);
    void agent.start();
  }

  stop(number: number): void {
    void this.#running.get(number)?.stop();
    this.#running.delete(number);
  }

  /** Only 10.0.0.<number> leads to a node. */
  advertise(number: number, address: string): void {
    const node = this.#node(number);
    const addresses = [{ type: 'InternalIP', address }];
    this.#informers.put('Node', { ...node, status: { ...node.status, addresses } });
  }

  runRelease(number: number, release: string): void {
    const node = this.#node(number);
    const nodeInfo = { kubeletVersion: `v1.37.0+skein${release}` };
    this.#informers.put('Node', { ...node, status: { ...node.status, nodeInfo } } as Node);
  }

  cordon(number: number): void {
    const node = this.#node(number);
    this.#informers.put('Node', { ...node, spec: { ...node.spec, unschedulable: true } });
  }

  report(number: number, condition: NodeCondition): void {
    const node = this.#node(number);
    const others = (node.status?.conditions ?? []).filter(({ type }) => type !== condition.type);
    const status = { ...node.status, conditions: [...others, condition] };
    this.#informers.put('Node', { ...node, status });
  }

  messageOf(number: number): string | undefined {
    return this.#node(number).status?.conditions?.find(({ type }) => type !== 'Ready')?.message;
  }

  statusOf(number: number): string | undefined {
    return this.#node(number).status?.conditions?.find(({ type }) => type !== 'Ready')?.status;
  }

  problemOf(number: number): string | undefined {
    return this.#running.get(number)?.current?.problem;
  }

  /** Lets time pass, and returns the writes meanwhile, sorted. */
  async pass(seconds: number): Promise<string[]> {
    for (let step = 0; step < seconds * 2; step++) {
      await new Promise(setImmediate);
      this.clock.advance(500);
    }
    return this.writes.splice(0).sort();
  }

  #node(number: number): Node {
    return this.#informers.client.informer('Node').get({ name: `n${number}` }) as Node;
  }

  #clientOf(self: number) {
    const patch = async (_: string, __: object, { body }: { body: Node }) => {
      if (this.refusesWrites) throw new Error('no quorum');
      const condition = body.status?.conditions?.[0] as NodeCondition;
      this.writes.push(`n${self} ${condition.status} ${condition.reason}`);
      this.report(self, condition);
    };
    return this.#informers.clientWith({ patch });
  }

  #portsOf(
    self: number,
  ): Pick<
    ProberDeps,
    'hasOwnCni' | 'isMetered' | 'forwardingRefusal' | 'apiPortOf' | 'network' | 'ask'
  > {
    const { clock } = this;
    const addressOf = (number: number) => this.#node(number).status?.addresses?.[0]?.address;
    const isRight = (number: number) => addressOf(number) === `10.0.0.${number}`;
    return {
      hasOwnCni: async () => false,
      isMetered: (name) => this.metered.has(Number(name.slice(1))),
      forwardingRefusal: () => (this.refusing.has(self) ? 'a firewall; open it' : undefined),
      apiPortOf: () => 6443,
      network: {
        answers: async (address) => {
          this.syns++;
          const [, second, third = 0, fourth = 0] = address.split('.').map(Number);
          if (this.metered.has(self) || this.metered.has(third)) this.meteredSyns++;
          const passes =
            second === 244
              ? isRight(self) && isRight(third) && !this.tunnelDrops(self, third)
              : address === addressOf(self) || (third === 0 && !this.meshDrops(self, fourth));
          return passes || sleep(2000, clock).then(() => false);
        },
        sourceFor: async () => `10.0.0.${self}`,
        isLocal: (address) => address === addressOf(self),
      },
      ask: async (name, signal) => {
        const number = Number(name.slice(1));
        const peer = this.#running.get(number)?.current;
        if (this.older.has(number)) throw new SkeinError('remote-failed', 'not served');
        if (!peer || this.meshDrops(self, number)) throw new SkeinError('peer-unreachable', name);
        return peer.answer(`n${self}`, signal);
      },
    };
  }
}
