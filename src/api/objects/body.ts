/**
 * Decodes a request's body into an object of the storage version: checks kind and structure,
 * applies the defaults of its version, converts it, and applies the defaults of the storage
 * version. Validation follows after admission.
 */

import { isRecord } from '../../lib/is-record.ts';
import { checkStructure, decodeFailure } from '../../resources/common/decode.ts';
import { meaningOf, repeats } from '../../resources/common/equality.ts';
import { invalid as invalidField } from '../../resources/common/field-errors.ts';
import { isPublishedKind, type TypeMeta } from '../../resources/common/schema.ts';
import type { StructureProblem } from '../../resources/schema-types.ts';
import type { CustomForm, KubeObject, ObjectMeta, OwnerReference } from '../../resources/types.ts';
import { badRequest, invalid, packageOf, unknownKind } from '../status.ts';
import type { RequestContext, Target } from '../types.ts';
import { isBulky, requireFewListed, requireStorable } from './bulk.ts';
import type { ApiRequest } from './context.ts';
import { warnOnce } from './context.ts';
import { apiVersionOf } from './encode.ts';

export type DecodeOptions = {
  /** Creates the error for a body that cannot be decoded. Default: 400 that names the kind. */
  readonly refuse?: Refuse;
};

/** `given`: the apiVersion and kind in the body, if they are wrong. */
type Refuse = (why: string, given?: TypeMeta) => Error;

/**
 * Decodes a body in the target's version into an object of the storage version. Modifies the body.
 */
export function decodeObject(
  request: Pick<ApiRequest, 'context' | 'target'>,
  body: unknown,
  options?: DecodeOptions,
): KubeObject {
  return toStorageVersion(request.target, decodeAsWritten(request, body, options));
}

/** The first half of `decodeObject`: the object in the client's version, without defaults. */
export function decodeAsWritten(
  { context, target }: Pick<ApiRequest, 'context' | 'target'>,
  body: unknown,
  { refuse }: DecodeOptions = {},
): KubeObject {
  const { kind, served } = target;
  const version = served ?? kind;
  const apiVersion = apiVersionOf(version);
  const { group, schema } = version;
  const { custom } = kind;
  const expected = { kind: kind.kind, group, version: version.version, schema, custom };
  const object = decodeTyped(context, expected, body, refuse);
  object.kind = kind.kind;
  object.apiVersion = apiVersion;
  dropRepeatedOwners(context, object.metadata);
  return object;
}

/** The second half of `decodeObject`: applies defaults, and converts. Modifies `object`. */
export function toStorageVersion({ kind, served }: Target, object: KubeObject): KubeObject {
  served?.defaults?.(object);
  const stored = served === undefined ? object : served.toStorage(object);
  kind.defaults?.(stored);
  if (kind.custom === undefined) requireStorable(stored);
  return stored;
}

/** Removes duplicate ownerReferences, with a warning. Mutates. */
function dropRepeatedOwners(context: RequestContext, metadata: ObjectMeta): void {
  const owners = metadata.ownerReferences ?? [];
  const kept: OwnerReference[] = [];
  const repeated: OwnerReference[] = [];
  // Skip very long lists: comparing thousands of references would block the event loop, and
  // duplicates do no harm.
  if (owners.length < 2 || isBulky(owners)) return;
  const isRepeated = repeats(owners.map(meaningOf));
  owners.forEach((owner, index) => void (isRepeated[index] ? repeated : kept).push(owner));
  if (repeated.length === 0) return;
  metadata.ownerReferences = kept;
  const uids = repeated.map(({ uid }) => uid).join(', ');
  warnOnce(
    context,
    `.metadata.ownerReferences contains duplicate entries; API server dedups owner references in 1.20+, and may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: ${uids}`,
  );
}

/** The expected type of a body. */
export type Expected = {
  readonly kind: string;
  readonly group: string;
  readonly version: string;
  /** Name of the schema. */
  readonly schema: string;
  /** Set for custom resources, in place of a generated schema. */
  readonly custom?: CustomForm | undefined;
};

/** Checks a body against its type: drops unknown fields and nulls, refuses wrong types. Mutates. */
export function decodeTyped(
  context: RequestContext,
  expected: Expected,
  body: unknown,
  refuse = refusalOf(expected),
): KubeObject {
  const object = checkTypeMeta(body, expected, refuse);
  if (expected.custom === undefined) requireFewListed(object);
  const warn = (text: string) => warnOnce(context, text);
  const problems =
    expected.custom?.decode(object) ?? checkStructure(object, expected.schema, { warn });
  const { fieldValidation = 'Warn', duplicates = [] } = context;
  if (problems.length === 0 && duplicates.length === 0) return object;
  const failure = decodeFailure(problems);
  if (failure !== undefined) throw refuse(failure);
  if (fieldValidation === 'Ignore') return object;
  const texts = badFieldMessages(context, expected, problems);
  if (fieldValidation === 'Strict') throw refuse(`strict decoding error: ${texts.join(', ')}`);
  for (const text of texts) warnOnce(context, text);
  return object;
}

/**
 * The messages about unknown and duplicate fields, in upstream's order. Upstream decodes a built-in
 * kind straight from JSON, so its messages follow the order of the body. It decodes every other
 * body through a map after finding the duplicates, so duplicates come first, then unknown fields in
 * sorted order. For a custom resource, the unknown fields of metadata precede the others.
 */
function badFieldMessages(
  { duplicates = [], inBodyOrder }: RequestContext,
  { custom }: Expected,
  unknown: readonly StructureProblem[],
): readonly string[] {
  const messagesOf = (problems: readonly StructureProblem[]) => problems.map((one) => one.message);
  if (custom === undefined && inBodyOrder !== undefined) {
    if (duplicates.length === 0) return messagesOf(unknown);
    return inBodyOrder(unknown.map(({ path }) => path));
  }
  const isFirst = ({ path }: StructureProblem) => custom && path.startsWith('metadata.');
  const groups = [unknown.filter(isFirst), unknown.filter((one) => !isFirst(one))];
  return [...duplicates, ...groups.flatMap((group) => messagesOf(group).sort())];
}

const refusalOf =
  (expected: TypeMeta): Refuse =>
  (why, { kind, version } = expected) =>
    badRequest(`${kind} in version "${version}" cannot be handled as a ${expected.kind}: ${why}`);

/** Checks that the body is an object with metadata, and has the kind and version of the path. */
function checkTypeMeta(body: unknown, expected: Expected, refuse: Refuse): KubeObject {
  if (!isRecord(body)) {
    throw badRequest(`the object provided is unrecognized (must be of type ${expected.kind})`);
  }
  const wanted = apiVersionOf(expected);
  const apiVersion = String(body['apiVersion'] || wanted);
  const kind = String(body['kind'] || expected.kind);
  const [version = '', group = ''] = apiVersion.split('/').reverse();
  const given = { kind, group, version };
  const isSame = kind === expected.kind && apiVersion === wanted;
  if (expected.custom !== undefined) {
    if (kind !== expected.kind) throw otherCustomKind(given, expected, body['metadata']);
  } else if (!isSame && !isPublishedKind(given)) {
    throw refuse(unknownKind(given), given);
  } else if (kind !== expected.kind) {
    throw refuse(unlike(given, expected), given);
  }
  if (apiVersion !== wanted) {
    throw badRequest(
      `the API version in the data (${apiVersion}) does not match the expected API version (${wanted})`,
    );
  }
  const { metadata } = body;
  if (metadata === undefined || metadata === null) body['metadata'] = {};
  else if (!isRecord(metadata) && expected.custom !== undefined) {
    throw badRequest('metadata must be an object');
  }
  // The structure that KubeObject promises is checked against the schema next.
  return body as KubeObject;
}

function otherCustomKind(given: TypeMeta, { kind }: TypeMeta, metadata: unknown): Error {
  const name = isRecord(metadata) ? String(metadata['name'] ?? '') : '';
  const error = invalidField('kind', given.kind, `must be ${kind}`);
  return invalid({ ...given, plural: given.kind }, name, [error]);
}

const unlike = (given: TypeMeta, expected: TypeMeta): string =>
  `converting (${given.version}.${given.kind}) to (${packageOf(expected)}.${expected.kind}): unknown conversion`;
