/** Decides the addresses and the condition in a Service's status. Pure. */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { ADDRESSES_ANNOTATION } from '../../common/address-pools.ts';
import type { Service } from '../../common/kinds.ts';
import {
  BALANCER_CONDITION,
  balancerCondition,
  describeAddresses,
  isManaged,
  PORTS_ANNOTATION,
} from '../../common/load-balancers.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { aliasesOf, withAliasesResolved } from './aliases.ts';
import { type Assignment, familiesOf, type View, wantedAddresses } from './assignment.ts';
import { assignNodeAddresses } from './node-addresses.ts';
import { assignPoolAddresses } from './pool-addresses.ts';
import { withUnservingNodes } from './unserving-nodes.ts';

const WAITING = 'No selected node is up and has checked the ports';
const WAITING_LOCAL = ', with a ready endpoint as externalTrafficPolicy Local requires';

/** The Service's assignment; undefined if it is not this controller's, or no node takes part. */
export function decideAssignment(service: Service, view: View): Assignment | undefined {
  const isOn = view.nodes.some(({ metadata }) => metadata.annotations?.[PORTS_ANNOTATION]);
  if (!isOn || !isManaged(service)) return undefined;
  const asked = assign(withAliasesResolved(service), view);
  const aliases = aliasesOf(service);
  if (asked.reason !== 'AllocationFailed' || aliases.length === 0) return asked;
  const readings = aliases.map(({ own, alias }) => `${alias} is read as ${own}.`);
  const problem = [...readings, asked.problem].join(' ');
  // An alias annotation may be left over from another load balancer. If it cannot be satisfied, it
  // is ignored, unless the cluster has pools and the Service is new or had already failed. So it
  // takes no address away, and keeps no Service pending in a cluster without pools.
  const before = balancerCondition(service)?.reason ?? 'AllocationFailed';
  if (view.pools.length > 0 && before === 'AllocationFailed') return { ...asked, problem };
  const fallback = assign(service, view);
  const problems = [problem, 'Until then it is ignored.', fallback.problem ?? []];
  return { ...fallback, problem: problems.flat().join(' ') };
}

function assign(service: Service, view: View): Assignment {
  const wanted = wantedAddresses(service);
  if (wanted === undefined) {
    const problem = `spec.loadBalancerIP and the annotation ${ADDRESSES_ANNOTATION} take at most one IP address per family of the Service (${familiesOf(service).join(', ')}).`;
    return { reason: 'AllocationFailed', ingress: [], problem };
  }
  const ofNodes = view.nodes.flatMap(addressesOfNode);
  const wantsNodes = wanted.length > 0 && wanted.every((ip) => ofNodes.includes(ip));
  const fromPools = wantsNodes ? undefined : assignPoolAddresses(service, wanted, view);
  return withUnservingNodes(service, fromPools ?? assignNodeAddresses(service, wanted, view), view);
}

/** The status that shows an assignment. Without one, only this controller's entries are removed. */
export function statusWith(
  service: Service,
  assignment: Assignment | undefined,
  nowMs: number,
): NonNullable<Service['status']> {
  const { conditions = [], ...rest } = service.status ?? {};
  const others = conditions.filter(({ type }) => type !== BALANCER_CONDITION);
  const before = balancerCondition(service);
  if (assignment === undefined) {
    if (before === undefined) return service.status ?? {};
    return {
      ...rest,
      ...(isManaged(service) && { loadBalancer: {} }),
      ...(others.length > 0 && { conditions: others }),
    };
  }
  const { reason, ingress } = assignment;
  const status = ingress.length > 0 ? 'True' : 'False';
  const condition = {
    type: BALANCER_CONDITION,
    status,
    reason,
    message: describe(service, assignment),
    lastTransitionTime: before?.status === status ? before.lastTransitionTime : isoSeconds(nowMs),
  };
  return {
    loadBalancer: ingress.length > 0 ? { ingress: [...ingress] } : {},
    conditions: before
      ? conditions.with(conditions.indexOf(before), condition)
      : [...others, condition],
  };
}

function describe({ spec }: Service, { ingress, problem }: Assignment): string {
  if (ingress.length === 0) {
    return problem ?? `${WAITING}${spec.externalTrafficPolicy === 'Local' ? WAITING_LOCAL : ''}.`;
  }
  const assigned = describeAddresses(ingress.map(({ ip = '' }) => ip));
  return problem === undefined ? assigned : `${assigned} ${problem}`;
}
