/** Remedies that change a pod's spec where the user has written it. */

import type { ObjectRef, Remedy } from '../../../contracts/diagnostics.ts';
import { kubectl, kubectlPatch, patching } from '../common/commands.ts';
import { refOf, titleOf } from '../common/refs.ts';
import type { ContainerCase, PodCase } from './pod-case.ts';

const MIRROR = 'kubernetes.io/config.mirror';
/** A patch with a value for the user to fill in cannot be applied as it is. */
const PLACEHOLDER = /"(AMOUNT|IMAGE|PROGRAM)"/;
const JOB_LABELS = { 'controller-uid': null, 'batch.kubernetes.io/controller-uid': null };

/**
 * Applies a strategic merge patch to the pod spec in `source`. Pods and Jobs are immutable, so they
 * are replaced. Of other controllers' templates nothing is known: the remedy then has no command.
 */
export function changeTemplate(source: ObjectRef, text: string, spec: object): Remedy {
  const patch = (body: object) => {
    const change = patching(source, body, 'strategic');
    return PLACEHOLDER.test(change.command) ? { command: change.command } : change;
  };
  switch (`${source.apiVersion} ${source.kind}`) {
    case 'v1 Pod':
      return { text: `${text} (replaces the pod)`, command: replace(source, { spec }) };
    case 'batch/v1 Job':
      return { text: `${text} (replaces the Job)`, command: replaceJob(source, {}, spec) };
    case 'batch/v1 CronJob':
      return { text, ...patch({ spec: { jobTemplate: { spec: { template: { spec } } } } }) };
    case 'v1 ReplicationController':
    case 'apps/v1 ReplicaSet':
    case 'apps/v1 Deployment':
    case 'apps/v1 StatefulSet':
    case 'apps/v1 DaemonSet':
      return { text, ...patch({ spec: { template: { spec } } }) };
    default:
      return { text: `${text}, in ${titleOf(source)}` };
  }
}

/** As `changeTemplate`, and deletes the pod if its controller would leave it as it is. */
export function changeSpec({ pod, source }: PodCase, text: string, spec: object): Remedy {
  if (pod.metadata.annotations?.[MIRROR] !== undefined) {
    return { text: `${text}, in the pod's manifest on node ${pod.spec.nodeName}` };
  }
  const remedy = changeTemplate(source, text, spec);
  const keepsPod = ['ReplicaSet', 'ReplicationController', 'StatefulSet'].includes(source.kind);
  if (!keepsPod || remedy.command === undefined) return remedy;
  return { text, command: `${remedy.command} && ${kubectl('delete', refOf(pod))}` };
}

/** As `changeSpec`, for fields of one container. */
export function changeContainer(of: ContainerCase, text: string, fields: object): Remedy {
  return changeSpec(of, text, { [of.list]: [{ name: of.spec.name, ...fields }] });
}

/** Runs a Job anew, with changes to its spec and its pods' spec. */
export function replaceJob(job: ObjectRef, jobSpec: object, podSpec: object = {}): string {
  return replace(job, jobPatch(jobSpec, podSpec));
}

/** `kubectl edit`; for the immutable Pod and Job, an editor on a copy that then replaces it. */
export function editCommand(source: ObjectRef): string {
  if (source.kind !== 'Pod' && source.kind !== 'Job') return kubectl('edit', source);
  const copy =
    source.kind === 'Job'
      ? printPatched(source, jobPatch({}, {}))
      : kubectl('get', source, '-o', 'yaml');
  return `f=$(mktemp) && ${copy} > "$f" && \${EDITOR:-vi} "$f" && kubectl replace --force -f "$f"`;
}

/** Shows the output of the container's run that has failed. */
export function readLogs({ pod, spec, status }: ContainerCase): Remedy {
  const previous = status.state?.terminated || !status.lastState?.terminated ? [] : ['--previous'];
  const command = kubectl('logs', refOf(pod), '-c', spec.name, ...previous);
  return { text: 'Read its output', command };
}

function replace(object: ObjectRef, patch: object): string {
  return `${printPatched(object, patch)} | kubectl replace --force -f -`;
}

function printPatched(object: ObjectRef, patch: object): string {
  return `${kubectlPatch(object, patch, 'strategic')} --dry-run=client -o yaml`;
}

/** Also removes the selector and labels that name the old Job's uid. */
function jobPatch(jobSpec: object, podSpec: object): object {
  const template = { metadata: { labels: JOB_LABELS }, spec: podSpec };
  const spec = { ...jobSpec, selector: null, manualSelector: false, template };
  return { metadata: { labels: JOB_LABELS }, spec };
}
