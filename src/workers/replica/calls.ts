/**
 * Makes a worker's API calls. They run as `system:node:<name>`, through the node authorizer and
 * NodeRestriction, whatever the worker says about itself. Local volumes need more than a kubelet's
 * rights: those calls run as the provisioner, after a check that they concern this node alone.
 */

import { API_SERVER, identityOf } from '../../../agents/common/identity.ts';
import { PORTS_ANNOTATION } from '../../../agents/common/load-balancers.ts';
import { PROXY_ANNOTATION } from '../../../agents/common/routing/ingress-services.ts';
import {
  decideReclaim,
  needsProvisioning,
  volumeFor,
} from '../../../agents/node/volumes/provisioning.ts';
import { failure, notFound } from '../../api/status.ts';
import type { Client, ObjectKey } from '../../client/types.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { isRecord } from '../../lib/is-record.ts';
import { sameMeaning } from '../../resources/common/equality.ts';
import { storageClassOf } from '../../resources/core/volumes/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  StorageClass,
} from '../../resources/generated/kinds.ts';
import { objectKey } from '../../store/keys.ts';
import type { Key, StoreReader } from '../../store/types.ts';
import { FOLLOWED, keyOf } from '../followed.ts';
import { CALLS, type Call } from '../protocol.ts';

export type CallComponents = {
  /** Authorizes the reads of nodes too. */
  readonly client: Client;
  readonly store: Pick<StoreReader, 'get'>;
};

export type Caller = {
  readonly node: string;
  /** True if the worker's own view has `key`. */
  readonly owns: (key: Key) => boolean;
};

/** What node agents read and write through the API; their informers need no calls. */
const KINDS: readonly unknown[] = [
  'CSINode',
  'Event',
  'Node',
  'PersistentVolume',
  'PersistentVolumeClaim',
  'Pod',
  'ResourceClaim',
  'ResourceSlice',
  'StorageClass',
];
const PROVISIONER = 'local-volume-provisioner';
const MANAGER = /^[\w.-]{1,128}$/;
/** They would draw the traffic of Ingresses and load balancers to the worker. */
const REPLICAS_ANNOTATIONS = [PROXY_ANNOTATION, PORTS_ANNOTATION];

/** Resolves with the call's result. Rejects with an ApiError, as the client does. */
export async function makeCall(
  { client, store }: CallComponents,
  caller: Caller,
  call: unknown,
): Promise<unknown> {
  const { method, args, manager } = parseCall(call);
  if (method !== 'requestToken' && !KINDS.includes(args[0])) {
    throw forbidden(caller, `use the kind ${JSON.stringify(args[0])}`);
  }
  if (method === 'list') return listOwnSlices(client, caller, args);
  if (args[0] === 'Pod' && isObjectKey(args[1])) hideOthersPod(store, caller, args[1]);
  if (args[0] === 'Node' && method !== 'get') checkNodeWrite(caller, method, args);
  const account = isOfOwnVolume(store, caller, method, args)
    ? PROVISIONER
    : `system:node:${caller.node}`;
  const { user, groups } = identityOf(account);
  const acting = client.as(user, groups).named(manager);
  return Reflect.apply(acting[method], acting, args);
}

function parseCall(call: unknown): Omit<Call, 'text'> & { readonly args: readonly unknown[] } {
  const { method, text, manager } = (call ?? {}) as Partial<Record<keyof Call, unknown>>;
  const known = CALLS.find((one) => one === method);
  if (known === undefined) throw malformed(`method must be one of ${CALLS.join(', ')}`);
  if (typeof manager !== 'string' || !MANAGER.test(manager)) throw malformed('manager is invalid');
  let args: unknown;
  try {
    args = parseJson(String(text));
  } catch {
    throw malformed('text is no JSON');
  }
  if (!Array.isArray(args) || !args.slice(1).every(isRecord)) {
    throw malformed('text must be a list of arguments');
  }
  // The client spreads a key into the request's target.
  const key = known === 'requestToken' ? args[0] : args[1];
  if (!['list', 'create', 'update'].includes(known) && !isObjectKey(key)) {
    throw malformed('a key has a name, a namespace, and nothing else');
  }
  return { method: known, args, manager };
}

function isObjectKey(value: unknown): value is ObjectKey {
  if (!isRecord(value)) return false;
  const { name, namespace = '', ...others } = value;
  const isSegment = (text: unknown) => typeof text === 'string' && !text.includes('/');
  return isSegment(name) && name !== '' && isSegment(namespace) && Object.keys(others).length === 0;
}

/** The only list that a node needs. The client cannot authorize by selector, so it is added here. */
function listOwnSlices(client: Client, caller: Caller, [kind, options]: readonly unknown[]) {
  if (kind !== 'ResourceSlice') throw forbidden(caller, `list the kind ${JSON.stringify(kind)}`);
  const { fieldSelector } = (options ?? {}) as { fieldSelector?: unknown };
  const selectors = [`spec.nodeName=${caller.node}`, ...(fieldSelector ? [fieldSelector] : [])];
  const { user, groups } = identityOf(API_SERVER);
  return client.as(user, groups).list(kind, { fieldSelector: selectors.join() });
}

/** When a pod's name has passed to a pod of another node, the worker must learn that its own is gone. */
function hideOthersPod(store: CallComponents['store'], { node }: Caller, key: ObjectKey): void {
  const pod = store.get(keyOf('Pod', key.name, key.namespace))?.object as Pod | undefined;
  if (pod !== undefined && pod.spec.nodeName !== node) throw notFound(FOLLOWED.Pod, key.name);
}

/** Allows the writes whose annotations can be read here: an object, or a merge patch. */
function checkNodeWrite(caller: Caller, method: Call['method'], args: readonly unknown[]): void {
  const { type, body } = (args[2] ?? {}) as { type?: unknown; body?: unknown };
  if (method === 'patch' && type !== 'merge' && type !== 'strategic') {
    throw forbidden(caller, 'send a Node a patch other than a merge patch');
  }
  const written = (method === 'patch' ? body : args[1]) as Partial<PersistentVolume> | undefined;
  const set = REPLICAS_ANNOTATIONS.find((key) => written?.metadata?.annotations?.[key] != null);
  if (set !== undefined) throw forbidden(caller, `set the annotation ${set}`);
}

/** True for the calls with which a node provisions and reclaims its own local volumes. */
function isOfOwnVolume(
  store: CallComponents['store'],
  { node, owns }: Caller,
  method: Call['method'],
  [kind, target, patch]: readonly unknown[],
): boolean {
  if (kind === 'StorageClass') return method === 'get';
  if (kind !== 'PersistentVolume' && kind !== 'PersistentVolumeClaim') return false;
  if (method === 'create') return kind === 'PersistentVolume' && isOwnNew(store, node, target);
  if (!isObjectKey(target)) return false;
  const key = keyOf(kind, target.name, kind === 'PersistentVolume' ? '' : target.namespace);
  const stored = store.get(key)?.object;
  // The provisioner must be able to learn that an object is gone.
  if (method === 'get') return stored === undefined || owns(key);
  if (kind !== 'PersistentVolume' || stored === undefined) return false;
  if (decideReclaim(stored as PersistentVolume, node) === 'keep') return false;
  return method === 'delete' || (method === 'patch' && patchesFinalizers(patch));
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

function patchesFinalizers(patch: unknown): boolean {
  const { type, body } = (patch ?? {}) as { type?: unknown; body?: unknown };
  if (type !== 'merge' || !isRecord(body) || Object.keys(body).join() !== 'metadata') return false;
  const { metadata } = body;
  const allowed = ['uid', 'resourceVersion', 'finalizers'];
  return isRecord(metadata) && Object.keys(metadata).every((field) => allowed.includes(field));
}

const forbidden = ({ node }: Caller, what: string) =>
  failure(403, 'Forbidden', `the worker "${node}" may not ${what}`);

const malformed = (why: string) =>
  failure(400, 'BadRequest', `a worker's call is malformed: ${why}`);
