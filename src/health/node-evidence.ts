/** Collects the symptoms of one node, from its components' notes and from its probes. */

import { isDeepStrictEqual } from 'node:util';
import {
  type Evidence,
  NODE_PARTS,
  type NodePart,
  type Probe,
  type Symptom,
} from '../contracts/node-health.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { type Finding, ProbeLoop } from './probe-loop.ts';

/**
 * The probes of these parts also seem to hang if the process is too starved to read their answers.
 * The operator would then be told to look at a disk or a runtime that works.
 */
const SLOWED_PARTS: readonly NodePart[] = ['disk', 'runtime', 'sandbox'];

export class NodeEvidence implements Evidence {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #loops = new Map<NodePart, ProbeLoop>();
  readonly #noted = new Map<NodePart, Finding | undefined>();
  readonly #probed = new Map<NodePart, Finding | undefined>();
  readonly #listeners = new Set<() => void>();
  #symptoms: readonly Symptom[] = [];

  constructor({ clock, log }: { readonly clock: Clock; readonly log: Logger }) {
    this.#clock = clock;
    this.#log = log;
  }

  note(part: NodePart, detail: string | undefined): void {
    if (this.#noted.get(part)?.detail === detail) return;
    this.#noted.set(part, detail === undefined ? undefined : { kind: 'failing', detail });
    this.#update();
  }

  addProbe(part: NodePart, probe: Probe): () => void {
    const onFinding = (finding: Finding | undefined): void => {
      this.#probed.set(part, finding);
      this.#update();
    };
    const loop = new ProbeLoop(probe, this.#clock, onFinding);
    this.#loops.get(part)?.stop();
    this.#loops.set(part, loop);
    return () => {
      loop.stop();
      if (this.#loops.get(part) !== loop) return;
      this.#loops.delete(part);
      onFinding(undefined);
    };
  }

  doubt(part: NodePart): void {
    this.#loops.get(part)?.doubt();
  }

  watch(part: NodePart, work: Promise<unknown>): void {
    this.#loops.get(part)?.watch(work);
  }

  symptoms(): readonly Symptom[] {
    return this.#symptoms;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #probedOf(part: NodePart): Finding | undefined {
    const finding = this.#probed.get(part);
    const isStarved = this.#noted.get('processor') !== undefined;
    const isMisleading = isStarved && finding?.kind === 'hung' && SLOWED_PARTS.includes(part);
    return isMisleading ? undefined : finding;
  }

  #update(): void {
    const before = this.#symptoms;
    const symptoms = NODE_PARTS.flatMap((part) => {
      const finding = this.#probedOf(part) ?? this.#noted.get(part);
      return finding ? [{ part, ...finding }] : [];
    });
    if (isDeepStrictEqual(symptoms, before)) return;
    this.#symptoms = symptoms;
    for (const { part, detail } of symptoms) {
      if (before.some((old) => old.detail === detail)) continue;
      this.#log.warn({ part, detail }, 'a part of this node does not work');
    }
    for (const { part } of before) {
      if (symptoms.some((symptom) => symptom.part === part)) continue;
      this.#log.info({ part }, 'a part of this node works again');
    }
    for (const listener of this.#listeners) listener();
  }
}
