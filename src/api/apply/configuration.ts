/**
 * An apply configuration: an object with only the fields that the client manages. It must match its
 * type exactly, since an unknown field could not be owned.
 */

import { isRecord } from '../../lib/is-record.ts';
import { statusParts } from '../../resources/common/declare-kind.ts';
import { checkStructure } from '../../resources/common/decode.ts';
import { mergeTypeOf } from '../../resources/common/merge-types.ts';
import type { MergeType } from '../../resources/schema-types.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { Expected } from '../objects/body.ts';
import { requireFewListed } from '../objects/bulk.ts';
import { apiVersionOf } from '../objects/encode.ts';
import { badRequest } from '../status.ts';
import type { Configuration, Target } from '../types.ts';
import { fieldStep, itemStep, pathText, valueStep } from './path-element.ts';

/** Metadata that identifies the object. */
const IDENTITY = ['name', 'namespace', 'uid', 'resourceVersion'];
/** Maximum of errors in one message. */
const FAULTS_MAX = 20;

/**
 * Reads the part of an apply's body that the target writes: spec and status have separate
 * endpoints. Throws 400.
 */
export function readConfiguration(target: Target, { body, isManifest }: Configuration): KubeObject {
  const { kind, served } = target;
  const version = served ?? kind;
  if (!isRecord(body)) throw badRequest('error decoding YAML: the configuration is not an object');
  const { apiVersion = '', kind: name = '' } = body;
  const given = body['metadata'] ?? {};
  if (apiVersion !== apiVersionOf(version) || name !== kind.kind) {
    throw badRequest(`invalid object type: ${typeText(String(apiVersion), String(name))}`);
  }
  if (!isRecord(given)) throw badRequest('metadata must be an object');
  // A null namespace, which templates render, would remove the object's own in the merge.
  const { namespace, ...others } = given;
  const metadata = namespace === null ? others : given;
  if ((metadata['managedFields'] ?? null) !== null) {
    throw badRequest('metadata.managedFields must be nil');
  }
  if (kind.custom === undefined) requireFewListed(body);
  const faults: string[] = [];
  findFaults(mergeTypeOf(version), body, [], faults);
  // Skein's own manifests skip this check, so that a fault in their status, which is ignored, does
  // not stop them. Strict decoding after the merge finds the unknown fields in their other parts.
  if (faults.length === 0 && kind.custom === undefined && !isManifest) {
    faults.push(...deeperFaults(target, body));
  }
  refuseFaults(faults, metadata, typeText(apiVersion, name));
  if (writesStatus(target)) return statusPart(target, body, metadata) as KubeObject;
  const { status: _status, ...wanted } = body;
  return { ...(kind.hasStatus ? wanted : body), metadata } as KubeObject;
}

/** Throws 400 if the body of an apply to a subresource has a field that its own type lacks. */
export function requireDeclaredFields(form: Expected, body: unknown): void {
  if (!isRecord(body)) return;
  const faults = checkStructure(body, form.schema, { onUnknown: 'keep' })
    .filter(({ kind }) => kind === 'unknown')
    .map(({ path }) => `.${path}: field not declared in schema`);
  const metadata = isRecord(body['metadata']) ? body['metadata'] : {};
  refuseFaults(faults, metadata, typeText(apiVersionOf(form), form.kind));
}

function refuseFaults(
  faults: readonly string[],
  metadata: Record<string, unknown>,
  type: string,
): void {
  if (faults.length === 0) return;
  const object = `${metadata['namespace'] ?? ''}/${metadata['name'] ?? ''}`;
  const list = faults.length === 1 ? faults[0] : `errors:\n  ${faults.join('\n  ')}`;
  throw badRequest(`failed to create typed patch object (${object}; ${type}): ${list}`);
}

/** A CertificateSigningRequest's `approval` writes the conditions of its status. */
const writesStatus = ({ subresource }: Target): boolean =>
  subresource === 'status' || subresource === 'approval';

/** The status, and the metadata that identifies the object. */
function statusPart(
  { kind, subresource }: Target,
  body: Record<string, unknown>,
  metadata: Record<string, unknown>,
): object {
  const { apiVersion, status } = body;
  const written: readonly string[] = [...IDENTITY, ...statusParts(kind)];
  const entries = Object.entries(metadata).filter(([key]) => written.includes(key));
  const rest = { apiVersion, kind: kind.kind, metadata: Object.fromEntries(entries) };
  if (status === undefined) return rest;
  if (subresource !== 'approval' || !isRecord(status)) return { ...rest, status };
  // An approval does not write the certificate, so its manager must not own it.
  const { certificate: _certificate, ...approval } = status;
  return { ...rest, status: approval };
}

/**
 * The faults that merge types do not show: unknown fields within atomic values, and wrong types in
 * the part that the target does not write. The written part is decoded after the merge.
 */
function deeperFaults(target: Target, body: object): readonly string[] {
  const { kind, served, subresource } = target;
  const isWritten = (path: string): boolean =>
    !kind.hasStatus ||
    (/^status\b/.test(path) === writesStatus(target) &&
      !(subresource === 'approval' && path === 'status.certificate'));
  return checkStructure(body, (served ?? kind).schema, { onUnknown: 'keep' }).flatMap((problem) => {
    if (problem.kind === 'unknown') return `.${problem.path}: field not declared in schema`;
    return isWritten(problem.path) ? [] : `.${problem.path}: ${problem.message}`;
  });
}

function typeText(apiVersion: string, kind: string): string {
  return `${apiVersion.includes('/') ? '' : '/'}${apiVersion}, Kind=${kind}`;
}

/** Fields without a type, list items without a key, and duplicate items. */
function findFaults(
  type: MergeType,
  value: unknown,
  path: readonly string[],
  faults: string[],
): void {
  if (type.shape === 'object' && isRecord(value)) {
    for (const key of Object.keys(value)) {
      if (faults.length >= FAULTS_MAX) return;
      const inner = type.field(key) ?? type.others;
      const place = [...path, fieldStep(key)];
      if (inner === undefined) faults.push(`${pathText(place)}: field not declared in schema`);
      else findFaults(inner, value[key], place, faults);
    }
    return;
  }
  if ((type.shape !== 'keyed' && type.shape !== 'set') || !Array.isArray(value)) return;
  const seen = new Set<string>();
  for (const [at, item] of value.entries()) {
    if (faults.length >= FAULTS_MAX) return;
    if (type.shape === 'set' && item === null) {
      faults.push(
        `${pathText(path)}: element ${at}: associative list without keys has an element that's an explicit null`,
      );
      continue;
    }
    const step = type.shape === 'set' ? valueStep(item) : itemStep(type, item);
    if (step === undefined) {
      const keys =
        type.shape === 'keyed' ? type.keys.map((key) => JSON.stringify(key)).join(' ') : '';
      faults.push(
        `${pathText(path)}: element ${at}: associative list with keys has an element that omits all key fields [${keys}] (and doesn't have default values for any key fields)`,
      );
      continue;
    }
    if (seen.has(step)) {
      faults.push(`${pathText(path)}: duplicate entries for key ${pathText([step])}`);
    }
    seen.add(step);
    if (type.shape === 'keyed') findFaults(type.items, item, [...path, step], faults);
  }
}
