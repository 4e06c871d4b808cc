/** The conditions of an APIService, with upstream's reasons. Pure. */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { NAMESPACED_OBJECTS } from '../../../src/resources/apiregistration/api-service.ts';
import type {
  APIServiceCondition,
  APIServiceSpec,
  Endpoints,
  Service,
} from '../../common/kinds.ts';

/** The result of a check. */
export type Availability = {
  readonly reason: string;
  readonly message: string;
  /** Whether the backend has deletable namespaced resources. Absent if discovery was not read. */
  readonly hasNamespacedObjects?: boolean;
};

/** Why the Service leads to no backend; undefined if it does. */
export function serviceProblem(
  { namespace, name, port }: NonNullable<APIServiceSpec['service']>,
  service: Service | undefined,
  endpoints: Pick<Endpoints, 'subsets'> | undefined,
): Availability | undefined {
  const subject = `service/${name} in "${namespace}"`;
  if (!service) return { reason: 'ServiceNotFound', message: `${subject} is not present` };
  if (service.spec.type === 'ExternalName') return undefined;
  const declared = service.spec.ports?.find((one) => one.port === port);
  if (!declared) {
    return { reason: 'ServicePortError', message: `${subject} is not listening on port ${port}` };
  }
  if (!endpoints) {
    return { reason: 'EndpointsNotFound', message: `cannot find endpoints for ${subject}` };
  }
  const { name: portName = '' } = declared;
  const isReady = endpoints.subsets?.some(
    ({ addresses = [], ports = [] }) =>
      addresses.length > 0 && ports.some((one) => (one.name ?? '') === portName),
  );
  const message = `endpoints for ${subject} have no addresses with port name "${portName}"`;
  return isReady ? undefined : { reason: 'MissingEndpoints', message };
}

/** The conditions after a check. Conditions of other writers are kept. */
export function decideConditions(
  present: readonly APIServiceCondition[],
  { reason, message, hasNamespacedObjects }: Availability,
  nowMs: number,
): APIServiceCondition[] {
  const conditions = new Map(present.map((condition) => [condition.type, condition]));
  const set = (next: APIServiceCondition) => {
    const known = conditions.get(next.type);
    const since = known?.status === next.status ? known.lastTransitionTime : undefined;
    conditions.set(next.type, { ...next, lastTransitionTime: since ?? isoSeconds(nowMs) });
  };
  const status = reason === 'Passed' || reason === 'Local' ? 'True' : 'False';
  set({ type: 'Available', status, reason, message });
  if (hasNamespacedObjects === false) conditions.delete(NAMESPACED_OBJECTS);
  if (hasNamespacedObjects === true) {
    const message = 'the deletion of a namespace waits for this server';
    set({ type: NAMESPACED_OBJECTS, status: 'True', reason: 'Discovered', message });
  }
  return [...conditions.values()];
}
