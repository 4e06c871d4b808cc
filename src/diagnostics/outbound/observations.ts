/** Asks the nodes for the state of their proxies, while a question of `skein why` is answered. */

import { isDeepStrictEqual } from 'node:util';
import { askPeer } from '../../actors/messages/message.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { Pace, TrafficNode } from '../traffic/observations.ts';
import { PROBE_PROXIES, type ProbeFailure, type ProxyAnswer } from './protocol.ts';

/** A node's probe of the proxy `proxy`, which is given as host:port. */
export type ProxyProbe = {
  readonly proxy: string;
  readonly node: string;
  /** False for an untrusted worker, whose word counts only for its own pods. */
  readonly isTrusted: boolean;
};

export type ProxyFault = ProxyProbe & ProbeFailure;

/** What one run of a question knows of the proxies. */
export type ProxyView = {
  readonly working: readonly ProxyProbe[];
  readonly faults: readonly ProxyFault[];
  /**
   * Asks for a fresh probe at `node`, or else at the replicas. If that finds anything new, the
   * question runs again.
   */
  suspect(node?: string): void;
};

type Components = {
  readonly clock: Clock;
  readonly mesh: Pick<Mesh, 'request'>;
  readonly nodes: () => Nodes;
};

type Nodes = ReadonlyMap<string, TrafficNode>;

type Round = {
  readonly pace: Pace;
  readonly probesFirst: boolean;
  /** Undefined stands for the replicas. */
  readonly suspects: ReadonlySet<string | undefined>;
};

type Known = {
  readonly answer: Promise<ProxyAnswer>;
  /** Undefined until the node has answered. */
  ended?: { readonly atMs: number; readonly hasFailed: boolean };
};

/** A survey asks all replicas and this many workers; a question as many suspects again. */
const WORKERS_MAX = 32;
const NO_PROXY: ProxyAnswer = { working: [], failures: [] };

/** Create one for each replica. It has no timer: nodes are asked only during a question. */
export class ProxyObservations {
  readonly #components: Components;
  readonly #known = new Map<string, Known>();

  constructor(components: Components) {
    this.#components = components;
  }

  /**
   * Runs a question. With `probesFirst`, the replicas and some workers probe before it starts.
   * Otherwise no node is asked unless the question has suspects.
   */
  async around<T>(
    { pace, probesFirst }: { readonly pace: Pace; readonly probesFirst: boolean },
    run: (view: ProxyView) => Promise<T>,
  ): Promise<T> {
    const none = { working: [], faults: [] };
    const suspects = new Set<string | undefined>();
    const observe = () => this.#observe({ pace, probesFirst, suspects });
    const first = probesFirst ? await observe() : none;
    const result = await run({ ...first, suspect: (node) => suspects.add(node) });
    if (suspects.size === 0) return result;
    const second = await observe();
    return isDeepStrictEqual(first, second) ? result : run({ ...second, suspect() {} });
  }

  async #observe({ pace, probesFirst, suspects }: Round): Promise<Omit<ProxyView, 'suspect'>> {
    const nodes = this.#components.nodes();
    for (const name of this.#known.keys()) if (!nodes.has(name)) this.#known.delete(name);
    const names = new Set([
      ...(probesFirst || suspects.has(undefined) ? namesOf(nodes, isReplica) : []),
      ...(probesFirst ? namesOf(nodes, isUnmeteredWorker).slice(0, WORKERS_MAX) : []),
      ...namesOf(nodes, (_, name) => suspects.has(name)).slice(0, WORKERS_MAX),
    ]);
    const ofNodes = await Promise.all(
      [...names].map(async (name) => {
        const node = nodes.get(name) as TrafficNode;
        const isSuspect = suspects.has(name) || (suspects.has(undefined) && isReplica(node));
        const { working, failures } = await this.#answerOf(name, node, { pace, isSuspect });
        const source = { node: name, isTrusted: node.role !== 'untrusted-worker' };
        return {
          working: working.map((proxy) => ({ proxy, ...source })),
          faults: failures.map((failure) => ({ ...failure, ...source })),
        };
      }),
    );
    return {
      working: ofNodes.flatMap(({ working }) => working),
      faults: ofNodes.flatMap(({ faults }) => faults),
    };
  }

  #answerOf(
    name: string,
    node: TrafficNode,
    { pace, isSuspect }: { readonly pace: Pace; readonly isSuspect: boolean },
  ): Promise<ProxyAnswer> {
    const { clock, mesh } = this.#components;
    const last = this.#known.get(name);
    // The age counts from the answer. A proxy that hangs would otherwise delay every question.
    const isDue = ({ atMs, hasFailed }: NonNullable<Known['ended']>) =>
      clock.monotonicMs() - atMs >= ageMsMax(node, pace, isSuspect || hasFailed);
    if (last !== undefined && (last.ended === undefined || !isDue(last.ended))) return last.answer;
    const known: Known = {
      answer: askPeer(mesh, PROBE_PROXIES, { peer: node.peer })
        // A silent node has a problem of its own, and one of release 0.5.0 lacks the method.
        .catch(() => NO_PROXY)
        .then((answer) => {
          known.ended = { atMs: clock.monotonicMs(), hasFailed: answer.failures.length > 0 };
          return answer;
        }),
    };
    this.#known.set(name, known);
    return known.answer;
  }
}

/** How long a node's answer is reused. Each probe is a line in the proxy's log. */
function ageMsMax(node: TrafficNode, pace: Pace, isUrgent: boolean): number {
  if (node.isMetered) return isUrgent ? pace.probeMs : pace.meteredMs;
  return isUrgent || isReplica(node) ? pace.recheckMs : pace.probeMs;
}

const isReplica = ({ role }: TrafficNode): boolean => role === 'replica';
const isUnmeteredWorker = (node: TrafficNode): boolean => !isReplica(node) && !node.isMetered;

/** Sorted, so that every replica asks the same nodes, and so finds the same problem. */
function namesOf(nodes: Nodes, isWanted: (node: TrafficNode, name: string) => boolean): string[] {
  return [...nodes]
    .flatMap(([name, node]) => (node.isConnected && isWanted(node, name) ? name : []))
    .sort();
}
