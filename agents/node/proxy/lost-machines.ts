/**
 * Finds the machines that are lost to this node, and ends its clients' connections to them. See
 * "Lost machines" in the README.
 */

import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { abortableWait, sleep } from '../../../src/lib/async.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { collect, runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { familyOf, hostCidr } from '../../../src/lib/ip.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { Node, Pod } from '../../../src/resources/generated/kinds.ts';
import { isHostUp } from '../../common/host-state.ts';
import { isUndialable } from '../../common/undialable.ts';
import { volumeSpaceOf } from '../../common/volume-space.ts';
import type { Members } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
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
  readonly kernel: Pick<
    ProxyKernel,
    'nftables' | 'resetConnections' | 'answers' | 'localAddresses'
  >;
  readonly members: Pick<Members, 'get' | 'isMetered'>;
  /** Where to probe a node whose own API port is not known. */
  readonly apiPort: number;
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
  /** The round of probes that is under way. An answer aborts it. */
  round?: AbortController | undefined;
  /** True once its host has answered after the end of a round. */
  isSlow?: boolean;
  /** True if it was dead long before this agent started, and has not answered since. */
  isLongDead?: boolean;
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
/** The refusal is written anew this often, well within the lease of its rules. */
const RENEWAL_MS = 3000;
/** Far longer than REFUSAL_MS, because it is measured against the leader's clock. */
const LONG_DEAD_MS = 600_000;
/** A host is lost if it answers none of this many probes. */
const PROBES = 5;
const PROBE_INTERVAL_MS = 200;
/** The most nodes that are probed at once. */
const PROBED_MAX = 16;
/**
 * The pause after a suspect's host has answered; it grows with the age of the suspicion. A lost host
 * is probed without a pause, so that the refusal ends as soon as the host is back, unless the
 * probes cross a metered link.
 */
const PAUSE_MS = 1000;
const PAUSE_MS_MAX = 60_000;
const METERED_PAUSE_MS = 10_000;

/** One for each start of the proxy. It has no timer while all nodes are heard. */
export class LostMachines {
  readonly #deps: LostMachinesDeps;
  readonly #queue: SyncQueue;
  readonly #suspects = new Map<string, Suspect>();
  #outOfReach: ReadonlySet<string> = new Set();
  /** True at the start too: the previous process may have left its tables. */
  #mayHaveTables = true;
  /** The names of the nodes in the tables, and when to renew the lease. */
  #refusal: { readonly names: string; readonly dueMs: number } | undefined;

  /** The first probe waits for `after`. */
  constructor(deps: LostMachinesDeps, after: Promise<unknown>) {
    this.#deps = deps;
    this.#queue = syncQueue(deps, { name: 'proxy-lost-machines', after, run: () => this.#run() });
    deps.defer(
      deps.client.informer('Node').subscribe(({ type, key, object }) => {
        this.#review(key.name);
        // Only at first sight: the condition keeps its time if a machine dies long after its Skein.
        const suspect = type === 'added' ? this.#suspects.get(key.name) : undefined;
        if (suspect) suspect.isLongDead = isLongDead(object, deps.clock.nowMs());
      }),
    );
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

  /** Does not wait for the probes, so that a slow suspect delays no verdict on another. */
  async #run(): Promise<ReconcileResult> {
    const { clock, background } = this.#deps;
    const probed = this.#all().filter(({ suspect }) => suspect.round !== undefined).length;
    const due = this.#waiting()
      .filter(({ suspect }) => suspect.dueMs <= clock.monotonicMs())
      .sort((a, b) => a.suspect.dueMs - b.suspect.dueMs);
    const room = Math.max(0, PROBED_MAX - probed);
    for (const { node, suspect } of due.slice(0, room)) background(this.#probe(node, suspect));
    const lost = this.#all().filter(({ suspect }) => suspect.lostMs !== undefined);
    const refused = lost.filter(({ suspect }) => !this.#isGivenUp(suspect));
    // The refusal comes first, because it answers the packets that the reset provokes.
    await (refused.length > 0 ? this.#refuse(refused.map(({ node }) => node)) : this.#endRefusal());
    const fresh = lost.filter(({ suspect }) => suspect.lostMs !== undefined && !suspect.isReset);
    if (fresh.length > 0) await this.#reset(fresh.map(({ node }) => node));
    for (const { suspect } of fresh) suspect.isReset = true;
    // If no further probe may start, the end of a round requests the next run.
    const next = due.length >= room ? [] : this.#waiting().map(({ suspect }) => suspect.dueMs);
    const nextMs = Math.min(this.#refusal?.dueMs ?? Infinity, ...next);
    if (nextMs === Infinity) return { kind: 'done' };
    return { kind: 'again', afterMs: Math.max(0, nextMs - clock.monotonicMs()) };
  }

  #all(): { node: Node; suspect: Suspect }[] {
    return [...this.#suspects].flatMap(([name, suspect]) => {
      const node = this.#deps.client.informer('Node').get({ name });
      return node ? [{ node, suspect }] : [];
    });
  }

  /** The suspects that wait for a round. One that is given up is probed only after news of it. */
  #waiting(): { node: Node; suspect: Suspect }[] {
    return this.#all().filter(
      ({ suspect }) => !suspect.round && (suspect.dueMs === 0 || !this.#isGivenUp(suspect)),
    );
  }

  #isGivenUp({ lostMs, isLongDead }: Suspect): boolean {
    if (lostMs === undefined) return false;
    return isLongDead === true || this.#deps.clock.monotonicMs() - lostMs >= REFUSAL_MS;
  }

  #isMetered(node: Node): boolean {
    const { members, nodeName } = this.#deps;
    const isHeard = [nodeName, node.metadata.name].some((name) => members.isMetered(name));
    return isHeard || volumeSpaceOf(node)?.metered === true;
  }

  /** One round of probes, and its verdict. */
  async #probe(node: Node, suspect: Suspect): Promise<void> {
    suspect.dueMs = Infinity;
    const isSilent = await this.#isSilent(node, suspect);
    suspect.round = undefined;
    const nowMs = this.#deps.clock.monotonicMs();
    if (isSilent && suspect.lostMs === undefined) {
      suspect.lostMs = nowMs;
      suspect.isReset = false;
    }
    const growingMs = Math.min(Math.max(PAUSE_MS, (nowMs - suspect.sinceMs) / 10), PAUSE_MS_MAX);
    const whileLostMs = this.#isMetered(node) ? METERED_PAUSE_MS : 0;
    suspect.dueMs = Math.min(suspect.dueMs, nowMs + (isSilent ? whileLostMs : growingMs));
    this.#queue.request();
  }

  /**
   * True if the node's kernel answers neither through the tunnel nor outside it. The probes are
   * counted instead of timed, so that a stall of this process does not pass for silence.
   */
  async #isSilent(node: Node, suspect: Suspect): Promise<boolean> {
    const { kernel, members, apiPort, clock, signal } = this.#deps;
    const port = members.get(node.metadata.name)?.apiPort ?? apiPort;
    const { tunnels, hosts } = lostAddressesOf([node], []);
    const addresses = [...tunnels.slice(0, 1), ...hosts.slice(0, 1)];
    const round = new AbortController();
    suspect.round = round;
    const ended = AbortSignal.any([round.signal, signal]);
    const ask = async (address: string): Promise<void> => {
      if (!(await kernel.answers(address, port))) return;
      if (suspect.round !== round && !round.signal.aborted) suspect.isSlow = true;
      this.#heard(suspect);
    };
    let first: Promise<unknown> | undefined;
    for (let probe = 0; probe < PROBES && !ended.aborted; probe++) {
      const asked = Promise.all(addresses.map(ask));
      first ??= asked;
      await sleep(PROBE_INTERVAL_MS, clock, ended).catch(() => {});
    }
    // On a link that may be slow, the first probe gets its whole deadline.
    if (first !== undefined && (suspect.isSlow || isUndialable(node) || this.#isMetered(node))) {
      await abortableWait(first, ended).catch(() => {});
    }
    // Without an address to probe, or after the agent's stop, there is no evidence of a loss.
    return !ended.aborted && addresses.length > 0;
  }

  /** Takes in an answer of the suspect's host, which may belong to an earlier round. */
  #heard(suspect: Suspect): void {
    suspect.round?.abort();
    suspect.isLongDead = false;
    if (suspect.lostMs === undefined) return;
    suspect.lostMs = undefined;
    this.#queue.request();
  }

  /** Writes the tables only when needed: the syncers check their tables after each transaction. */
  async #refuse(nodes: readonly Node[]): Promise<void> {
    const { kernel, podCidrs, clock, log } = this.#deps;
    const names = nodes.map(({ metadata }) => metadata.name).join();
    if (names === this.#refusal?.names && clock.monotonicMs() < this.#refusal.dueMs) return;
    const script = refusalScript(await this.#addressesOf(nodes), podCidrs());
    this.#mayHaveTables = true;
    this.#refusal = { names, dueMs: clock.monotonicMs() + RENEWAL_MS };
    // Go on after a failure: a connection through a Service is also reset by another backend.
    await kernel.nftables.run(script).catch((error: unknown) => {
      log.warn({ error: messageOf(error) }, 'connections to a lost machine are not refused');
    });
  }

  async #endRefusal(): Promise<void> {
    this.#refusal = undefined;
    if (!this.#mayHaveTables) return;
    const { kernel, podCidrs } = this.#deps;
    await kernel.nftables.run(endRefusalScript([...new Set(podCidrs().map(familyOf))]));
    this.#mayHaveTables = false;
  }

  async #reset(nodes: readonly Node[]): Promise<void> {
    const { kernel, podCidrs, log } = this.#deps;
    const lost = await this.#addressesOf(nodes);
    const isStranded = strandedAt(lost, podCidrs(), kernel.localAddresses());
    const connections = await kernel.resetConnections(isStranded);
    const names = nodes.map(({ metadata }) => metadata.name);
    log.info({ nodes: names, connections }, 'reset the connections to lost machines');
  }

  async #addressesOf(nodes: readonly Node[]): Promise<LostAddresses> {
    const { asNode, hasOwnCni, clock } = this.#deps;
    const byCidr = lostAddressesOf(
      nodes,
      nodes.flatMap(({ spec }) => spec?.podCIDRs ?? []),
    );
    if (!(await hasOwnCni())) return byCidr;
    const pods = await runYielding(collect(asNode.informer('Pod').scan(), hasOwnAddress), clock);
    const { there, elsewhere } = await runYielding(podIpsByPlace(pods, nodes), clock);
    return {
      ...lostAddressesOf(nodes, there),
      presumed: { cidrs: byCidr.pods, except: elsewhere },
    };
  }
}

/** A node that is out of reach counts even if its host answers the leader: that may be outdated. */
const isSuspect = (node: Node, outOfReach: ReadonlySet<string>): boolean =>
  outOfReach.has(node.metadata.name) || isDeadToLeader(node);

const isDeadToLeader = (node: Node): boolean =>
  findCondition(node, 'Ready')?.status === 'Unknown' && !isHostUp(node);

function isLongDead(node: Node, nowMs: number): boolean {
  const sinceMs = Date.parse(findCondition(node, 'Ready')?.lastTransitionTime ?? '');
  return isDeadToLeader(node) && nowMs - sinceMs >= LONG_DEAD_MS;
}

/** The CIDRs of the pods on `nodes`, and the IPs of all other pods. Yields for time slicing. */
function* podIpsByPlace(
  pods: readonly Pod[],
  nodes: readonly Node[],
): Generator<void, { there: string[]; elsewhere: Set<string> }> {
  const names = new Set(nodes.map(({ metadata }) => metadata.name));
  const there: string[] = [];
  const elsewhere = new Set<string>();
  for (const { spec, status } of pods) {
    for (const { ip } of status?.podIPs ?? []) {
      if (names.has(spec.nodeName ?? '')) there.push(hostCidr(ip));
      else elsewhere.add(ip);
    }
    yield;
  }
  return { there, elsewhere };
}

/** The address of a pod that has ended may belong to another pod by now. */
const hasOwnAddress = ({ spec, status }: Pod): boolean =>
  !spec.hostNetwork && status?.phase !== 'Succeeded' && status?.phase !== 'Failed';
