/** NodeChaos: faults of whole nodes, and of Skein and the container runtime on them. */

import { isRecord } from '../../../lib/is-record.ts';
import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';
import { forbidden, invalid, required } from '../../../resources/common/field-errors.ts';
import { validateLabelSelector } from '../../../resources/common/selectors-validation.ts';
import type { FieldError, KubeObject } from '../../../resources/types.ts';
import { chaosDurationMs, validateDuration } from './duration.ts';
import { DRAIN_ANNOTATION, IGNORE_BUDGETS_ANNOTATION } from './kinds.ts';
import type { SpecRules } from './rules.ts';
import type { NodeAction, NodeChaosSpec } from './schemas/node-chaos.ts';
import { validateMode } from './selector.ts';
import type { Experiment } from './status.ts';

/** The value of a Node's DRAIN_ANNOTATION, as JSON. */
export type DrainNote = {
  /** The uid of the NodeChaos that drains the node. */
  readonly experiment: string;
  readonly wasCordoned: boolean;
  readonly podsEvicted: number;
};

const ONE_SHOT_ACTIONS: readonly NodeAction[] = ['restart', 'reboot', 'power-cut'];

/** The fields that only some actions have, with those actions. */
const ACTIONS_OF_FIELD: readonly (readonly [keyof NodeChaosSpec, readonly NodeAction[]])[] = [
  ['process', ['kill', 'pause', 'restart']],
  ['direction', ['partition']],
  ['iops', ['slow-disk']],
  ['percent', ['fill-disk']],
  ['timeOffset', ['clock-shift']],
];

const DAY_MS = 86_400_000;

export const nodeChaosRules: SpecRules<NodeChaosSpec> = {
  validate: (spec, field) => [
    ...validateTarget(spec.target, `${field}.target`),
    ...validateMode({ mode: 'all', ...spec }, field),
    ...validateLength(spec, `${field}.duration`),
    ...validateParameters(spec, field),
  ],
};

/** Undefined for an action that happens once. */
export function durationMsOf({ duration }: NodeChaosSpec): number | undefined {
  return duration === undefined ? undefined : chaosDurationMs(duration);
}

/**
 * True if the fault stops the node's pods from serving. Killing or restarting the runtime always
 * counts, because the leader cannot tell whether a Docker has `live-restore` enabled.
 */
export function takesPods({ action, process }: NodeChaosSpec): boolean {
  if (process === 'docker') return action !== 'pause';
  return action === 'partition' || action === 'reboot' || action === 'power-cut';
}

/** True if `spec.ignoreDisruptionBudgets` or the equivalent annotation is set. */
export function ignoresBudgets({ metadata, spec }: Experiment<NodeChaosSpec>): boolean {
  const isAnnotated = metadata.annotations?.[IGNORE_BUDGETS_ANNOTATION] === 'true';
  return spec.ignoreDisruptionBudgets === true || isAnnotated;
}

/** Returns undefined if the Node lacks the annotation, or if its value is not a JSON object. */
export function drainNoteOf({ metadata }: Pick<KubeObject, 'metadata'>): DrainNote | undefined {
  const note = jsonOrUndefined(metadata.annotations?.[DRAIN_ANNOTATION]);
  return isRecord(note) ? (note as DrainNote) : undefined;
}

function validateTarget(target: NodeChaosSpec['target'], field: string): FieldError[] {
  const detail = 'must have exactly one of role, zone, nodes and selector';
  const given = Object.keys(target).length;
  if (given !== 1) return [given === 0 ? required(field, detail) : forbidden(field, detail)];
  if (target.zone === '') return [required(`${field}.zone`, 'must name a zone')];
  if (target.nodes?.length === 0) return [required(`${field}.nodes`, 'must name a node')];
  return validateLabelSelector(target.selector, `${field}.selector`);
}

function validateLength({ action, duration }: NodeChaosSpec, field: string): FieldError[] {
  if (duration === undefined) {
    if (action === 'kill' || ONE_SHOT_ACTIONS.includes(action)) return [];
    return [required(field, `action ${action} needs a duration, such as 30s`)];
  }
  if (ONE_SHOT_ACTIONS.includes(action)) {
    return [forbidden(field, `action ${action} happens once, and is over when the node is back`)];
  }
  if ((chaosDurationMs(duration) ?? 0) <= DAY_MS) return validateDuration(duration, field);
  return [invalid(field, duration, 'must be at most 24h')];
}

function validateParameters(spec: NodeChaosSpec, field: string): FieldError[] {
  const errors = ACTIONS_OF_FIELD.filter(
    ([name, actions]) => spec[name] !== undefined && !actions.includes(spec.action),
  ).map(([name, actions]) => forbidden(`${field}.${name}`, `is only for ${actions.join(', ')}`));
  if (spec.ignoreDisruptionBudgets !== undefined && spec.action !== 'drain' && !takesPods(spec)) {
    const detail = 'is only for drain, partition, reboot, power-cut, and kill or restart of docker';
    errors.push(forbidden(`${field}.ignoreDisruptionBudgets`, detail));
  }
  if (spec.value !== undefined && ['one', 'all'].includes(spec.mode ?? 'all')) {
    const detail = 'is only for the modes fixed, fixed-percent and random-max-percent';
    errors.push(forbidden(`${field}.value`, detail));
  }
  if (spec.action === 'slow-disk' && spec.iops === undefined) {
    errors.push(required(`${field}.iops`, 'slow-disk needs the writes per second, such as 5'));
  }
  const offsetMs = Math.abs(chaosDurationMs(spec.timeOffset ?? '') ?? 0);
  if (spec.action === 'clock-shift' && (offsetMs < 1000 || offsetMs > DAY_MS)) {
    const [at, detail] = [`${field}.timeOffset`, 'must be 1s to 24h either way, such as -10m'];
    errors.push(spec.timeOffset ? invalid(at, spec.timeOffset, detail) : required(at, detail));
  }
  return errors;
}
