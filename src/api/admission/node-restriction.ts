/**
 * NodeRestriction: the checks of a node's writes that need the object: its own Node without changes
 * of taints, ownerReferences or restricted labels and annotations, mirror pods only, and only the
 * status fields that a node reports. Unlike the node authorizer's limits, they hold whatever roles grant.
 */

import { sameMeaning } from '../../resources/common/equality.ts';
import { isRestrictedLabel } from '../../resources/core/node-labels.ts';
import { MIRROR_ANNOTATION } from '../../resources/core/pod/validation/pod-annotations.ts';
import type {
  CertificateSigningRequest,
  Node,
  PersistentVolumeClaim,
  Pod,
  PodCertificateRequest,
  ResourceSlice,
} from '../../resources/generated/kinds.ts';
import type { KubeObject } from '../../resources/types.ts';
import { objectKey } from '../../store/keys.ts';
import { nodeOf } from '../auth/authorizer.ts';
import { readCertificateRequest } from '../auth/certificate-requests.ts';
import { referencesOf } from '../auth/nodes/pod-references.ts';
import { barrier } from '../objects/freshness.ts';
import { findCurrent } from './look-up.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';
import { refuse } from './types.ts';

/**
 * Annotations in which the leader records a node's disruptions. A node that forged one could hold
 * up the upgrades and reboots of other nodes.
 */
const LEADER_ANNOTATIONS = [
  'skein.io/upgrading',
  'skein.io/reboot',
  'skein.io/reboot-result',
  'chaos.skein.io/drain',
];
const KUBELET_SIGNERS = [
  'kubernetes.io/kube-apiserver-client-kubelet',
  'kubernetes.io/kubelet-serving',
];

type Check = (request: AdmissionRequest, node: string) => void | Promise<void>;

/** Checks by group, kind and subresource, and the operations that each applies to. */
const CHECKS: Readonly<Record<string, readonly [Check, ...AdmissionRequest['operation'][]]>> = {
  '/Node': [checkNode, 'create', 'update', 'delete'],
  '/Node/status': [checkNode, 'update'],
  '/Pod': [checkPod, 'create', 'update', 'delete'],
  '/Pod/binding': [refusePodChange, 'create'],
  '/Pod/ephemeralcontainers': [refusePodChange, 'update'],
  '/Pod/resize': [refusePodChange, 'update'],
  '/Pod/status': [checkPodStatus, 'update'],
  '/PersistentVolumeClaim/status': [checkClaimStatus, 'update'],
  'certificates.k8s.io/CertificateSigningRequest': [checkSigningRequest, 'create'],
  'certificates.k8s.io/PodCertificateRequest': [checkPodCertificate, 'create', 'update', 'delete'],
  'certificates.k8s.io/PodCertificateRequest/status': [checkPodCertificate, 'update'],
  'coordination.k8s.io/Lease': [checkOwnName, 'create', 'update', 'delete'],
  'resource.k8s.io/ResourceSlice': [checkSlice, 'create', 'update', 'delete'],
  'storage.k8s.io/CSINode': [checkOwnName, 'create', 'update', 'delete'],
};

export const nodeRestriction: AdmissionPlugin = {
  name: 'NodeRestriction',
  handles: (target, operation) => checkOf(target)?.includes(operation) === true,
  validate: review,
  validateSubresource: review,
};

function checkOf({ kind, subresource }: AdmissionRequest['target']) {
  return CHECKS[`${kind.group}/${kind.kind}${subresource === undefined ? '' : `/${subresource}`}`];
}

function review(request: AdmissionRequest): void | Promise<void> {
  const node = nodeOf(request.context.user);
  if (node !== undefined) return checkOf(request.target)?.[0](request, node);
}

/** For kinds with one object per node. The authorizer sees no name when an object is created. */
function checkOwnName(request: AdmissionRequest, node: string): void {
  const { name, namespace } = request.object.metadata;
  const { kind } = request.target.kind;
  if (kind === 'Lease' && namespace !== 'kube-node-lease') {
    refuse(request, 'can only access leases in the "kube-node-lease" system namespace');
  }
  if (name === node) return;
  const what = kind === 'Lease' ? 'node lease' : kind;
  refuse(request, `can only access ${what} with the same name as the requesting node`);
}

function checkSlice(request: AdmissionRequest, node: string): void {
  if ((request.object as ResourceSlice).spec.nodeName === node) return;
  refuse(
    request,
    `can only ${request.operation} ResourceSlice with the same NodeName as the requesting node`,
  );
}

/**
 * A node may request a kubelet certificate only in its own name. An approver that trusts nodes
 * would otherwise give one node the identity of another.
 */
async function checkSigningRequest(request: AdmissionRequest, node: string): Promise<void> {
  const { spec } = request.object as CertificateSigningRequest;
  if (!KUBELET_SIGNERS.includes(spec.signerName)) return;
  const pem = Buffer.from(spec.request, 'base64').toString();
  const subject = await readCertificateRequest(pem).catch(() => undefined);
  if (subject?.commonName === request.context.user.name) return;
  refuse(request, `can only create a node CSR with CN=system:node:${node}`);
}

/**
 * Verifies the pod, service account and node that a PodCertificateRequest names, because a signer
 * trusts these fields without checking them.
 */
async function checkPodCertificate(request: AdmissionRequest, node: string): Promise<void> {
  if (request.operation !== 'create') {
    refuse(request, `unexpected operation ${request.operation.toUpperCase()}`);
  }
  const { metadata, spec } = request.object as PodCertificateRequest;
  const { namespace = '' } = metadata;
  const subject = 'PodCertificateRequest';
  if (spec.nodeName !== node) {
    const named = `${subject}.Spec.NodeName="${spec.nodeName}"`;
    refuse(request, `${named}, which is not the requesting node "${node}"`);
  }
  // The node, the pod or the service account may have been replaced a moment ago through another
  // API server.
  await barrier(request);
  const find = (noun: string, uid: string, key: Omit<Parameters<typeof objectKey>[0], 'group'>) => {
    const found = request.verbs.store.get(objectKey({ group: '', ...key }))?.object as
      | KubeObject
      | undefined;
    if (found?.metadata.uid === uid) return found;
    return refuse(
      request,
      `${subject} names ${noun} "${key.name}" with UID "${uid}", which does not exist`,
    );
  };
  find('node', spec.nodeUID, { plural: 'nodes', name: node });
  const pod = find('pod', spec.podUID, { plural: 'pods', namespace, name: spec.podName }) as Pod;
  const thePod = `pod "${namespace}/${spec.podName}"`;
  const { nodeName, serviceAccountName: account = 'default', volumes = [] } = pod.spec;
  if (nodeName !== node) {
    refuse(request, `${thePod} is not running on node "${node}" named in the ${subject}`);
  }
  if (pod.metadata.annotations?.[MIRROR_ANNOTATION] !== undefined) {
    refuse(request, `${thePod} is a mirror pod`);
  }
  if (spec.serviceAccountName !== account) {
    const named = `serviceAccountName ("${spec.serviceAccountName}")`;
    refuse(
      request,
      `${subject} for ${thePod} contains ${named} that differs from running pod ("${account}")`,
    );
  }
  find('service account', spec.serviceAccountUID, {
    plural: 'serviceaccounts',
    namespace,
    name: account,
  });
  const sources = volumes.flatMap(({ projected }) => projected?.sources ?? []);
  if (!sources.some(({ podCertificate }) => podCertificate?.signerName === spec.signerName)) {
    const volume = `a podCertificate projected volume for signer "${spec.signerName}"`;
    refuse(request, `${thePod} does not mount ${volume}`);
  }
}

/**
 * A node may update the status of its own pods only. It must not change their labels, which decide
 * which Services and policies select a pod, nor their resource claim statuses.
 */
function checkPodStatus(request: AdmissionRequest, node: string): void {
  const { metadata, status } = request.object as Pod;
  const old = request.old as Pod;
  if (old.spec.nodeName !== node) {
    refuse(
      request,
      `node "${node}" can only update pod status for pods with spec.nodeName set to itself`,
    );
  }
  if (!sameMeaning(metadata.labels ?? {}, old.metadata.labels ?? {})) {
    refuse(request, `node "${node}" cannot update labels through pod status`);
  }
  for (const field of ['resourceClaimStatuses', 'extendedResourceClaimStatus'] as const) {
    if (sameMeaning(status?.[field], old.status?.[field])) continue;
    refuse(request, `node "${node}" cannot update status.${field}`);
  }
}

/** Allows only the fields that a node reports after expanding a volume. */
function checkClaimStatus(request: AdmissionRequest, node: string): void {
  const withoutGrowth = ({ metadata, status = {}, ...rest }: PersistentVolumeClaim) => {
    const { resourceVersion: _version, managedFields: _owners, ...named } = metadata;
    const { capacity, conditions, allocatedResources, allocatedResourceStatuses, ...kept } = status;
    return { ...rest, metadata: named, status: kept };
  };
  const now = withoutGrowth(request.object as PersistentVolumeClaim);
  if (sameMeaning(now, withoutGrowth(request.old as PersistentVolumeClaim))) return;
  const may = 'status.capacity, status.conditions and the allocated resources';
  refuse(request, `node "${node}" is not allowed to update fields other than ${may}`);
}

function checkNode(request: AdmissionRequest, node: string): void {
  const object = request.object as Node;
  const old = request.old as Node | undefined;
  const { name, labels = {}, annotations } = object.metadata;
  if (name !== node) refuse(request, `node "${node}" is not allowed to modify node "${name}"`);
  if (request.operation === 'delete') return;
  if (old !== undefined && !sameMeaning(object.spec?.taints, old.spec?.taints)) {
    refuse(request, `node "${node}" is not allowed to modify taints`);
  }
  // The garbage collector would delete a Node whose owner does not exist, and its taints and labels
  // with it.
  const owners = object.metadata.ownerReferences ?? [];
  if (!sameMeaning(owners, old?.metadata.ownerReferences ?? [])) {
    refuse(request, `node "${node}" is not allowed to modify ownerReferences`);
  }
  const note = LEADER_ANNOTATIONS.find(
    (key) => annotations?.[key] !== old?.metadata.annotations?.[key],
  );
  if (note) refuse(request, `node "${node}" is not allowed to modify the annotation ${note}`);
  const before = old?.metadata.labels ?? {};
  const changed = [...new Set([...Object.keys(labels), ...Object.keys(before)])]
    .filter((key) => labels[key] !== before[key])
    .filter(isRestrictedLabel);
  if (changed.length > 0) {
    const which = changed.sort().join(', ');
    refuse(request, `is not allowed to modify labels: ${which}`);
  }
}

/** An eviction is checked as the delete that it makes. */
function checkPod(request: AdmissionRequest, node: string): void | Promise<void> {
  if (request.operation === 'create') return checkMirrorPod(request, node);
  if (request.operation === 'update') refusePodChange(request, node);
  if ((request.object as Pod).spec.nodeName === node) return;
  refuse(request, `node "${node}" can only delete pods with spec.nodeName set to itself`);
}

function refusePodChange(request: AdmissionRequest, node: string): never {
  refuse(request, `node "${node}" can only change the status of pods`);
}

async function checkMirrorPod(request: AdmissionRequest, node: string): Promise<void> {
  const pod = request.object as Pod;
  if (pod.metadata.annotations?.[MIRROR_ANNOTATION] === undefined) {
    refuse(
      request,
      `pod does not have "${MIRROR_ANNOTATION}" annotation, node "${node}" can only create mirror pods`,
    );
  }
  if (pod.spec.nodeName !== node) {
    refuse(request, `node "${node}" can only create pods with spec.nodeName set to itself`);
  }
  await checkOwner(request, node);
  if (refersToObjects(pod)) {
    refuse(request, `node "${node}" can not create pods that reference other objects`);
  }
}

function refersToObjects(pod: Pod): boolean {
  const { serviceAccountName = '', resourceClaims = [], volumes = [] } = pod.spec;
  const sources = volumes.flatMap(({ projected }) => projected?.sources ?? []);
  return (
    serviceAccountName !== '' ||
    resourceClaims.length > 0 ||
    volumes.some(({ csi, glusterfs }) => csi ?? glusterfs) ||
    sources.some(
      (one) => one.serviceAccountToken ?? one.clusterTrustBundle ?? one.podCertificate,
    ) ||
    [...referencesOf(pod)].some((one) => !one.startsWith('serviceaccounts/'))
  );
}

/** A mirror pod must be owned by its Node, by uid, so that it is deleted with it. */
async function checkOwner(request: AdmissionRequest, node: string): Promise<void> {
  const [owner, ...others] = request.object.metadata.ownerReferences ?? [];
  const may = `node "${node}" can only create pods with`;
  if (others.length > 0) refuse(request, `${may} a single owner reference set to itself`);
  if (owner?.apiVersion !== 'v1' || owner.kind !== 'Node' || owner.name !== node) {
    return refuse(request, `${may} an owner reference set to itself`);
  }
  if (owner.controller !== true) {
    refuse(request, `${may} a controller owner reference set to itself`);
  }
  if (owner.blockOwnerDeletion === true) {
    refuse(request, `node "${node}" must not set blockOwnerDeletion on an owner reference`);
  }
  const key = objectKey({ group: '', plural: 'nodes', name: node });
  const found = (await findCurrent(request, key))?.object as Node | undefined;
  const uid = found?.metadata.uid;
  if (uid === undefined) refuse(request, `node "${node}" not found`);
  if (uid !== owner.uid) {
    refuse(request, `node ${node} UID mismatch: expected ${uid} got ${owner.uid}`);
  }
}
