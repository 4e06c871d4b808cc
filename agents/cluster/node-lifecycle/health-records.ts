/** Gives the judge its evidence about each node, and keeps its verdicts for one term of leadership. */

import { NODE_PARTS, type Symptom } from '../../../src/contracts/node-health.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { NODE_SHUTTING_DOWN } from '../../common/host-state.ts';
import type { Node } from '../../common/kinds.ts';
import {
  CUT_OFF_REASON,
  IMPAIRED_REASONS,
  impairmentOf,
  isClosed,
  isOutOfService,
} from '../../common/node-health.ts';
import { excused, isFlapping, type Losses, observeLosses } from './flapping.ts';
import {
  HEALTHY,
  type Health,
  isAtLeast,
  isBroken,
  judge,
  type ObservedSymptom,
  resumed,
} from './judge.ts';
import type { ReportedReadiness } from './protocol.ts';
import type { HeartbeatTracker } from './tracker.ts';

/** What the leader knows of a node at one moment. */
type Sighting =
  | {
      readonly state: 'reporting';
      readonly symptoms: readonly Symptom[];
      readonly ready: ReportedReadiness | undefined;
    }
  | { readonly state: 'lost' | 'unknown'; readonly isCutOff: boolean };

const CUT_OFF: ObservedSymptom = {
  part: 'cluster-state',
  kind: 'hung',
  detail: 'other nodes reach it, but the leader does not',
};

const FLAPPING: ObservedSymptom = {
  part: 'presence',
  kind: 'failing',
  detail: 'it was lost three times within two minutes',
};

export class HealthRecords {
  readonly #tracker: HeartbeatTracker;
  #records = new Map<string, Health>();
  #losses = new Map<string, Losses | undefined>();
  #isSettled = true;

  constructor(tracker: HeartbeatTracker) {
    this.#tracker = tracker;
  }

  /** False if a verdict may change by the passing of time alone. */
  get isSettled(): boolean {
    return this.#isSettled;
  }

  /** Undefined until `update` has seen the node. */
  of(node: string): Health | undefined {
    return this.#records.get(node);
  }

  /** Judges all `nodes`, forgets all others, and returns the names of those whose verdict changed. */
  update(nodes: readonly Node[], nowMs: number): string[] {
    const seen = nodes.map((node) => {
      const { name } = node.metadata;
      const before = this.#records.get(name) ?? healthOn(node, nowMs);
      const sighting = this.#sightingOf(name, nowMs);
      const all = observeLosses(this.#losses.get(name), node, { state: sighting.state, nowMs });
      const isExplained = isAtLeast(before.step, 'closed') && before.cause?.part !== FLAPPING.part;
      const losses = isExplained ? excused(all) : all;
      const symptoms = symptomsOf(sighting, before, isFlapping(losses, nowMs));
      const parts = symptoms?.map(({ part }) => part);
      const broken = isBroken(parts ?? NODE_PARTS.filter((part) => part in before.sinceMs));
      return { name, before, losses, symptoms, broken, fit: !broken && isRunning(node, sighting) };
    });
    this.#losses = new Map(seen.map(({ name, losses }) => [name, losses]));
    const [broken, fit] = [seen.filter((one) => one.broken), seen.filter((one) => one.fit)];
    const changed: string[] = [];
    this.#records = new Map();
    this.#isSettled = true;
    for (const { name, before, symptoms, ...own } of seen) {
      const others = {
        broken: broken.length - Number(own.broken),
        fit: fit.length - Number(own.fit),
      };
      // Without a current observation the verdict stays as it is.
      const health = symptoms === undefined ? before : judge(before, symptoms, { others, nowMs });
      this.#records.set(name, health);
      this.#isSettled &&= health.isSettled && symptoms?.includes(FLAPPING) !== true;
      if (summaryOf(health) !== summaryOf(before)) changed.push(name);
    }
    return changed;
  }

  /** Asks the tracker once, since this runs for all nodes at every tick. */
  #sightingOf(name: string, nowMs: number): Sighting {
    const tracker = this.#tracker;
    if (tracker.isSpeaking(name, nowMs)) {
      return {
        state: 'reporting',
        symptoms: tracker.symptoms(name),
        ready: tracker.reported(name),
      };
    }
    if (tracker.verdict(name, nowMs) === 'silent') return { state: 'lost', isCutOff: false };
    return { state: 'unknown', isCutOff: tracker.isCutOff(name) };
  }
}

/** Returns undefined if nothing current is known of the node. */
function symptomsOf(
  sighting: Sighting,
  before: Health,
  flaps: boolean,
): ObservedSymptom[] | undefined {
  // A link that loses large packets comes and goes. The cuts and the node's reports between the
  // cuts show the same fault, so neither may restart the delays or change the Node.
  if (sighting.state !== 'reporting') {
    if (!sighting.isCutOff) return undefined;
    return before.cause?.part === 'link' ? [before.cause, CUT_OFF] : [CUT_OFF];
  }
  const symptoms: ObservedSymptom[] = sighting.symptoms.map((one) =>
    one.part === CUT_OFF.part && before.cause === CUT_OFF ? CUT_OFF : one,
  );
  if (flaps) symptoms.push(FLAPPING);
  const { status, message = '' } = sighting.ready ?? {};
  if (status !== 'False' || message === NODE_SHUTTING_DOWN) return symptoms;
  // The node declares that its runtime is down. A more serious symptom is the likely cause.
  const runtime: ObservedSymptom = { part: 'runtime', kind: 'failing', detail: message };
  const [first = runtime, ...rest] = NODE_PARTS.flatMap((part) =>
    part === 'runtime' ? [runtime] : symptoms.filter((one) => one.part === part),
  );
  return [{ ...first, isDeclared: true }, ...rest];
}

/** False for a node that is lost or shuts down, and for one that has not returned from that. */
function isRunning(node: Node, sighting: Sighting): boolean {
  if (sighting.state === 'reporting') return sighting.ready?.status !== 'False';
  return sighting.state === 'unknown' && findCondition(node, 'Ready')?.status === 'True';
}

/** The parts of a verdict that are written to the Node. */
function summaryOf({ step, cause, isCutOff, probation }: Health): string {
  return step === 'healthy' ? '' : `${step} ${cause?.detail} ${isCutOff} ${probation?.lastsMs}`;
}

/** Reads the verdict of an earlier leader. That leader's count of relapses is not stored. */
function healthOn(node: Node, nowMs: number): Health {
  const { reason, message = '' } = impairmentOf(node) ?? {};
  const part = NODE_PARTS.find((one) => IMPAIRED_REASONS[one] === reason);
  if (part === undefined) return HEALTHY;
  const isCutOff = findCondition(node, 'Ready')?.reason === CUT_OFF_REASON;
  const cause: ObservedSymptom =
    message === CUT_OFF.detail ? CUT_OFF : { part, kind: 'failing', detail: message };
  if (isOutOfService(node)) return { ...resumed('out', cause, nowMs), isCutOff };
  return resumed(isClosed(node) ? 'closed' : 'named', cause, nowMs);
}
