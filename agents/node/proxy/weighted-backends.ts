/** The backends of a port whose EndpointSlices have weights, as those of UDPRoutes do. Pure. */

import type { EndpointSlice } from '../../../src/resources/generated/kinds.ts';
import { isWeighted, WEIGHT_ANNOTATION } from '../../common/load-balancers.ts';
import {
  type Backend,
  chooseBackends,
  type LocalNode,
  type PortInFamily,
  portIn,
} from '../common/endpoints.ts';

export type WeightedBackends = {
  /** Each backend is repeated once for each of its slots. */
  readonly backends: readonly Backend[];
  /** The slots of slices without a backend. */
  readonly droppedSlots: number;
};

/** The number of a slice's slots in a picker. A malformed weight counts as 1. */
export function slotsOf(slice: EndpointSlice): number {
  const endpoints = slice.endpoints?.length ?? 0;
  const weight = slice.metadata.annotations?.[WEIGHT_ANNOTATION];
  if (weight === undefined) return endpoints;
  return Math.max(1, endpoints) * (/^[1-9]\d{0,5}$/.test(weight) ? Number(weight) : 1);
}

/**
 * The backends of a port by weight; undefined if the port has no weighted slice. The slots of
 * unreachable endpoints go to the other endpoints of their slice, so that each slice keeps its
 * share.
 */
export function weighBackends(
  slices: readonly EndpointSlice[],
  port: PortInFamily,
  from: LocalNode,
): WeightedBackends | undefined {
  const weighted = slices.filter((slice) => isWeighted(slice) && portIn(slice, port) !== undefined);
  if (weighted.length === 0) return undefined;
  const backends: Backend[] = [];
  let droppedSlots = 0;
  for (const slice of weighted.sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))) {
    const { cluster } = chooseBackends([slice], port, from);
    const slots = slotsOf(slice);
    for (let slot = 0; slot < slots; slot++) {
      const backend = cluster[slot % cluster.length];
      if (backend === undefined) droppedSlots++;
      else backends.push(backend);
    }
  }
  return { backends, droppedSlots };
}
