/**
 * A pod's fencing lease in the API: the annotation that requests it, and the condition that holds
 * its state. agents/node/pods/fencing/README.md has the protocol. Pure.
 */

import { isoSeconds } from '../../../lib/iso-seconds.ts';
import { findCondition } from '../../common/conditions.ts';
import { forbidden, invalid } from '../../common/field-errors.ts';
import type { Node, Pod, PodTemplateSpec } from '../../generated/kinds.ts';
import type { FieldError } from '../../types.ts';

export type FencingLease = {
  readonly state: 'Armed' | 'Revoked';
  readonly seconds: number;
  /** `nodeInstance` when the lease was armed. */
  readonly instance: string;
  /** The pod's resourceVersion before this state was written: distinguishes two revocations. */
  readonly revision: string;
};

type Annotated = Pick<PodTemplateSpec, 'metadata'>;

/** Requests a lease of this many seconds. It is set on a pod or on the pod's PriorityClass. */
export const LEASE_ANNOTATION = 'skein.io/fencing-lease-seconds';
export const LEASE_CONDITION = 'skein.io/FencingLease';
export const LEASE_SECONDS_MAX = 3600;
/**
 * The shortest lease. A lease has to last longer than a renewal interval plus a leader election.
 */
const LEASE_SECONDS_MIN = 5;
/**
 * The lease's data is encoded in the condition's message, since a PodCondition has no other field
 * for it.
 */
const MESSAGE_FORMAT = /^seconds=(\d+) instance=(\S*) revision=(\d+)$/;

/** The duration that the pod requests; undefined without a valid request. */
export function requestedLeaseSeconds(pod: Pod): number | undefined {
  return whyNotFenceable(pod) === undefined ? parseSeconds(annotationOf(pod) ?? '') : undefined;
}

/** The lease in the pod's condition; undefined if its node has never armed one. */
export function leaseOf(pod: Pod): FencingLease | undefined {
  const condition = findCondition(pod, LEASE_CONDITION);
  const fields = condition && MESSAGE_FORMAT.exec(condition.message ?? '');
  if (!fields) return undefined;
  const [, seconds, instance = '', revision = ''] = fields;
  const state = condition.status === 'True' ? 'Armed' : 'Revoked';
  return { state, seconds: Number(seconds), instance, revision };
}

/** The patch for pods/status that writes the lease; it conflicts if `pod` is outdated. */
export function leasePatch(pod: Pod, lease: Omit<FencingLease, 'revision'>, nowMs: number) {
  const { uid, resourceVersion } = pod.metadata;
  const condition = {
    type: LEASE_CONDITION,
    status: lease.state === 'Armed' ? 'True' : 'False',
    reason: lease.state,
    message: `seconds=${lease.seconds} instance=${lease.instance} revision=${resourceVersion}`,
    lastTransitionTime: isoSeconds(nowMs),
  };
  const body = { metadata: { uid, resourceVersion }, status: { conditions: [condition] } };
  return { type: 'strategic', body } as const;
}

/**
 * Identifies a node's release and boot. If this value has changed since a lease was armed, the node
 * may now be running a release that does not implement fencing.
 */
export function nodeInstance(node: Node | undefined): string {
  const { kubeletVersion = '', bootID = '' } = node?.status?.nodeInfo ?? {};
  return encodeURI(`${kubeletVersion}/${bootID}`);
}

/**
 * Copies the lease annotation from a PriorityClass to a new pod, unless the pod has its own or
 * cannot be fenced. Mutates `pod`.
 */
export function inheritLease(pod: Pod, priorityClass: Annotated): void {
  const value = annotationOf(priorityClass);
  if (value === undefined || whyNotFenceable(pod) !== undefined) return;
  pod.metadata.annotations = { [LEASE_ANNOTATION]: value, ...pod.metadata.annotations };
}

/** Validates the annotation's value. `field` is the path of the annotations. */
export function validateLeaseSeconds(object: Annotated, field: string): FieldError[] {
  const value = annotationOf(object);
  if (value === undefined || parseSeconds(value) !== undefined) return [];
  const why = `must be a whole number of seconds from ${LEASE_SECONDS_MIN} to ${LEASE_SECONDS_MAX}, such as "30"`;
  return [invalid(`${field}[${LEASE_ANNOTATION}]`, value, why)];
}

/** Validates the annotation of a new pod or a pod template. */
export function validatePodLease(pod: PodTemplateSpec, field: string): FieldError[] {
  if (annotationOf(pod) === undefined) return [];
  const why = whyNotFenceable(pod);
  if (why !== undefined) return [forbidden(`${field}[${LEASE_ANNOTATION}]`, why)];
  return validateLeaseSeconds(pod, field);
}

/**
 * Refuses any change of a pod's lease annotation, because a node that is cut off from the cluster
 * would not learn of the change.
 */
export function validatePodLeaseUpdate(pod: Pod, old: Pod): FieldError[] {
  if (annotationOf(pod) === annotationOf(old)) return [];
  const why =
    'may not be added, changed or removed; set it in the pod template, or recreate the pod';
  return [forbidden(`metadata.annotations[${LEASE_ANNOTATION}]`, why)];
}

function whyNotFenceable({ metadata, spec }: PodTemplateSpec): string | undefined {
  if (metadata?.annotations?.['kubernetes.io/config.source'] === 'file') {
    return 'may not be set on a static pod, which is never replaced on another node';
  }
  if (spec.hostNetwork && spec.hostIPC) {
    return 'may not be set when both hostNetwork and hostIPC are true; turn one of them off';
  }
  return undefined;
}

function annotationOf({ metadata }: Annotated): string | undefined {
  return metadata?.annotations?.[LEASE_ANNOTATION];
}

function parseSeconds(text: string): number | undefined {
  const seconds = /^[1-9]\d*$/.test(text) ? Number(text) : 0;
  return seconds >= LEASE_SECONDS_MIN && seconds <= LEASE_SECONDS_MAX ? seconds : undefined;
}
