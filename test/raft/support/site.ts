/** A group with witnesses, whose names begin with `w`, led by `a`. */

import type { ConfChangeStep, Message, NodeId } from '../../../raft/types.ts';
import { bootstrapDisk, bytes, Cluster, type MemberOptions } from './cluster.ts';

/** The default election timeout; a heartbeat leaves at every tick. */
export const TIMEOUT = 10;
/** Heartbeats that a rest leaves out. */
export const REST = 300;

type SiteOptions = MemberOptions & { readonly seed?: number; readonly learners?: NodeId[] };

export class Site extends Cluster {
  /** Every message that was sent, also a lost one. */
  readonly sent: Message[] = [];

  constructor(voters = ['a', 'b', 'w'], { learners = [], ...options }: SiteOptions = {}) {
    super([], options);
    const ids = [...voters, ...learners];
    const witnesses = ids.filter((id) => id.startsWith('w'));
    for (const id of ids) {
      this.add(id, bootstrapDisk(voters, { learners, witnesses })).node.restLearners(REST);
    }
    this.tick(TIMEOUT - 1);
    this.elect('a');
  }

  override send(messages: readonly Message[]): void {
    this.sent.push(...messages);
    super.send(messages);
  }

  /** The leader commits `text` while the members `behind` are cut off. */
  leaveBehind(text: string, ...behind: readonly NodeId[]): void {
    this.isolate(...behind);
    this.get('a').node.propose([bytes(text)]);
    this.settle();
  }

  /** From now on `ids` are silent, and all others reach each other. */
  kill(...ids: readonly NodeId[]): void {
    this.lose = ({ from, to }) => ids.includes(from) || ids.includes(to);
  }

  change(...steps: readonly ConfChangeStep[]): void {
    const outcome = this.get('a').node.proposeConfChange({ steps, context: bytes('') });
    if (outcome.kind !== 'accepted') throw new Error(`the change is ${JSON.stringify(outcome)}`);
  }

  /** Ticks until `id` leads; returns the ticks, or Infinity after 20 election timeouts. */
  ticksUntilLeads(id: NodeId): number {
    for (let ticks = 0; ticks <= 20 * TIMEOUT; ticks++) {
      if (this.leader?.id === id) return ticks;
      this.tick();
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Returns the messages of `type` that are sent during `action`. */
  during(type: Message['type'], action: () => void): Message[] {
    const from = this.sent.length;
    action();
    return this.sent.slice(from).filter((message) => message.type === type);
  }

  /** The leaders so far, in the order of their terms. */
  get leaders(): NodeId[] {
    const appends = this.sent.filter(({ type }) => type === 'append');
    return [...new Map(appends.map(({ term, from }) => [term, from])).values()];
  }
}
