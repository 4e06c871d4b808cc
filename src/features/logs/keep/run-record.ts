/** What is kept about a run of a container besides its log, and which searches select it. Pure. */

import type { ContainerRun, LoggedRun } from '../../../../agents/node/common/container-logs.ts';
import type { LogFormatName } from '../../../../agents/node/pods/runtime/logs/log-formats.ts';
import { matchesSelector } from '../../../resources/common/labels.ts';
import type { ObjectMeta } from '../../../resources/generated/kinds.ts';
import { isPartOf, type Subject } from '../console/kinds.ts';
import type { NodeSearch } from '../protocol/node-search.ts';

/** Stored as JSON, so later releases must read it. */
export type RunRecord = Omit<LoggedRun, 'logPath' | 'metadata'> & {
  readonly podCreatedAtMs: number;
  readonly labels: Readonly<Record<string, string>>;
  /**
   * The pod's chain of owners up to the workload, as `<kind>/<name>`. Absent if the pod was
   * unknown.
   */
  readonly owners?: readonly string[];
  /** The format of its files. Absent in the records of release 0.5.0. */
  readonly format?: LogFormatName;
  /** Rotation may have deleted its oldest files. */
  readonly isRotatedOut?: boolean;
};

/** `namespaceUid` is undefined once the pod has left the API. The run's own value is used then. */
export function recordOf(
  run: ContainerRun & Partial<LoggedRun>,
  namespaceUid: string | undefined,
): RunRecord {
  const { metadata, logPath: _, ...known } = run;
  return {
    ...known,
    namespaceUid: namespaceUid ?? run.namespaceUid,
    podCreatedAtMs: Date.parse(metadata?.creationTimestamp ?? '') || run.createdAtMs,
    labels: metadata?.labels ?? {},
    ...(metadata && { owners: ownersOf(metadata) }),
  };
}

/** True if the search selects the run. The search's time bounds are not checked here. */
export function isSelected(record: RunRecord, search: NodeSearch): boolean {
  const { workload, selector = [], pods } = search;
  const fields = ['namespace', 'podUid', 'container', 'restartCount'] as const;
  return (
    fields.every((field) => search[field] === undefined || search[field] === record[field]) &&
    isOfThisNamespace(record, search) &&
    (pods === undefined || pods.includes(record.pod)) &&
    (workload === undefined || belongsTo(record, workload)) &&
    matchesSelector(selector, record.labels)
  );
}

/**
 * False for a run from a deleted namespace of the same name. Containers of release 0.4.0 have no
 * namespace uid, so for them the creation times of pod and namespace are compared.
 */
function isOfThisNamespace(record: RunRecord, { namespaceUid, namespaceAt }: NodeSearch): boolean {
  if (record.namespaceUid !== undefined) return record.namespaceUid === namespaceUid;
  return record.podCreatedAtMs >= Date.parse(namespaceAt);
}

function belongsTo({ pod, owners }: RunRecord, workload: Subject): boolean {
  if (owners === undefined || workload.kind === 'Pod') return isPartOf(workload, 'Pod', pod);
  return owners.includes(`${workload.kind}/${workload.name}`);
}

/**
 * The pod's controller, and the Deployment or CronJob above it. The latter is derived from the
 * controller's name, because a worker may not read ReplicaSets or Jobs, and they may be gone.
 */
function ownersOf({ ownerReferences = [], labels = {} }: ObjectMeta): string[] {
  const owner = ownerReferences.find(({ controller }) => controller);
  if (owner === undefined) return [];
  const { kind, name } = owner;
  const [, stem, suffix = ''] = /^(.+)-(\w+)$/.exec(name) ?? [];
  const owners = [`${kind}/${name}`];
  if (kind === 'ReplicaSet' && suffix === labels['pod-template-hash'])
    owners.push(`Deployment/${stem}`);
  // A CronJob names each Job after the minute for which it was scheduled, counted from 1970.
  if (kind === 'Job' && /^\d{8,}$/.test(suffix)) owners.push(`CronJob/${stem}`);
  return owners;
}
