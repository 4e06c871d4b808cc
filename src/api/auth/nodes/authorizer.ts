/**
 * The node authorizer: a node may read what every node needs, write its own objects, and read the
 * objects that its pods refer to. A compromised machine exposes the secrets of its pods, not those
 * of the cluster.
 */

import type {
  PersistentVolume,
  PodCertificateRequest,
  ResourceSlice,
  VolumeAttachment,
} from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { objectKey } from '../../../store/keys.ts';
import type { StoreReader } from '../../../store/types.ts';
import type { Attributes, Authorizer, Decision } from '../authorizer.ts';
import { nodeOf } from '../authorizer.ts';
import { NodePods } from './node-pods.ts';
import { referencesOf } from './pod-references.ts';

const READ = ['get', 'list', 'watch'];
const OWN = ['get', 'create', 'update', 'patch', 'delete'];

/** Verbs for every node, by group and resource. */
const FOR_ALL: Readonly<Record<string, readonly string[]>> = {
  '/nodes': ['create'],
  '/pods': ['create'],
  '/services': READ,
  '/endpoints': ['get'],
  '/events': ['create', 'update', 'patch'],
  'events.k8s.io/events': ['create', 'update', 'patch'],
  'authentication.k8s.io/tokenreviews': ['create'],
  'authorization.k8s.io/subjectaccessreviews': ['create'],
  'authorization.k8s.io/localsubjectaccessreviews': ['create'],
  'certificates.k8s.io/certificatesigningrequests': [...READ, 'create'],
  'certificates.k8s.io/clustertrustbundles': READ,
  // Admission checks the pod and the signer.
  'certificates.k8s.io/podcertificaterequests': ['create'],
  'storage.k8s.io/csidrivers': READ,
  'node.k8s.io/runtimeclasses': READ,
  'resource.k8s.io/resourceslices': ['create'],
  'skein.io/replicatedvolumes': READ,
  // Admission can see the new status, and allows only changes to the state of this node's own copy
  // of the volume.
  'skein.io/replicatedvolumes/status': ['update'],
};

/** Verbs on the object with the node's own name. */
const FOR_OWN_NAME: Readonly<Record<string, readonly string[]>> = {
  '/nodes': [...READ, 'update', 'patch'],
  '/nodes/status': ['update', 'patch'],
  'storage.k8s.io/csinodes': OWN,
  'coordination.k8s.io/leases': OWN,
};

/** Verbs on pods that are bound to the node. */
const FOR_OWN_PODS: Readonly<Record<string, readonly string[]>> = {
  '/pods': ['get', 'delete'],
  '/pods/status': ['update', 'patch'],
  '/pods/eviction': ['create'],
};

/** Verbs on objects that the node's pods refer to. */
const FOR_REFERENCES: Readonly<Record<string, readonly string[]>> = {
  '/secrets': READ,
  '/configmaps': READ,
  '/persistentvolumeclaims': ['get'],
  '/persistentvolumeclaims/status': ['get', 'update', 'patch'],
  '/serviceaccounts': ['get'],
  '/serviceaccounts/token': ['create'],
  'resource.k8s.io/resourceclaims': ['get'],
};

/** An Injection orders one node to carry out a fault of a chaos experiment. */
export const INJECTION_KIND = 'injections.skein.io';
export type Injection = KubeObject & { readonly spec: { readonly nodeName: string } };

/** Verbs on objects whose `spec.nodeName` is the node. */
const FOR_OWN_SPEC: Readonly<Record<string, readonly string[]>> = {
  'certificates.k8s.io/podcertificaterequests': ['get'],
  'skein.io/injections': ['get'],
  'skein.io/injections/status': ['update', 'patch'],
};

/**
 * Collections that a node may only read with a field selector for its own objects, and that field.
 */
const BY_FIELD: Readonly<Record<string, string>> = {
  '/pods': 'spec.nodeName',
  'certificates.k8s.io/podcertificaterequests': 'spec.nodeName',
};

const ALLOWED: Decision = { allowed: true, reason: '' };
const NO_OPINION: Decision = { allowed: false, reason: '' };

/** Creates the node authorizer; it has no opinion about other users. */
export function createNodeAuthorizer(
  store: Pick<StoreReader, 'get' | 'view' | 'watch'>,
): Authorizer {
  const pods = NodePods.in(store);

  return {
    authorize(attributes) {
      if (attributes.path !== undefined) return NO_OPINION;
      const node = nodeOf(attributes.user);
      return node === undefined ? NO_OPINION : decide({ name: node, pods, store }, attributes);
    },
    rulesOf(user) {
      const none = { resourceRules: [], nonResourceRules: [] };
      if (nodeOf(user) === undefined) return none;
      return { ...none, incomplete: 'node authorizer does not support user rule resolution' };
    },
  };
}

type ResourceAttributes = Extract<Attributes, { readonly path?: never }>;

/** The requesting node, and where its objects are looked up. */
type NodeView = {
  readonly name: string;
  readonly pods: NodePods;
  readonly store: Pick<StoreReader, 'get'>;
};

function refersTo(
  node: NodeView,
  attributes: ResourceAttributes,
  resource = attributes.resource,
): boolean {
  const { namespace, name } = attributes;
  for (const pod of node.pods.of(node.name)) {
    if (pod.metadata.namespace === namespace && referencesOf(pod).has(`${resource}/${name}`)) {
      return true;
    }
  }
  return false;
}

/** A node may read a PersistentVolume if one of its pods uses the claim. */
function usesVolume(node: NodeView, attributes: ResourceAttributes): boolean {
  const key = objectKey({ group: '', plural: 'persistentvolumes', name: attributes.name });
  const claim = (node.store.get(key)?.object as PersistentVolume | undefined)?.spec?.claimRef;
  const { namespace = '', name = '' } = claim ?? {};
  return (
    name !== '' && refersTo(node, { ...attributes, namespace, name }, 'persistentvolumeclaims')
  );
}

function isOwnPod(node: NodeView, { namespace, name }: ResourceAttributes): boolean {
  const key = objectKey({ group: '', plural: 'pods', namespace, name });
  // A node must learn that its pod was deleted: a missing pod yields 404 rather than 403.
  return node.pods.has(node.name, key) || node.store.get(key) === undefined;
}

function selectsNode(
  node: NodeView,
  { selector = [] }: ResourceAttributes,
  field: string,
): boolean {
  return selector.some(
    (one) => one.field === field && one.operator === '=' && one.value === node.name,
  );
}

/** A node may use the ResourceSlices with its name: one by one, or by a field selector. */
function isOwnSlice(node: NodeView, attributes: ResourceAttributes): boolean {
  const { group, resource: plural, verb, name } = attributes;
  if (!OWN.includes(verb)) return selectsNode(node, attributes, 'spec.nodeName');
  const slice = node.store.get(objectKey({ group, plural, name }))?.object;
  return (slice as ResourceSlice | undefined)?.spec.nodeName === node.name;
}

/** A node may list and watch its own pods, or a single one by name. */
function selectsOwn(node: NodeView, asked: ResourceAttributes, field: string): boolean {
  if (selectsNode(node, asked, field)) return true;
  // A missing pod does not count here: the name may select pods of any namespace, or later ones.
  const { resource, namespace, name } = asked;
  return (
    resource === 'pods' &&
    name !== '' &&
    node.pods.has(node.name, objectKey({ group: '', plural: 'pods', namespace, name }))
  );
}

function isAttachedTo(node: NodeView, { name }: ResourceAttributes): boolean {
  const key = objectKey({ group: 'storage.k8s.io', plural: 'volumeattachments', name });
  return (node.store.get(key)?.object as VolumeAttachment | undefined)?.spec.nodeName === node.name;
}

/**
 * True if the object's `spec.nodeName` is the node. Also true if the object is missing, so that the
 * node gets a 404 and learns that its object was deleted.
 */
function namesNode(node: NodeView, attributes: ResourceAttributes): boolean {
  const { group, resource: plural, namespace, name } = attributes;
  const found = node.store.get(objectKey({ group, plural, namespace, name }))?.object;
  return (
    found === undefined || (found as Injection | PodCertificateRequest).spec.nodeName === node.name
  );
}

function decide(node: NodeView, attributes: ResourceAttributes): Decision {
  const { group, resource, subresource, verb, name, namespace } = attributes;
  const what = `${group}/${resource}${subresource === '' ? '' : `/${subresource}`}`;
  const may = (table: Readonly<Record<string, readonly string[]>>) => table[what]?.includes(verb);
  if (may(FOR_ALL)) return ALLOWED;
  if (may(FOR_OWN_NAME)) {
    if (resource === 'leases' && namespace !== 'kube-node-lease') {
      return refused(`can only access leases in the "kube-node-lease" system namespace`);
    }
    // The name of a created object is in the body, which admission checks.
    if (name === node.name || (name === '' && verb === 'create')) return ALLOWED;
    return refused(`node '${node.name}' can only access ${resource} with the same name as itself`);
  }
  if (may(FOR_OWN_PODS)) {
    if (isOwnPod(node, attributes)) return ALLOWED;
    return refused(`node '${node.name}' can only change pods that are bound to it`);
  }
  const field = verb === 'list' || verb === 'watch' ? BY_FIELD[what] : undefined;
  if (field !== undefined) {
    if (selectsOwn(node, attributes, field)) return ALLOWED;
    return refused(`can only list/watch ${resource} with ${field} field selector`);
  }
  const related = isRelated(node, attributes, what);
  if (related === undefined) return NO_OPINION;
  if (related) return ALLOWED;
  return refused(`no relationship found between node '${node.name}' and this object`);
}

/** Undefined for resources that nodes do not use. */
function isRelated(
  node: NodeView,
  attributes: ResourceAttributes,
  what: string,
): boolean | undefined {
  const { verb, name } = attributes;
  if (FOR_REFERENCES[what]?.includes(verb)) return name !== '' && refersTo(node, attributes);
  if (what === 'resource.k8s.io/resourceslices') return isOwnSlice(node, attributes);
  if (FOR_OWN_SPEC[what]?.includes(verb)) return namesNode(node, attributes);
  if (verb !== 'get') return undefined;
  if (what === '/persistentvolumes') return usesVolume(node, attributes);
  return what === 'storage.k8s.io/volumeattachments' ? isAttachedTo(node, attributes) : undefined;
}

function refused(reason: string): Decision {
  return { allowed: false, reason };
}
