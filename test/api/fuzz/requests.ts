/** Requests as clients send them, for every kind in every version, and the same ones damaged. */

import type { KubeObject } from '../../../src/resources/types.ts';
import { createKindRegistry, type FoundKind } from '../../resources/kind-registry.ts';
import { everyKind } from '../../support/every-kind.ts';
import { type Draw, damageText, damageValue, pick } from './mutations.ts';

export type FuzzRequest = {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
};

/** A kind as one version serves it, with an object of that version. */
export type Sample = FoundKind & { readonly apiVersion: string; readonly object: KubeObject };

const NAMES = ['sample', 'a', 'b', 'c'];
const DOCUMENTS = [
  '/api',
  '/apis',
  '/api/v1',
  '/apis/apps',
  '/apis/apps/v1',
  '/version',
  '/openapi/v3',
  '/openapi/v3/apis/apps/v1',
  '/readyz',
  '/metrics',
];
const QUERIES = [
  'limit=2',
  'labelSelector=set%3Dsamples',
  'labelSelector=a+in+(b,c),!d,e!%3Df',
  'fieldSelector=metadata.name%3Dsample',
  'fieldSelector=status.phase!%3DRunning',
  'resourceVersion=0',
  'resourceVersion=1&resourceVersionMatch=Exact&limit=1',
  'watch=1&timeoutSeconds=1',
  'dryRun=All',
  'fieldValidation=Strict',
  'fieldValidation=Warn',
  'fieldManager=fuzz',
  'force=true',
  'pretty=true',
  'propagationPolicy=Foreground',
  'gracePeriodSeconds=0',
  'container=main&tailLines=1',
];
const ACCEPTS = [
  'application/json',
  'application/yaml',
  'application/vnd.kubernetes.protobuf',
  'application/json;as=Table;v=v1;g=meta.k8s.io',
  'application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io',
  'application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io',
  'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json',
];
const PATCHES = ['json', 'merge', 'strategic-merge'];
const SUBRESOURCES = ['status', 'scale', 'log', 'binding', 'eviction', 'token', 'approval'];

/** Every kind that clients may create, in each of its versions. */
export function samples(namespace: string): readonly Sample[] {
  const registry = createKindRegistry();
  const found = (apiVersion: string, kind: string) => {
    const [group, version] = apiVersion.includes('/') ? apiVersion.split('/') : ['', apiVersion];
    return registry.byGroupVersionKind(group ?? '', version ?? '', kind)?.kind;
  };
  const objects = everyKind((...of) => found(...of) !== undefined, namespace);
  return objects.flatMap((object) => {
    const kind = found(object.apiVersion ?? '', object.kind ?? '');
    if (kind === undefined) return [];
    const own: Sample = { kind, apiVersion: object.apiVersion ?? '', object };
    const older = kind.served.map((served): Sample => {
      const apiVersion = `${served.group}/${served.version}`.replace(/^\//, '');
      const full = structuredClone(object);
      kind.defaults?.(full);
      return { kind, served, apiVersion, object: { ...served.fromStorage(full), apiVersion } };
    });
    return [own, ...older];
  });
}

export function collectionPath({ kind, apiVersion }: Sample, namespace: string): string {
  const root = apiVersion.includes('/') ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
  return `${root}${kind.namespaced ? `/namespaces/${namespace}` : ''}/${kind.plural}`;
}

/** A request that most servers would take. */
function sound(draw: Draw, sample: Sample, namespace: string): FuzzRequest {
  const object = structuredClone(sample.object);
  const name = draw(4) !== 0 ? object.metadata.name : pick(draw, NAMES);
  object.metadata.name = name;
  const collection = collectionPath(sample, namespace);
  const one = `${collection}/${encodeURIComponent(name)}`;
  const json = { 'content-type': 'application/json' };
  const query = draw(3) === 0 ? `?${pick(draw, QUERIES)}` : '';
  if (draw(4) === 0) damageValue(draw, object);
  const body = JSON.stringify(object);
  switch (draw(12)) {
    case 0:
      return { method: 'GET', path: `${collection}${query}`, headers: {} };
    case 1:
      return { method: 'GET', path: `${one}${query}`, headers: {} };
    case 2:
      return { method: draw(3) === 0 ? 'DELETE' : 'GET', path: `${one}${query}`, headers: {} };
    case 3:
    case 4:
      return { method: 'PUT', path: `${one}${query}`, headers: json, body };
    case 5:
    case 6:
    case 7: {
      const type = pick(draw, PATCHES);
      const headers = { 'content-type': `application/${type}-patch+json` };
      const [key = 'spec', value] = pick(draw, Object.entries(object));
      const operation = { op: pick(draw, ['add', 'replace', 'test']), path: `/${key}`, value };
      const patch = type === 'json' ? [operation] : { [key]: value };
      return { method: 'PATCH', path: `${one}${query}`, headers, body: JSON.stringify(patch) };
    }
    case 8: {
      const method = pick(draw, ['GET', 'PUT', 'POST', 'PATCH']);
      const path = `${one}/${pick(draw, SUBRESOURCES)}${query}`;
      if (method === 'GET') return { method, path, headers: {} };
      const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
      return { method, path, headers: { 'content-type': type }, body };
    }
    case 9:
      return { method: 'GET', path: pick(draw, DOCUMENTS), headers: {} };
    default:
      return { method: 'POST', path: `${collection}${query}`, headers: json, body };
  }
}

/** Damages one part of the request. */
function damage(draw: Draw, request: FuzzRequest): FuzzRequest {
  const { path, headers, body } = request;
  switch (draw(body === undefined ? 3 : 8)) {
    case 0: {
      // The HTTP syntax stays valid: a malformed request never reaches the API.
      const damaged = encodeURI(damageText(draw, path)).replaceAll('%25', '%');
      return { ...request, path: damaged.startsWith('/') ? damaged : `/${damaged}` };
    }
    case 1: {
      const query = encodeURI(damageText(draw, pick(draw, QUERIES))).replaceAll('%25', '%');
      return { ...request, path: `${path}${path.includes('?') ? '&' : '?'}${query}` };
    }
    case 2: {
      const accept = pick(draw, ACCEPTS);
      const value = draw(3) === 0 ? damageText(draw, accept).replace(/[^ -~]/g, '') : accept;
      return { ...request, headers: { ...headers, accept: value } };
    }
    case 3:
      return { ...request, body: damageText(draw, body ?? '') };
    default: {
      const value = parsed(body);
      if (value === undefined) return request;
      damageValue(draw, value);
      return { ...request, body: JSON.stringify(value) };
    }
  }
}

function parsed(body = ''): object | undefined {
  try {
    const value: unknown = JSON.parse(body);
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

const DAMAGES_MAX = 3;

/** The next request about one of the `known` samples in `namespace`. */
export function drawRequest(draw: Draw, known: readonly Sample[], namespace: string): FuzzRequest {
  let request = sound(draw, pick(draw, known), namespace);
  for (let left = draw(DAMAGES_MAX + 1); left > 0; left--) request = damage(draw, request);
  return request;
}
