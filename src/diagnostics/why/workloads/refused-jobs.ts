/**
 * Finds the cause when a chart, a Bundle, a GitRepository or a file waits for a Job whose pod the
 * API refuses. Such a Job neither fails nor has a pod, so its source can only report a timeout.
 */

import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { isConditionTrue } from '../../../resources/common/conditions.ts';
import type { Job } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { Finding } from '../common/diagnosis.ts';
import type { Diagnosis, World } from '../common/explainer.ts';
import { eventsOf } from '../common/lookups.ts';
import { refOf, refTo, titleOf } from '../common/refs.ts';
import { editCommand } from '../pods/remedies.ts';
import { explainRefusal } from './creation.ts';

/** `hooks` are the keys of the hooks that helm runs in a HelmChart's current attempt. */
type Source = KubeObject & {
  readonly status?: { readonly objects?: readonly string[]; readonly hooks?: readonly string[] };
};

/** Returns `own`, the diagnosis of the source, with the refusal of one of its Jobs as the cause. */
export function* withRefusedJob(source: Source, own: Diagnosis, world: World): Steps<Diagnosis> {
  if (own.severity === 'ok') return own;
  const { hooks = [], objects = [] } = source.status ?? {};
  for (const key of [...hooks, ...objects]) {
    if (!key.startsWith('/batch/jobs/')) continue;
    yield;
    const [, , , namespace, name = ''] = key.split('/');
    const ref = refTo('Job', namespace, name);
    if (!world.mayRead(ref)) continue;
    const job = world.client.informer('Job').get(ref);
    // Helm may have deleted a failed hook, whose events then tell the cause.
    if (job === undefined && (own.severity !== 'error' || !hooks.includes(key))) continue;
    const refusal = yield* refusalOf(job ?? ref, refOf(source), world);
    if (refusal === undefined) continue;
    // The Job is written in a chart or a manifest, which `kubectl edit` does not reach.
    const remedies = (refusal.remedies ?? []).map((one) =>
      one.command === editCommand(refOf(source))
        ? { text: `${one.text}, in the chart or manifest that defines the Job` }
        : one,
    );
    const before = own.severity === 'error' ? own.cause : `${titleOf(source)} waits for a Job`;
    return {
      ...own,
      severity: 'error',
      reason: own.severity === 'error' ? own.reason : refusal.reason,
      cause: `${refusal.cause}. ${before}`,
      evidence: [...(refusal.evidence ?? []), ...own.evidence],
      remedies: [...remedies, ...own.remedies],
    };
  }
  return own;
}

/**
 * Returns why the API has refused the Job's pods, if the Job never had one. `source` is the object
 * in which the user has to correct the Job.
 */
export function* refusalOf(
  jobOrRef: Job | ObjectRef,
  source: ObjectRef,
  world: World,
): Steps<Finding | undefined> {
  const job = 'metadata' in jobOrRef ? jobOrRef : undefined;
  const { active = 0, failed = 0, succeeded = 0 } = job?.status ?? {};
  if (active + failed + succeeded > 0 || job?.spec.suspend) return undefined;
  if (job && isConditionTrue(job, 'Complete')) return undefined;
  const workload = job ? refOf(job) : (jobOrRef as ObjectRef);
  const last = eventsOf(world, job ?? { kind: 'Job', metadata: workload }).find(({ reason }) =>
    /^(Failed|Successful)Create$/.test(reason ?? ''),
  );
  if (last?.reason !== 'FailedCreate' || last.message === undefined) return undefined;
  const refused = { workload, source, spec: job?.spec.template.spec, missing: 1 };
  return yield* explainRefusal(last.message, refused, world);
}
