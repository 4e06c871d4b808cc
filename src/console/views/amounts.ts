/** A pod's requests and limits as numbers. Pure. */

import type { Container, Pod } from '../../resources/generated/kinds.ts';
import { amountOf } from '../ui/amount.ts';

export type Resource = 'cpu' | 'memory';

/** The request as the scheduler counts it: with the largest init container and the overhead. */
export function requestOf({ spec }: Pod, resource: Resource): number {
  const of = ({ resources }: Container) => amountOf(resources?.requests?.[resource]);
  let sidecars = 0;
  let initPeak = 0;
  for (const container of spec.initContainers ?? []) {
    if (isSidecar(container)) sidecars += of(container);
    else initPeak = Math.max(initPeak, sidecars + of(container));
  }
  const running = spec.containers.reduce((sum, container) => sum + of(container), sidecars);
  const own = amountOf(spec.resources?.requests?.[resource]);
  return (own || Math.max(running, initPeak)) + amountOf(spec.overhead?.[resource]);
}

/** The limit of the running pod; 0 if any of its containers has none. */
export function limitOf({ spec }: Pod, resource: Resource): number {
  const limits = [...spec.containers, ...(spec.initContainers ?? []).filter(isSidecar)].map(
    ({ resources }) => amountOf(resources?.limits?.[resource]),
  );
  const together = limits.includes(0) ? 0 : limits.reduce((sum, limit) => sum + limit, 0);
  return amountOf(spec.resources?.limits?.[resource]) || together;
}

const isSidecar = ({ restartPolicy }: Container) => restartPolicy === 'Always';
