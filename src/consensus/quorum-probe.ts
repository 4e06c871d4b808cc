/**
 * Checks that the remaining voters are a reachable quorum before a voter is demoted or removed. The
 * last heartbeats may be seconds old, and a group that removes a live voter while another is dead
 * cannot undo it. For example, one of three voters dies, and the leader then demotes or removes the
 * other follower. Of the two voters that are left one is dead, so no entry is ever committed again.
 *
 * The same probe tells a leader that wants to hand over how fit the voters are.
 */

import type { Fitness, NodeId, RaftStatus } from '../../raft/types.ts';
import { askPeer } from '../actors/messages/message.ts';
import type { Infer } from '../lib/schema.ts';
import type { Mesh } from '../mesh/types.ts';
import type { QuorumProbeOutcome } from './control.ts';
import { removalFault } from './membership.ts';
import { CONTROL } from './messages.ts';

export type QuorumProbeComponents = {
  readonly mesh: Pick<Mesh, 'request'>;
  readonly status: () => Pick<RaftStatus, 'id' | 'term' | 'role' | 'confState'>;
};

/** A member's own word on how well it could lead. `disk-silent`: it cannot even acknowledge. */
export type ProbeAnswer = Fitness | 'disk-silent';

/** Voters that take longer to answer count as unreachable. */
const ANSWER_MS = 1_000;

/** Probes the voters for the leader. */
export class QuorumProbe {
  readonly #components: QuorumProbeComponents;
  readonly #shutdown = new AbortController();

  constructor(components: QuorumProbeComponents) {
    this.#components = components;
  }

  /**
   * Asks every other voter whether it and its disk answer now, and whether they suffice without
   * `node`.
   */
  async canSpare(node: NodeId): Promise<QuorumProbeOutcome> {
    const before = this.#components.status();
    const { voters } = before.confState;
    const rest = voters.filter((voter) => voter !== node && voter !== before.id);
    const answering = voters.includes(node) ? await this.#answering(rest) : new Set<NodeId>();
    const { role, term, confState } = this.#components.status();
    const same = term === before.term && confState === before.confState;
    if (!same || role !== 'leader') return { kind: 'changed' };
    const why = removalFault(before, node, answering);
    return why === undefined ? { kind: 'spared' } : { kind: 'needed', why };
  }

  /** Returns the first of `nodes` that answers now and whose disk is not stalled. */
  async firstAnswering(nodes: readonly NodeId[]): Promise<NodeId | undefined> {
    const [first] = await this.#answering(nodes);
    return first;
  }

  /** Returns the answers of `nodes`, in their order, without the nodes that gave none in time. */
  async ask(nodes: readonly NodeId[]): Promise<ReadonlyMap<NodeId, ProbeAnswer>> {
    const { mesh } = this.#components;
    const options = { deadlineMs: ANSWER_MS, signal: this.#shutdown.signal };
    const answers = await Promise.all(
      nodes.map((node) =>
        askPeer(mesh, CONTROL, { ...options, peer: node, body: { order: 'ping' } }).then(
          (answer) => [[node, probeAnswerOf(answer)] as const],
          () => [],
        ),
      ),
    );
    return new Map(answers.flat());
  }

  stop(): void {
    this.#shutdown.abort();
  }

  async #answering(nodes: readonly NodeId[]): Promise<ReadonlySet<NodeId>> {
    const answers = await this.ask(nodes);
    return new Set(answers.keys().filter((node) => answers.get(node) !== 'disk-silent'));
  }
}

/** A member of release 0.5.0 or earlier names no fitness, and counts as fit. */
function probeAnswerOf(answer: Infer<typeof CONTROL.answer>): ProbeAnswer {
  if (answer.kind !== 'done') return 'disk-silent';
  const { fitness } = answer;
  return fitness === 'impaired' || fitness === 'stalled' ? fitness : 'fit';
}
