/** The annotations of external-dns, under both of its prefixes. */

import { parseDurationMs } from '../../../../src/lib/duration.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';

/** The first wins; external-dns used the second until its version 0.22. */
const PREFIXES = ['external-dns.kubernetes.io/', 'external-dns.alpha.kubernetes.io/'];
const SUPPORTED = [
  'access',
  'controller',
  'endpoints-type',
  'exclude',
  'gateway-hostname-source',
  'hostname',
  'ingress-hostname-source',
  'internal-hostname',
  'target',
  'ttl',
] as const;
/**
 * The most entries read from a list. This is above the limits for names and targets, so that
 * exceeding those limits is still noticed and reported.
 */
const ENTRIES_MAX = 1_024;
const TTL_SECONDS_MAX = 2 ** 31 - 1;

export type Annotation = (typeof SUPPORTED)[number];

/** The prefilter of informers for objects with a hostname annotation. */
export const ANNOTATION_TEXTS = PREFIXES.flatMap((prefix) => [
  `${prefix}hostname`,
  `${prefix}internal-hostname`,
]);

/** The value of an annotation. */
export function annotationOf({ metadata }: KubeObject, name: Annotation): string | undefined {
  const values = PREFIXES.map((prefix) => metadata.annotations?.[prefix + name]);
  return values.find((value) => value !== undefined)?.trim();
}

/** The entries of an annotation with a list; undefined without any. */
export function listOf(object: KubeObject, name: Annotation): string[] | undefined {
  const entries = annotationOf(object, name)
    ?.split(/[\s,]+/, ENTRIES_MAX)
    .filter(Boolean);
  return entries?.length ? entries : undefined;
}

/** True if the object is meant for another controller, or for none. */
export function isExcluded(object: KubeObject): boolean {
  const controller = annotationOf(object, 'controller') ?? 'dns-controller';
  return controller !== 'dns-controller' || annotationOf(object, 'exclude') === 'true';
}

/** The object's annotations of external-dns that have no effect here. */
export function unsupportedAnnotations({ metadata }: KubeObject): string[] {
  return Object.keys(metadata.annotations ?? {}).filter((key) =>
    PREFIXES.some(
      (prefix) => key.startsWith(prefix) && !SUPPORTED.some((one) => key === prefix + one),
    ),
  );
}

/** Parses seconds or a duration into seconds; undefined if it is no TTL. */
export function parseTtl(text: string): number | undefined {
  if (text.length > 32) return undefined;
  const ms = parseDurationMs(/^\d+$/.test(text) ? `${text}s` : text, 'openapi');
  const seconds = Math.floor((ms ?? -1) / 1000);
  return seconds >= 0 && seconds <= TTL_SECONDS_MAX ? seconds : undefined;
}
