/**
 * Content negotiation. kubectl sends lists of alternatives (Table first, protobuf often, JSON
 * last); the first supported one wins, in order of quality. Results are cached by header text:
 * there are few.
 */

import type { AggregatedVersion } from '../discovery/documents.ts';
import { unsupportedMediaType } from '../status.ts';
import type { PatchType } from '../types.ts';
import { notAcceptable } from './errors.ts';

export type Format = 'json' | 'yaml' | 'protobuf';

export const PROTOBUF = 'application/vnd.kubernetes.protobuf';
const MEDIA_TYPES = ['application/json', 'application/yaml', PROTOBUF];
const STREAM_TYPES = ['application/json;stream=watch', `${PROTOBUF};stream=watch`];
/** The representation of objects: whole, as a Table, or metadata only. */
export type Shape = 'Object' | 'Table' | 'PartialObjectMetadata' | 'PartialObjectMetadataList';

export type Representation = {
  readonly format: Format;
  readonly shape: Shape;
  /** Version of meta.k8s.io for other shapes than Object. */
  readonly metaVersion: 'v1' | 'v1beta1';
};

const HEADERS_REMEMBERED_MAX = 256;

/** Whole objects as JSON. */
const PLAIN_JSON: Representation = { format: 'json', shape: 'Object', metaVersion: 'v1' };

export type DiscoveryForm = {
  /** Absent: the older documents. */
  readonly aggregated?: AggregatedVersion;
  readonly protobuf: boolean;
};

const remembered = new Map<string, Representation | 'none'>();

export type Offer = {
  /**
   * False for custom resources: they have no protobuf messages, though their metadata does. Default
   * true.
   */
  readonly protobuf?: boolean;
  /** True for watches, for which YAML is not supported. Default false. */
  readonly stream?: boolean;
};

/** The best supported alternative of an Accept header; throws 406 if there is none. */
export function negotiate(accept: string | undefined, offer: Offer = {}): Representation {
  if (accept === undefined || accept === '' || accept === '*/*') return PLAIN_JSON;
  const { protobuf = true, stream = false } = offer;
  const id = `${protobuf} ${stream} ${accept}`;
  let found = remembered.get(id);
  if (found === undefined) {
    found = choose(accept, { protobuf, stream }) ?? 'none';
    if (remembered.size >= HEADERS_REMEMBERED_MAX) remembered.clear();
    remembered.set(id, found);
  }
  if (found !== 'none') return found;
  const types = (stream ? STREAM_TYPES : MEDIA_TYPES).join(', ');
  if (mediaRanges(accept).some(({ type }) => formatOf(type) !== undefined)) {
    throw notAcceptable(`only the following media types are accepted: ${types}`);
  }
  throw notAcceptable(`406: Not Acceptable\n\nAvailable representations: ${types}`, {});
}

/** True if the client prefers protobuf to JSON, also for a Status. */
export function prefersProtobuf(accept: string | undefined): boolean {
  if (accept === undefined || !accept.includes(PROTOBUF)) return false;
  return choose(accept, { protobuf: true, stream: false })?.format === 'protobuf';
}

/** One alternative of an Accept header. */
export type MediaRange = {
  readonly type: string;
  readonly parameters: ReadonlyMap<string, string>;
  readonly quality: number;
};

/** The alternatives of an Accept header, best first. */
export function mediaRanges(accept: string): readonly MediaRange[] {
  const ranges = accept.split(',').map((part): MediaRange => {
    const [type = '', ...rest] = part.split(';').map((piece) => piece.trim());
    const parameters = new Map<string, string>();
    for (const piece of rest) {
      const equals = piece.indexOf('=');
      if (equals > 0) parameters.set(piece.slice(0, equals).toLowerCase(), piece.slice(equals + 1));
    }
    const quality = Number(parameters.get('q') ?? '1');
    return { type: type.toLowerCase(), parameters, quality: Number.isNaN(quality) ? 0 : quality };
  });
  return ranges.filter(({ quality }) => quality > 0).sort((a, b) => b.quality - a.quality);
}

function choose(accept: string, offer: Required<Offer>): Representation | undefined {
  for (const range of mediaRanges(accept)) {
    const format = formatOf(range.type);
    if (format === undefined || (offer.stream && format === 'yaml')) continue;
    const shape = range.parameters.get('as');
    if (format === 'protobuf' && !(shape === undefined ? offer.protobuf : shape !== 'Table')) {
      continue;
    }
    if (shape === undefined) return { format, shape: 'Object', metaVersion: 'v1' };
    const version = range.parameters.get('v') ?? 'v1';
    const group = range.parameters.get('g') ?? 'meta.k8s.io';
    if (!isShape(shape) || group !== 'meta.k8s.io') continue;
    if (version === 'v1' || version === 'v1beta1') return { format, shape, metaVersion: version };
  }
  return undefined;
}

function formatOf(type: string): Format | undefined {
  if (type === 'application/json' || type === '*/*' || type === 'application/*') return 'json';
  if (type === 'application/yaml' || type === 'application/x-yaml' || type === 'text/yaml') {
    return 'yaml';
  }
  return type === PROTOBUF ? 'protobuf' : undefined;
}

function isShape(shape: string): shape is Exclude<Shape, 'Object'> {
  return (
    shape === 'Table' || shape === 'PartialObjectMetadata' || shape === 'PartialObjectMetadataList'
  );
}

const PATCH_TYPES: ReadonlyMap<string, PatchType> = new Map([
  ['application/json-patch+json', 'json'],
  ['application/merge-patch+json', 'merge'],
  ['application/strategic-merge-patch+json', 'strategic'],
  ['application/apply-patch+yaml', 'apply'],
]);

/** The patch type of a Content-Type header; throws 415 for unknown types. */
export function patchTypeOf(contentType: string | undefined): PatchType {
  const found = PATCH_TYPES.get(mediaType(contentType));
  if (found !== undefined) return found;
  throw unsupportedMediaType();
}

/** The format of a body by its Content-Type, JSON if it is absent; throws 415 for unknown types. */
export function bodyFormatOf(contentType: string | undefined): Format {
  const type = contentType === undefined ? 'application/json' : mediaType(contentType);
  const format = formatOf(type);
  if (format !== undefined) return format;
  throw unsupportedMediaType(
    `the body of the request was in an unknown format - accepted media types include: ${MEDIA_TYPES.join(', ')}`,
  );
}

function mediaType(contentType: string | undefined): string {
  if (contentType === undefined) return '';
  const end = contentType.indexOf(';');
  return (end < 0 ? contentType : contentType.slice(0, end)).trim().toLowerCase();
}

/**
 * The best supported format; the older documents in JSON if there is none. `isRoot`: the request is
 * for /api or /apis, which alone have aggregated documents.
 */
export function discoveryForm(accept: string | undefined, isRoot: boolean): DiscoveryForm {
  const older = { protobuf: prefersProtobuf(accept) };
  if (!isRoot || accept === undefined || !accept.includes('APIGroupDiscoveryList')) return older;
  for (const { type, parameters } of mediaRanges(accept)) {
    if (type !== 'application/json' && type !== '*/*' && type !== PROTOBUF) continue;
    if (parameters.get('as') !== 'APIGroupDiscoveryList') return older;
    if (parameters.get('g') !== 'apidiscovery.k8s.io') continue;
    const version = parameters.get('v');
    if (version === 'v2' || version === 'v2beta1') {
      return { aggregated: version, protobuf: type === PROTOBUF };
    }
  }
  return older;
}

/** The Content-Type of a format; clients recognize the aggregated one by its parameters. */
export function discoveryType({ aggregated, protobuf }: DiscoveryForm): string {
  const type = protobuf ? PROTOBUF : 'application/json';
  if (aggregated === undefined) return type;
  return `${type};g=apidiscovery.k8s.io;v=${aggregated};as=APIGroupDiscoveryList`;
}
