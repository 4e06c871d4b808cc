/** What the sources share: their view of the cluster, and their result before it is checked. */

import type { KindName, ObjectKey } from '../../../../src/client/types.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { EndpointSlice, Node, Service } from '../../../common/kinds.ts';
import { type Annotation, annotationOf, listOf } from './annotations.ts';

export interface SourceView {
  /** Of Services, only those with a hostname annotation are needed. */
  list(kind: KindName): Iterable<KubeObject>;
  get(kind: KindName, key: ObjectKey): KubeObject | undefined;
  nodes(): readonly Node[];
  slicesOf(service: Service): readonly EndpointSlice[];
}

/**
 * A hostname of an object, with the addresses or the name that it points at. `targets` is empty
 * while the object has none.
 */
export type Host = { readonly name: string; readonly targets: readonly string[] };

/** Reports a problem of the object at hand, with the remedy. */
export type Report = (message: string) => void;

/**
 * Reads a `*-hostname-source` annotation. Returns whether the hosts of the spec apply, and the
 * hosts of the `hostname` annotation that apply.
 */
export function hostnameSources(object: KubeObject, annotation: Annotation, report: Report) {
  const source = annotationOf(object, annotation)?.toLowerCase();
  if (source !== undefined && source !== 'annotation-only' && source !== 'defined-hosts-only')
    report(`The annotation ${annotation} is ignored: use annotation-only or defined-hosts-only`);
  return {
    usesSpec: source !== 'annotation-only',
    annotated: source === 'defined-hosts-only' ? [] : (listOf(object, 'hostname') ?? []),
  };
}

/** The addresses in the status of an Ingress or Service; its hostnames if it has none. */
export function balancerTargets(
  entries: readonly {
    readonly ip?: string | undefined;
    readonly hostname?: string | undefined;
  }[] = [],
): string[] {
  const addresses = entries.flatMap(({ ip }) => ip || []);
  return addresses.length > 0 ? addresses : entries.flatMap(({ hostname }) => hostname || []);
}
