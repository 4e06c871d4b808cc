/**
 * Laws of `skein rotate`, after src/rotation/README.md: each generation of keys reaches exactly the
 * members, no node goes back to older keys, and the record tells the truth about the nodes.
 */

import type { Envelope } from '../../../src/encryption/envelope.ts';
import { isBefore, type Stage } from '../../../src/encryption/key-set.ts';
import { MEMBERS_PREFIX } from '../../../src/membership/members.ts';
import { ROTATION_KEY, type RotationRecord } from '../../../src/rotation/record.ts';
import { ENCRYPTION_RECORD_KEY } from './encryption-model.ts';
import type { Fail } from './failing.ts';
import type { ModelEvent, Outcome } from './store-model.ts';

const describe = ({ generation, phase }: Stage): string => `${generation} ${phase}`;

export class RotationCheckers {
  /** The machines that have a member record. In a simulation a peer id is the node's name. */
  readonly members = new Set<string>();
  readonly #fail: Fail;
  /** The generations that were current while a machine was a member. */
  readonly #entitled = new Map<string, Set<number>>();
  /** The latest stage that any process of a machine has had. */
  readonly #reached = new Map<string, Stage>();
  #generation = 0;
  #record: RotationRecord | undefined;

  constructor(fail: Fail) {
    this.#fail = fail;
  }

  /** A command is committed at `index`. */
  committed(index: number, { events }: Outcome): void {
    for (const event of events) {
      if (event.key.startsWith(MEMBERS_PREFIX)) this.#memberChanged(event);
      if (event.key === ENCRYPTION_RECORD_KEY) this.#checkEnvelope(index, JSON.parse(event.text));
      if (event.key === ROTATION_KEY) this.#checkRecord(index, JSON.parse(event.text));
    }
  }

  /** The keys of a process have changed from the stage `before` to `stage`. */
  holds(member: string, stage: Stage, before: Stage): void {
    if (isBefore(stage, before)) {
      const facts = { member, before: describe(before), after: describe(stage) };
      this.#fail('rotation', 'a node never goes back to earlier keys', facts);
    }
    if (!isBefore(stage, this.#reached.get(member) ?? stage)) this.#reached.set(member, stage);
  }

  /** A joining machine was given the keys of `generation`. */
  granted(peer: string, generation: number): void {
    if (this.#entitled.get(peer)?.has(generation)) return;
    const facts = { peer, generation, entitled: [...(this.#entitled.get(peer) ?? [])].join() };
    this.#fail('rotation', 'a grant has keys of the time in which its node is a member', facts);
  }

  /** Returns why the newest rotation is not over for nodes with these stages; undefined if it is. */
  unfinished(stages: ReadonlyMap<string, Stage>): string | undefined {
    const record = this.#record;
    if (record === undefined) return undefined;
    if (record.phase !== 'drop') return `it is at ${describe(record)}`;
    for (const [member, stage] of stages) {
      if (isBefore(stage, record)) return `${member} is at ${describe(stage)}`;
      if (record.pending.includes(member)) return `${member} has not confirmed it`;
    }
    return undefined;
  }

  #memberChanged({ type, text }: ModelEvent): void {
    const { peer } = JSON.parse(text) as { readonly peer: string };
    if (type === 'delete') this.members.delete(peer);
    else if (!this.members.has(peer)) {
      this.members.add(peer);
      this.#entitled.set(peer, new Set([this.#generation]));
    }
  }

  #checkEnvelope(index: number, { envelope }: { readonly envelope?: Envelope }): void {
    const { generation = 0, recipients = {} } = envelope ?? {};
    if (generation === this.#generation) return;
    if (generation !== this.#generation + 1) {
      const facts = { index, before: this.#generation, generation };
      this.#fail('rotation', 'a record has the newest envelope, or the next one', facts);
    }
    this.#generation = generation;
    for (const member of this.members) this.#entitled.get(member)?.add(generation);
    const [to, members] = [Object.keys(recipients).sort().join(), [...this.members].sort().join()];
    if (to === members) return;
    this.#fail('rotation', 'new keys go to exactly the members', { index, to, members });
  }

  #checkRecord(index: number, record: RotationRecord): void {
    const before = this.#record ?? record;
    this.#record = record;
    const facts = { index, before: describe(before), after: describe(record) };
    if (record.generation !== this.#generation || isBefore(record, before)) {
      this.#fail('rotation', 'phases only move forward, in the newest generation', facts);
    }
    if (isBefore(before, record)) return;
    for (const member of before.pending) {
      if (record.pending.includes(member) || !this.members.has(member)) continue;
      const reached = this.#reached.get(member);
      if (reached !== undefined && !isBefore(reached, record)) continue;
      this.#fail('rotation', 'a node is confirmed only if it has the keys', { ...facts, member });
    }
  }
}
