/** A PodRange for tests. */

import type { KindMap } from '../../src/client/types.ts';

/** Typed as a kind that every client takes. */
export const podRange = (cidr: string, name = cidr.replace(/\W+/g, '-')) =>
  ({
    apiVersion: 'skein.io/v1',
    kind: 'PodRange',
    metadata: { name },
    spec: { cidr },
  }) as KindMap['ConfigMap'];
