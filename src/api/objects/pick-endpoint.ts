/** Selects the endpoint of a Service that the API server itself connects to: webhooks, the proxy. */

import type { Random } from '../../lib/random.ts';
import type { Endpoints } from '../../resources/generated/kinds.ts';

export type EndpointComponents = {
  readonly random: Random;
  /** True for a node to which the mesh has no link. Default: all are reachable. */
  readonly isUnreachable?: ((nodeName: string) => boolean) | undefined;
};

/**
 * A random ready address with its port of that name; undefined without any. Addresses on
 * unreachable nodes are taken only if there is no other.
 */
export function pickEndpoint(
  { random, isUnreachable }: EndpointComponents,
  endpoints: Pick<Endpoints, 'subsets'> | undefined,
  portName: string,
) {
  const ready = (endpoints?.subsets ?? []).flatMap(({ addresses = [], ports = [] }) => {
    const port = ports.find(({ name = '' }) => name === portName)?.port;
    return port === undefined ? [] : addresses.map((address) => ({ address, port }));
  });
  if (ready.length === 0) return undefined;
  const reachable = ready.filter(
    ({ address: { nodeName } }) => !nodeName || !isUnreachable?.(nodeName),
  );
  return random.pick(reachable.length > 0 ? reachable : ready);
}
