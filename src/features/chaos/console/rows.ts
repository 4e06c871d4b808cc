/** Experiments, and the objects that start them, as rows of the chaos page. Pure. */

import type { KindRef, KubeObject } from '../../../console/api/types.ts';
import type { Tone } from '../../../console/ui/tone.ts';
import type { GameDay } from '../kinds/game-day.ts';
import type { Schedule } from '../kinds/schedule.ts';
import type { Experiment, RunVerdict } from '../kinds/status.ts';
import type { Workflow } from '../kinds/workflow.ts';

export type Row = {
  readonly object: KubeObject;
  /**
   * The row of the object that started this one, if it is listed. Stop acts on the owner, which
   * would otherwise start the next fault.
   */
  readonly owner?: Row;
  readonly state: string;
  readonly tone: Tone;
  /** True if the object has a fault in progress, or will start one. */
  readonly isActive: boolean;
  readonly message: string | undefined;
};

const PAUSE = 'experiment.chaos-mesh.org/pause';
const ABORTS: Readonly<Record<string, string>> = {
  GameDay: 'skein.io/abort',
  Workflow: 'workflow.chaos-mesh.org/abort',
};

const ofChaosMesh = (kind: string): KindRef => ({ apiVersion: 'chaos-mesh.org/v1alpha1', kind });
const ofSkein = (kind: string): KindRef => ({ apiVersion: 'skein.io/v1', kind });

/** The kinds that start experiments. */
export const STARTER_KINDS = [...['Workflow', 'Schedule'].map(ofChaosMesh), ofSkein('GameDay')];

export const EXPERIMENT_KINDS = [
  ...['Pod', 'Network', 'Stress', 'DNS', 'HTTP', 'IO', 'Time'].map((one) =>
    ofChaosMesh(`${one}Chaos`),
  ),
  ofSkein('NodeChaos'),
];

/** The tones of the verdicts of chaos objects, and of the steps of a GameDay that have ended. */
export const VERDICT_TONES: Readonly<Record<string, Tone>> = {
  Passed: 'ok',
  Failed: 'error',
  Inconclusive: 'warning',
};

/**
 * Returns active rows first, and then sorts newest first. In `objects`, an owner must come before
 * the objects that it owns.
 */
export function rowsOf(objects: readonly KubeObject[]): Row[] {
  const byKey = new Map<string, Row>();
  for (const object of objects) {
    const { namespace = '', name } = object.metadata;
    const owner = byKey.get(ownerKeyOf(object));
    const row = { object, ...(owner && { owner }), ...stateOf(object) };
    byKey.set(`${object.kind} ${namespace}/${name}`, row);
  }
  const createdOf = ({ object }: Row) => object.metadata.creationTimestamp ?? '';
  return [...byKey.values()].sort(
    (a, b) => Number(b.isActive) - Number(a.isActive) || createdOf(b).localeCompare(createdOf(a)),
  );
}

/**
 * The row to stop so that the fault of `row` ends and no other follows. Undefined if `row` is
 * inactive or already stopping.
 */
export function stoppedThrough(row: Row): Row | undefined {
  if (!row.isActive || isStopped(row.object)) return undefined;
  return (row.owner && stoppedThrough(row.owner)) ?? row;
}

/** The annotation that stops the object and keeps its status. */
export function stopAnnotation({ kind }: KubeObject): Record<string, string> {
  return { [ABORTS[kind] ?? PAUSE]: kind === 'GameDay' ? 'stopped in the console' : 'true' };
}

/** Such as `packets dropped: 1,200`. */
export function describeCounter([name, count]: readonly [string, number]): string {
  const words = name.replace(/[A-Z]/g, (capital) => ` ${capital.toLowerCase()}`);
  return `${words}: ${count.toLocaleString('en')}`;
}

/** A NodeChaos has no namespace, so it names its GameDay in an annotation. */
function ownerKeyOf({ kind, metadata }: KubeObject): string {
  if (kind === 'NodeChaos') return `GameDay ${metadata.annotations?.['skein.io/game-day']}`;
  const owner = metadata.ownerReferences?.find(({ controller }) => controller);
  return `${owner?.kind} ${metadata.namespace}/${owner?.name}`;
}

function isStopped({ kind, metadata: { annotations } }: KubeObject): boolean {
  const value = annotations?.[ABORTS[kind] ?? PAUSE];
  return kind === 'GameDay' ? value !== undefined : value === 'true';
}

function stateOf(object: KubeObject): Omit<Row, 'object'> {
  const state = phaseOf(object);
  return state.isActive && isStopped(object)
    ? { ...state, state: 'Stopping', tone: 'progress' }
    : state;
}

function phaseOf(object: KubeObject): Omit<Row, 'object'> {
  if (object.kind === 'GameDay') return ofGameDay(object as GameDay & KubeObject);
  if (object.kind === 'Workflow') return ofWorkflow(object as Workflow & KubeObject);
  if (object.kind === 'Schedule') {
    const { spec, status } = object as Schedule & KubeObject;
    const last = status?.verdict ? `Last run: ${status.verdict.outcome}. ` : '';
    const message = last + (status?.waiting ?? `Runs a ${spec.type} at ${spec.schedule}.`);
    return isStopped(object) ? over('Paused', message) : active('Scheduled', message);
  }
  return ofExperiment(object as Experiment & KubeObject);
}

function ofExperiment({ status }: Experiment): Omit<Row, 'object'> {
  const holds = (type: string) =>
    status?.conditions?.some((one) => one.type === type && one.status === 'True');
  // The real Chaos Mesh writes no `status.phase`, so derive a phase from its conditions.
  const upstream = holds('AllInjected')
    ? 'Injected'
    : status?.experiment?.desiredPhase === 'Stop' && holds('AllRecovered')
      ? 'Finished'
      : 'Waiting';
  const { phase = upstream, message } = status ?? {};
  if (phase === 'Finished' || phase === 'Paused') return over(phase, message);
  if (holds('Blocked')) return { ...active('Blocked', message), tone: 'warning' };
  return { ...active(phase, message), ...(phase === 'Injected' && { tone: 'critical' }) };
}

function ofGameDay({ status }: GameDay): Omit<Row, 'object'> {
  const { verdict, phase = 'Waiting', steps = [] } = status ?? {};
  if (verdict) return ofVerdict(verdict);
  const at = steps.findIndex((step) => step.phase === 'Injecting' || step.phase === 'Recovering');
  const step = steps[at];
  return active(
    phase,
    step && `Fault ${at + 1} of ${steps.length}, ${step.name}: ${step.phase.toLowerCase()}.`,
  );
}

function ofWorkflow({ status }: Workflow): Omit<Row, 'object'> {
  if (status?.verdict) return ofVerdict(status.verdict);
  const holding = (type: string) =>
    status?.conditions?.find((one) => one.type === type && one.status === 'True');
  const end = holding('Aborted') ?? holding('Accomplished');
  if (end) return over(end.type, end.message);
  const running = status?.steps?.filter(({ phase }) => phase === 'Running') ?? [];
  return active('Running', running.map(({ template }) => template).join(', '));
}

function ofVerdict({ outcome, message }: RunVerdict): Omit<Row, 'object'> {
  return { ...over(outcome, message), tone: VERDICT_TONES[outcome] ?? 'neutral' };
}

function active(state: string, message: string | undefined): Omit<Row, 'object'> {
  return { state, message, tone: 'progress', isActive: true };
}

function over(state: string, message: string | undefined): Omit<Row, 'object'> {
  return { state, message, tone: 'neutral', isActive: false };
}
