/**
 * Makes a worker's API calls. They run as `system:node:<name>`, through the node authorizer and
 * NodeRestriction, whatever the worker says about itself. Local volumes need more than a kubelet's
 * rights: those calls run as the provisioner, after a check that they concern this node alone.
 */

import * as v from 'valibot';
import { API_SERVER, identityOf } from '../../../agents/common/identity.ts';
import { PORTS_ANNOTATION } from '../../../agents/common/load-balancers.ts';
import { PROXY_ANNOTATION } from '../../../agents/common/routing/ingress-services.ts';
import {
  decideReclaim,
  needsProvisioning,
  volumeFor,
} from '../../../agents/node/volumes/local/provisioning.ts';
import { INJECTION_KIND } from '../../api/auth/nodes/authorizer.ts';
import { failure, notFound } from '../../api/status.ts';
import type { Client, ObjectKey, PatchBody } from '../../client/types.ts';
import { exactObject } from '../../lib/schema.ts';
import { sameMeaning } from '../../resources/common/equality.ts';
import {
  nodeOfLocalVolume,
  SELECTED_NODE,
  storageClassOf,
} from '../../resources/core/volumes/storage.ts';
import type {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  StorageClass,
} from '../../resources/generated/kinds.ts';
import { REPLICATED_VOLUMES } from '../../resources/storage/replicated/replicated-volume.ts';
import { isSizedLocal } from '../../resources/storage/sized-local.ts';
import { objectKey } from '../../store/keys.ts';
import type { Key, StoreReader } from '../../store/types.ts';
import { FOLLOWED, keyOf } from '../followed.ts';
import type { Call } from '../protocol.ts';
import { isObjectKey, type ParsedCall, parseCall } from './parse-call.ts';

export type CallComponents = {
  /** A client that also authorizes the reads that it makes as a node. */
  readonly client: Client;
  readonly store: Pick<StoreReader, 'get'>;
};

export type Caller = {
  readonly node: string;
  /** True if the worker's own view has `key`. */
  readonly owns: (key: Key) => boolean;
  /** True if the worker has a serving view. */
  readonly isServing: boolean;
};

/** What node agents read and write through the API, by method; their informers need no calls. */
const KINDS: Readonly<Record<Exclude<Call['method'], 'requestToken'>, readonly unknown[]>> = {
  get: [
    'Node',
    'PersistentVolume',
    'PersistentVolumeClaim',
    'Pod',
    'PodCertificateRequest',
    REPLICATED_VOLUMES,
    'ResourceClaim',
    'ServiceAccount',
    'StorageClass',
  ],
  list: ['ResourceSlice'],
  create: ['CSINode', 'Event', 'Node', 'PersistentVolume', 'Pod', 'PodCertificateRequest'],
  update: ['CSINode'],
  updateStatus: [REPLICATED_VOLUMES],
  patch: ['Event', INJECTION_KIND, 'Node', 'PersistentVolume', 'PersistentVolumeClaim', 'Pod'],
  delete: ['PersistentVolume', 'Pod', 'ResourceSlice'],
};
const PROVISIONER = 'local-volume-provisioner';
/** These annotations on a Node attract the traffic of Ingresses and load balancers to it. */
const SERVING_ANNOTATIONS = [PROXY_ANNOTATION, PORTS_ANNOTATION];

const ANY = v.optional(v.unknown());
const metadataWith = (fields: v.ObjectEntries) =>
  exactObject({ uid: ANY, resourceVersion: ANY, ...fields });
/**
 * A worker may patch only the status of a pod. If it could remove the mirror annotation, its mirror
 * pod would pass for a pod that a user has created.
 */
const STATUS_PATCH = exactObject({ metadata: v.optional(metadataWith({})), status: ANY });
const FINALIZERS_PATCH = exactObject({ metadata: metadataWith({ finalizers: ANY }) });
const CAPACITY = exactObject({ storage: ANY });
const CAPACITY_PATCH = exactObject({ spec: exactObject({ capacity: CAPACITY }) });
const NO_SELECTED_NODE = exactObject({ [SELECTED_NODE]: v.null() });
const HAND_BACK_PATCH = exactObject({ metadata: metadataWith({ annotations: NO_SELECTED_NODE }) });

/** Resolves with the call's result. Rejects with an ApiError, as the client does. */
export async function makeCall(
  { client, store }: CallComponents,
  caller: Caller,
  call: Call,
): Promise<unknown> {
  const parsed = parseCall(call);
  const { method, args, manager } = parsed;
  const [kind, target] = args;
  if (method !== 'requestToken' && !KINDS[method].includes(kind)) {
    throw forbidden(caller, `${method} the kind ${JSON.stringify(kind)}`);
  }
  if (method === 'list') return listOwnSlices(client, caller, args[1]);
  if (kind === 'Pod' && isObjectKey(target)) hideOthersPod(store, caller, target);
  if (kind === 'Pod' && method === 'patch' && !v.is(STATUS_PATCH, writtenBy(parsed))) {
    throw forbidden(caller, 'change more of a pod than its status');
  }
  if (kind === 'Node' && method !== 'get') checkNodeWrite(caller, writtenBy(parsed));
  const account = isOfOwnVolume(store, caller, parsed) ? PROVISIONER : `system:node:${caller.node}`;
  const { user, groups } = identityOf(account);
  const acting = client.as(user, groups).named(manager);
  return Reflect.apply(acting[method], acting, args);
}

/** The object that a call writes, or the body of its patch. */
const writtenBy = ({ method, args }: ParsedCall): object =>
  method === 'patch' ? (args[2] as PatchBody).body : (args[1] as object);

/**
 * Lists the worker's own ResourceSlices. The client cannot authorize a list by its selector, so the
 * list runs as the API server, with the node's selector added here.
 */
function listOwnSlices(client: Client, caller: Caller, options: unknown) {
  const { fieldSelector } = options as { fieldSelector?: string };
  const selectors = [`spec.nodeName=${caller.node}`, ...(fieldSelector ? [fieldSelector] : [])];
  const { user, groups } = identityOf(API_SERVER);
  return client.as(user, groups).list('ResourceSlice', { fieldSelector: selectors.join() });
}

/**
 * Throws NotFound if the pod of this name is bound to another node. When another pod has taken over
 * the name, the worker must learn that its own pod is gone.
 */
function hideOthersPod(store: CallComponents['store'], { node }: Caller, key: ObjectKey): void {
  const pod = store.get(keyOf('Pod', key.name, key.namespace))?.object as Pod | undefined;
  if (pod !== undefined && pod.spec.nodeName !== node) throw notFound(FOLLOWED.Pod, key.name);
}

function checkNodeWrite(caller: Caller, { metadata, spec }: Partial<Node>): void {
  const set = SERVING_ANNOTATIONS.find((key) => metadata?.annotations?.[key] != null);
  if (set !== undefined && !caller.isServing) throw forbidden(caller, `set the annotation ${set}`);
  // Every node would route the chosen range to the worker, even if the range belongs to another
  // node.
  if (spec?.podCIDR != null || spec?.podCIDRs != null) throw forbidden(caller, 'set its podCIDR');
}

/** True for the calls with which a node provisions, expands and reclaims its own local volumes. */
function isOfOwnVolume(
  store: CallComponents['store'],
  { node, owns }: Caller,
  call: ParsedCall,
): boolean {
  const { method } = call;
  const [kind, target] = call.args;
  if (kind === 'StorageClass') return method === 'get';
  if (kind !== 'PersistentVolume' && kind !== 'PersistentVolumeClaim') return false;
  if (method === 'create') return kind === 'PersistentVolume' && isOwnNew(store, node, target);
  if (!isObjectKey(target)) return false;
  const key = keyOf(kind, target.name, kind === 'PersistentVolume' ? '' : target.namespace);
  const stored = store.get(key)?.object;
  // The provisioner must be able to learn that an object is gone.
  if (method === 'get') return stored === undefined || owns(key);
  if (stored === undefined) return false;
  if (kind === 'PersistentVolumeClaim') {
    const waits = needsProvisioning(stored as PersistentVolumeClaim, node);
    return waits && v.is(HAND_BACK_PATCH, writtenBy(call));
  }
  const volume = stored as PersistentVolume;
  if (method === 'patch' && v.is(CAPACITY_PATCH, writtenBy(call))) {
    return isSizedLocal(volume) && nodeOfLocalVolume(volume) === node;
  }
  if (decideReclaim(volume, node) === 'keep') return false;
  return method === 'delete' || v.is(FINALIZERS_PATCH, writtenBy(call));
}

/** True if `volume` is the one that the provisioner makes for a claim that waits for this node. */
function isOwnNew(store: CallComponents['store'], node: string, volume: unknown): boolean {
  const { claimRef = {}, local } = (volume as Partial<PersistentVolume>).spec ?? {};
  const claim = store.get(keyOf('PersistentVolumeClaim', `${claimRef.name}`, claimRef.namespace))
    ?.object as PersistentVolumeClaim | undefined;
  if (claim === undefined || !needsProvisioning(claim, node)) return false;
  const name = storageClassOf(claim) ?? '';
  const storageClass = store.get(
    objectKey({ group: 'storage.k8s.io', plural: 'storageclasses', name }),
  )?.object as StorageClass | undefined;
  if (storageClass === undefined) return false;
  const { resourceVersion } = claimRef;
  const seen = { ...claim, metadata: { ...claim.metadata, resourceVersion } } as typeof claim;
  return sameMeaning(volume, volumeFor(seen, storageClass, { node, path: `${local?.path}` }));
}

const forbidden = ({ node }: Caller, what: string) =>
  failure(403, 'Forbidden', `the worker "${node}" may not ${what}`);
