/** Explains the kinds whose status Skein writes for people: upgrades, backups, charts and others. */

import type { Remedy } from '../../contracts/diagnostics.ts';
import { isConditionTrue } from '../../resources/common/conditions.ts';
import { REMOVAL_HELD } from '../../resources/common/removal.ts';
import type { Manifest } from '../../resources/manifest.ts';
import type { KubeObject } from '../../resources/types.ts';
import { kubectl } from './common/commands.ts';
import {
  type Condition,
  conditionEvidence,
  diagnose,
  type Finding,
  fine,
  reasonOf,
  unknown,
} from './common/diagnosis.ts';
import type { Explainer, World } from './common/explainer.ts';
import { eventEvidence, eventsOf, lookUp, warningsOf } from './common/lookups.ts';
import { countOf, refOf, titleOf } from './common/refs.ts';
import { conditionsOf, genericExplainer } from './generic.ts';

const EVENTS_MAX = 5;
/** No controller writes conditions on objects of these kinds. */
const WITHOUT_CONDITIONS = [
  'AddressPool',
  'BundleRevision',
  'ExperimentRecord',
  'HelmChartConfig',
  'Injection',
  'PodRange',
  'UpgradeKey',
];

/** For a kind with the condition Healthy, whose message is `what is wrong; what to do`. */
export const healthExplainer: Explainer<KubeObject> = {
  mayHaveProblem: genericExplainer.mayHaveProblem,
  *explain(object, world) {
    const conditions = conditionsOf(object);
    const hasVerdict = conditions.some(({ type }) => type === 'Healthy');
    if (conditions.length === 0 && !WITHOUT_CONDITIONS.includes(object.kind ?? '')) {
      const finding = unknown(
        'NotObserved',
        `No controller has reported on ${titleOf(object)} yet`,
      );
      return diagnose(object, { ...finding, evidence: warningsOf(world, object) });
    }
    if (conditions.length === 0 || (!hasVerdict && genericExplainer.mayHaveProblem(object, world)))
      return yield* genericExplainer.explain(object, world);
    const events = eventsOf(world, object).slice(0, EVENTS_MAX);
    const evidence = [...conditions.map(conditionEvidence), ...events.map(eventEvidence)];
    const fault = conditions.find(hasVerdict ? isUnhealthy : isFailedRun);
    const finding = fault ? failure(object, fault) : progress(object, conditions);
    return diagnose(object, { ...withHold(finding, conditions), evidence });
  },
};

export const manifestExplainer: Explainer<KubeObject & Partial<Manifest>> = {
  mayHaveProblem: ({ status }) => status?.state === 'Failed',
  *explain(manifest, world) {
    yield;
    const { file, state, message, node, objects, copies } = (manifest as Manifest).status;
    const evidence = copies.map((copy) => ({
      text: `the copy on ${copy.node} was modified`,
      time: copy.modified,
    }));
    if (state !== 'Failed') {
      const cause = `The manifest ${file} with ${countOf(objects.length, 'object')} is ${state.toLowerCase()}`;
      const verdict = state === 'Pending' ? unknown : fine;
      const finding = verdict(state, message ? `${cause}: ${message}` : cause);
      return diagnose(manifest, { ...finding, evidence });
    }
    if (message.startsWith(`${REMOVAL_HELD}: `)) {
      const held = { reason: REMOVAL_HELD, message: message.slice(REMOVAL_HELD.length + 2) };
      return diagnose(manifest, {
        ...failure(manifest, { type: 'Healthy', status: 'False', ...held }),
        evidence,
      });
    }
    const text = `Correct the file in the manifests folder of ${node}, and then check its state`;
    return diagnose(manifest, {
      severity: 'error',
      reason: 'ManifestFailed',
      cause: `The manifest ${file} cannot be applied: ${message}`,
      evidence,
      remedies: [...readFailedJob(objects, message, world), { text, command: 'skein manifests' }],
    });
  },
};

/** The remedy for a Manifest whose message blames one of its Jobs, if that Job has failed. */
function readFailedJob(keys: readonly string[], message: string, world: World): Remedy[] {
  for (const key of keys) {
    if (!key.startsWith('/batch/jobs/')) continue;
    const [, , , namespace, name = ''] = key.split('/');
    if (!message.includes(`Job ${name}: `)) continue;
    const job = lookUp(world, 'Job', { namespace, name });
    if (typeof job === 'string' || !isConditionTrue(job, 'Failed')) continue;
    const text = `Read the log of Job ${name} to see why it has failed`;
    return [{ text, command: kubectl('logs', refOf(job)) }];
  }
  return [];
}

const isUnhealthy = ({ type, status }: Condition): boolean =>
  type === 'Healthy' && status === 'False';

/**
 * True for the condition of a failed run. The overview does not list such runs, since a past run
 * would stay a problem for as long as its record is kept.
 */
const isFailedRun = ({ type, reason = '' }: Condition): boolean =>
  type === 'Complete' && reason.endsWith('Failed');

function failure(object: KubeObject, condition: Condition): Finding {
  const parts = (condition.message || reasonOf(condition)).split('; ');
  const remedy = parts.length > 1 && parts.pop();
  return {
    severity: 'error',
    reason: reasonOf(condition),
    cause: `${titleOf(object)}: ${parts.join('; ')}`,
    remedies: [
      ...(remedy ? [{ text: remedy.charAt(0).toUpperCase() + remedy.slice(1) }] : []),
      { text: 'Read its status and events', command: kubectl('describe', refOf(object)) },
    ],
  };
}

/**
 * Adds a held removal to the first remedy. Another fault must not hide it, and the overview prints
 * only the first remedy.
 */
function withHold(finding: Finding, conditions: readonly Condition[]): Finding {
  const hold = conditions.find(({ type }) => type === REMOVAL_HELD);
  const [first, ...rest] = finding.remedies ?? [];
  if (hold === undefined || first === undefined) return finding;
  const text = `${first.text}. Apart from that: ${hold.message}`;
  return { ...finding, remedies: [{ ...first, text }, ...rest] };
}

function progress(object: KubeObject, conditions: readonly Condition[]): Finding {
  const worded = conditions.filter(({ message }) => message);
  const telling =
    worded.find(({ type, status }) => type === 'Progressing' && status === 'True') ??
    worded.find(({ type }) => type === 'Healthy') ??
    worded[0];
  const isOpen = conditions.some(({ type, status }) => type === 'Healthy' && status === 'Unknown');
  const verdict = isOpen ? unknown : fine;
  if (telling) return verdict(reasonOf(telling), `${titleOf(object)}: ${telling.message}`);
  return verdict('NoProblemReported', `${titleOf(object)} reports no failure`);
}
