/**
 * Adds the cluster's feature level to the state machine: handles GroupCommands, and refuses a level
 * that this member does not support, in the log and in snapshots.
 */

import type { LogIndex } from '../../raft/types.ts';
import type { SkeinError } from '../lib/errors.ts';
import { decodeGroupCommand, isGroupCommand } from './group-command.ts';
import type { CommittedEntry, OnLean, SnapshotSource, StateMachine } from './types.ts';
import { FIRST_LEVELS, type LevelRange, levelFault } from './versions.ts';

export type VersionedMachineOptions = {
  readonly levels: LevelRange;
  /** This version's name, for messages. */
  readonly product: string;
  readonly onLevel?: (level: number) => void;
};

export class VersionedMachine implements StateMachine {
  readonly #inner: StateMachine;
  readonly #options: VersionedMachineOptions;
  #level: number = FIRST_LEVELS.min;

  constructor(inner: StateMachine, options: VersionedMachineOptions) {
    this.#inner = inner;
    this.#options = options;
  }

  /** The cluster's level at the last applied entry. */
  get level(): number {
    return this.#level;
  }

  apply(
    entries: readonly CommittedEntry[],
    onLean?: OnLean,
  ): readonly unknown[] | Promise<readonly unknown[]> {
    const at = entries.findIndex(({ data }) => isGroupCommand(data));
    if (at < 0) return this.#inner.apply(entries, onLean);
    if (at === 0) return this.#applyGroupCommand(entries, onLean);
    const before = this.#inner.apply(entries.slice(0, at), onLean);
    const rest = () => this.#applyGroupCommand(entries.slice(at), onLean);
    return before instanceof Promise
      ? before.then(async (results) => [...results, ...(await rest())])
      : joined(before, rest());
  }

  /** Applies the first entry, a GroupCommand. */
  #applyGroupCommand(
    [first, ...others]: readonly CommittedEntry[],
    onLean?: OnLean,
  ): readonly unknown[] | Promise<readonly unknown[]> {
    if (first === undefined) return [];
    // Never lower the level: an entry with a lower level may follow one with a higher level when
    // the leader has changed.
    this.#setLevel(Math.max(this.#level, decodeGroupCommand(first.data).level));
    return joined([null], others.length === 0 ? [] : this.apply(others, onLean));
  }

  snapshot(): SnapshotSource {
    return this.#inner.snapshot(this.#level);
  }

  /** @param level the level in the snapshot's metadata; absent in those of the first release. */
  async restore(
    chunks: AsyncIterable<Uint8Array>,
    level: number = FIRST_LEVELS.min,
  ): Promise<void> {
    this.#check(level);
    await this.#inner.restore(chunks, level);
    this.#setLevel(level);
  }

  async resultAt(index: LogIndex): Promise<unknown> {
    return this.#inner.resultAt?.(index);
  }

  silentMs(): number {
    return this.#inner.silentMs?.() ?? 0;
  }

  /** Returns why this member must not continue in a cluster at `level`, or undefined. */
  fault(level: number): SkeinError | undefined {
    const { levels, product } = this.#options;
    return levelFault(level, levels, product);
  }

  #check(level: number): void {
    const fault = this.fault(level);
    if (fault !== undefined) throw fault;
  }

  #setLevel(level: number): void {
    this.#check(level);
    if (level === this.#level) return;
    this.#level = level;
    this.#options.onLevel?.(level);
  }
}

function joined(
  results: readonly unknown[],
  more: readonly unknown[] | Promise<readonly unknown[]>,
): readonly unknown[] | Promise<readonly unknown[]> {
  if (more instanceof Promise) return more.then((arrived) => [...results, ...arrived]);
  return [...results, ...more];
}
