/**
 * Encodes objects for storage. The start of the JSON is written by hand, with resourceVersion as
 * the first member of metadata: its offset is a constant per kind, and no user-controlled text can
 * be taken for it.
 */

import { atOnce, type Steps } from '../../lib/event-loop/time-budget.ts';
import { parseJson, stringifyJsonInSteps } from '../../lib/exact-json.ts';
import type { KubeObject, ResourceKind } from '../../resources/types.ts';
import { putVersion, StoredVersion } from '../../store/stored-version.ts';
import type { Key, Revision, StoredObject } from '../../store/types.ts';

/** The value of a put: JSON with an empty resourceVersion, and the offset of its digits. */
export type Encoded = { readonly value: Buffer; readonly revisionOffset: number };

/** apiVersion of a group and version. */
export function apiVersionOf(of: { readonly group: string; readonly version: string }): string {
  return of.group === '' ? of.version : `${of.group}/${of.version}`;
}

/** The apiVersion in which objects of a kind are stored. */
export function storedApiVersion(kind: ResourceKind): string {
  return kind.custom?.storedAs ?? apiVersionOf(kind);
}

const heads = new WeakMap<ResourceKind, string>();

/** Serializes an object of the storage version once. `object` is not modified. */
export function encodeObject(kind: ResourceKind, object: KubeObject): Encoded {
  return atOnce(encodeInSteps(kind, object));
}

/** As `encodeObject`, for objects that a client can make large. */
export function* encodeInSteps(kind: ResourceKind, object: KubeObject): Steps<Encoded> {
  let head = heads.get(kind);
  if (head === undefined) {
    head = headOf(kind.kind, storedApiVersion(kind));
    heads.set(kind, head);
  }
  return yield* encodeWithHead(head, object);
}

function headOf(kind: string, apiVersion: string): string {
  const names = `"kind":${JSON.stringify(kind)},"apiVersion":${JSON.stringify(apiVersion)}`;
  return `{${names},"metadata":{"resourceVersion":"`;
}

function* encodeWithHead(head: string, object: KubeObject): Steps<Encoded> {
  const { apiVersion: _version, kind: _kind, metadata, ...rest } = object;
  const { resourceVersion: _revision, ...others } = metadata;
  const text = `${head}"${yield* tailOf(others)}${yield* tailOf(rest)}`;
  return { value: Buffer.from(text, 'utf8'), revisionOffset: Buffer.byteLength(head, 'utf8') };
}

/**
 * The members of an object and its closing brace, to be appended after at least one other member.
 */
function* tailOf(members: object): Steps<string> {
  const text = yield* stringifyJsonInSteps(members);
  return text === '{}' ? '}' : `,${text.slice(1)}`;
}

/**
 * The stored version that a put of `encoded` creates at `revision`; the same bytes that apply
 * stores.
 */
export function versionAt(
  key: Key,
  encoded: Encoded,
  revision: Revision,
  createRevision: Revision,
): StoredObject {
  const { value, revisionOffset } = encoded;
  return putVersion({ key, value, revisionOffset, revision, createRevision });
}

/**
 * The result of a dry run: the object as it would be stored, with its current resourceVersion, if
 * any.
 */
export function unstored(key: Key, encoded: Encoded, old: StoredObject | undefined): StoredObject {
  if (old !== undefined) return versionAt(key, encoded, old.revision, old.createRevision);
  const none = 0 as Revision;
  const fields = { key, revision: none, createRevision: none, revisionOffset: -1 };
  return new StoredVersion({ ...fields, bytes: withoutRevision(encoded) });
}

function withoutRevision(encoded: Encoded): Buffer {
  const object = parseJson(encoded.value.toString('utf8')) as KubeObject;
  delete object.metadata.resourceVersion;
  return Buffer.from(JSON.stringify(object), 'utf8');
}

/** An object in another group version as JSON, including its resourceVersion. */
export function encodeServed(object: KubeObject): Buffer {
  return Buffer.from(JSON.stringify(object), 'utf8');
}
