/**
 * Finds the machines that are lost to this node, and ends its clients' connections to them. See
 * "Lost machines" in the README.
 */

import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { sleep } from '../../../src/lib/async.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { collect, runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { familyOf, hostCidr } from '../../../src/lib/ip.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { Node, Pod } from '../../../src/resources/generated/kinds.ts';
import { isHostUp } from '../../common/host-state.ts';
import type { Members } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { RESOLVER_PORT } from '../common/resolver-address.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import {
  endRefusalScript,
  type LostAddresses,
  lostAddressesOf,
  refusalScript,
  strandedAt,
} from './lost-routes.ts';
import type { ProxyKernel } from './ports.ts';

export type LostMachinesDeps = NodeAgentContext & {
  readonly kernel: Pick<ProxyKernel, 'nftables' | 'resetConnections' | 'answers'>;
  readonly members: Pick<Members, 'get'>;
  /** May read pods. */
  readonly asNode: Client;
  /** True if the user's own CNI plugin gives pods their addresses, perhaps outside the podCIDRs. */
  readonly hasOwnCni: () => Promise<boolean>;
  /** All ranges of pod IPs. */
  readonly podCidrs: () => readonly string[];
};

/** A node that this node or the leader no longer hears. Times are monotonic. */
type Suspect = {
  readonly sinceMs: number;
  /** When to probe it next; 0 after news of it. */
  dueMs: number;
  /** Since when its host has answered no probe; undefined while it answers. */
  lostMs: number | undefined;
  /** True once the connections to it have been reset. */
  isReset: boolean;
};

/**
 * New connections to a lost machine are refused for this long, which outlasts the addresses that
 * clients have cached from DNS. After that the machine costs no more probes.
 */
export const REFUSAL_MS = 60_000;
/** A host is lost if it answers none of this many probes. */
const PROBES = 5;
const PROBE_INTERVAL_MS = 200;
/** The most nodes that are probed at once. */
const PROBED_MAX = 16;
/**
 * The pause after a suspect's host has answered; it grows with the age of the suspicion. A lost host
 * is probed without a pause, so that the refusal ends as soon as the host is back.
 */
const PAUSE_MS = 1000;
const PAUSE_MS_MAX = 60_000;

/** One for each start of the proxy. It has no timer while all nodes are heard. */
export class LostMachines {
  readonly #deps: LostMachinesDeps;
  readonly #queue: SyncQueue;
  readonly #suspects = new Map<string, Suspect>();
  #outOfReach: ReadonlySet<string> = new Set();
  /** True at the start too: the previous process may have left its tables. */
  #mayHaveTables = true;

  /** The first probe waits for `after`. */
  constructor(deps: LostMachinesDeps, after: Promise<unknown>) {
    this.#deps = deps;
    this.#queue = syncQueue(deps, { name: 'proxy-lost-machines', after, run: () => this.#run() });
    deps.defer(deps.client.informer('Node').subscribe(({ key }) => this.#review(key.name)));
    deps.defer(() => this.#endRefusal());
  }

  /** Call with the names of the nodes that this node cannot reach, whenever they change. */
  reachChanged(outOfReach: ReadonlySet<string>): void {
    const changed = outOfReach.symmetricDifference(this.#outOfReach);
    this.#outOfReach = outOfReach;
    for (const name of changed) this.#review(name);
  }

  /** Takes in news of a node. A suspect is probed at once, since the news may be its return. */
  #review(name: string): void {
    const { client, clock, nodeName } = this.#deps;
    const node = name === nodeName ? undefined : client.informer('Node').get({ name });
    const known = this.#suspects.get(name);
    if (node === undefined || !isSuspect(node, this.#outOfReach)) {
      if (this.#suspects.delete(name)) this.#queue.request();
      return;
    }
    if (known !== undefined) known.dueMs = 0;
    else {
      const sinceMs = clock.monotonicMs();
      this.#suspects.set(name, { sinceMs, dueMs: 0, lostMs: undefined, isReset: false });
    }
    this.#queue.request();
  }

  async #run(): Promise<ReconcileResult> {
    const { clock } = this.#deps;
    const due = this.#watched()
      .filter(({ suspect }) => suspect.dueMs <= clock.monotonicMs())
      .sort((a, b) => a.suspect.dueMs - b.suspect.dueMs)
      .slice(0, PROBED_MAX);
    await Promise.all(due.map(({ node, suspect }) => this.#probe(node, suspect)));
    const watched = this.#watched();
    const lost = watched.filter(
      ({ suspect }) => suspect.lostMs !== undefined && !this.#isGivenUp(suspect),
    );
    // The refusal comes first, because it answers the packets that the reset provokes.
    await (lost.length > 0 ? this.#refuse(lost.map(({ node }) => node)) : this.#endRefusal());
    const fresh = lost.filter(({ suspect }) => !suspect.isReset);
    if (fresh.length > 0) await this.#reset(fresh.map(({ node }) => node));
    for (const { suspect } of fresh) suspect.isReset = true;
    if (watched.length === 0) return { kind: 'done' };
    const nextMs = Math.min(...watched.map(({ suspect }) => suspect.dueMs));
    return { kind: 'again', afterMs: Math.max(0, nextMs - clock.monotonicMs()) };
  }

  /** The suspects to probe, now or later. One that is given up is probed only after news of it. */
  #watched(): { node: Node; suspect: Suspect }[] {
    return [...this.#suspects].flatMap(([name, suspect]) => {
      const node = this.#deps.client.informer('Node').get({ name });
      return node && (suspect.dueMs === 0 || !this.#isGivenUp(suspect)) ? [{ node, suspect }] : [];
    });
  }

  #isGivenUp({ lostMs = Infinity }: Suspect): boolean {
    return this.#deps.clock.monotonicMs() - lostMs >= REFUSAL_MS;
  }

  async #probe(node: Node, suspect: Suspect): Promise<void> {
    const { clock } = this.#deps;
    const hasAnswered = await this.#answers(node);
    const nowMs = clock.monotonicMs();
    suspect.lostMs = hasAnswered ? undefined : (suspect.lostMs ?? nowMs);
    suspect.isReset &&= !hasAnswered;
    const pauseMs = Math.min(Math.max(PAUSE_MS, (nowMs - suspect.sinceMs) / 10), PAUSE_MS_MAX);
    suspect.dueMs = hasAnswered ? nowMs + pauseMs : nowMs;
  }

  /**
   * True if the node's kernel answers, through the tunnel or outside it. The probes are counted
   * instead of timed, so that a stall of this process does not pass for silence.
   */
  async #answers(node: Node): Promise<boolean> {
    const { kernel, members, clock, signal } = this.#deps;
    const port = members.get(node.metadata.name)?.apiPort ?? RESOLVER_PORT;
    const { tunnels, hosts } = lostAddressesOf([node], []);
    const addresses = [...tunnels.slice(0, 1), ...hosts.slice(0, 1)];
    const answered = new AbortController();
    const ended = AbortSignal.any([answered.signal, signal]);
    for (let probe = 0; probe < PROBES && !ended.aborted; probe++) {
      for (const address of addresses) {
        void kernel.answers(address, port).then((hasAnswered) => hasAnswered && answered.abort());
      }
      await sleep(PROBE_INTERVAL_MS, clock, ended).catch(() => {});
    }
    // Without an address to probe, or after the agent's stop, there is no evidence of a loss.
    return ended.aborted || addresses.length === 0;
  }

  async #refuse(nodes: readonly Node[]): Promise<void> {
    const { kernel, podCidrs, log } = this.#deps;
    const script = refusalScript(await this.#addressesOf(nodes), podCidrs());
    this.#mayHaveTables = true;
    // Go on after a failure: a connection through a Service is also reset by another backend.
    await kernel.nftables.run(script).catch((error: unknown) => {
      log.warn({ error: messageOf(error) }, 'connections to a lost machine are not refused');
    });
  }

  async #endRefusal(): Promise<void> {
    if (!this.#mayHaveTables) return;
    const { kernel, podCidrs } = this.#deps;
    await kernel.nftables.run(endRefusalScript([...new Set(podCidrs().map(familyOf))]));
    this.#mayHaveTables = false;
  }

  async #reset(nodes: readonly Node[]): Promise<void> {
    const { kernel, podCidrs, log } = this.#deps;
    const isStranded = strandedAt(await this.#addressesOf(nodes), podCidrs());
    const connections = await kernel.resetConnections(isStranded);
    const names = nodes.map(({ metadata }) => metadata.name);
    log.info({ nodes: names, connections }, 'reset the connections to lost machines');
  }

  async #addressesOf(nodes: readonly Node[]): Promise<LostAddresses> {
    const { asNode, hasOwnCni, clock } = this.#deps;
    if (!(await hasOwnCni())) {
      const podCidrs = nodes.flatMap(({ spec }) => spec?.podCIDRs ?? []);
      return lostAddressesOf(nodes, podCidrs);
    }
    const names = new Set(nodes.map(({ metadata }) => metadata.name));
    const isThere = (pod: Pod) => names.has(pod.spec.nodeName ?? '') && hasOwnAddress(pod);
    const pods = await runYielding(collect(asNode.informer('Pod').scan(), isThere), clock);
    const ips = pods.flatMap(({ status }) => status?.podIPs ?? []).map(({ ip }) => hostCidr(ip));
    return lostAddressesOf(nodes, ips);
  }
}

/** A node whose host answers the leader is no suspect: only its Skein process is down. */
function isSuspect(node: Node, outOfReach: ReadonlySet<string>): boolean {
  const isUnknown = findCondition(node, 'Ready')?.status === 'Unknown';
  return isUnknown ? !isHostUp(node) : outOfReach.has(node.metadata.name);
}

/** The address of a pod that has ended may belong to another pod by now. */
const hasOwnAddress = ({ spec, status }: Pod): boolean =>
  !spec.hostNetwork && status?.phase !== 'Succeeded' && status?.phase !== 'Failed';
