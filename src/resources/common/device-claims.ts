/** Helpers for reading ResourceClaims, shared by the API, scheduler, claim controller and nodes. */

import type {
  DeviceRequest,
  ExactDeviceRequest,
  Pod,
  PodResourceClaim,
  ResourceClaim,
} from '../generated/kinds.ts';

/** One way to satisfy a request. `name` is `request` or `request/subrequest`, as in results. */
export type Alternative = ExactDeviceRequest & { readonly name: string };

/** A device of the cluster. */
export type DeviceReference = {
  readonly driver: string;
  readonly pool: string;
  readonly device: string;
};

/** The maximum number of devices in one allocation. */
export const RESULTS_MAX = 32;
/** The maximum number of consumers in `status.reservedFor`. */
export const CONSUMERS_MAX = 256;
/** Set before a claim is allocated, removed after it is deallocated. */
export const CLAIM_FINALIZER = 'resource.kubernetes.io/delete-protection';

/** The alternatives of a request, the preferred one first. */
export function alternativesOf({
  name,
  exactly,
  firstAvailable = [],
}: DeviceRequest): readonly Alternative[] {
  const subrequests = firstAvailable.map((one) => ({ ...one, name: `${name}/${one.name}` }));
  return exactly === undefined ? subrequests : [{ ...exactly, name }, ...subrequests];
}

/** True if `requests` names this alternative or its request. An empty list means all. */
export function appliesTo(requests: readonly string[] = [], alternative: string): boolean {
  const [request = ''] = alternative.split('/');
  return requests.length === 0 || requests.includes(alternative) || requests.includes(request);
}

/** `<driver>/<pool>/<device>`: unique in the cluster. */
export function deviceId({ driver, pool, device }: DeviceReference): string {
  return `${driver}/${pool}/${device}`;
}

/**
 * The name of the ResourceClaim for an entry of `spec.resourceClaims`. Undefined until it has been
 * created from its template; null if the pod's status says that none is needed.
 */
export function claimNameOf(pod: Pod, entry: PodResourceClaim): string | null | undefined {
  if (entry.resourceClaimName !== undefined) return entry.resourceClaimName;
  const status = pod.status?.resourceClaimStatuses?.find(({ name }) => name === entry.name);
  return status && (status.resourceClaimName ?? null);
}

/** The known names of a pod's ResourceClaims. */
export function claimNamesOf(pod: Pod): readonly string[] {
  return (pod.spec.resourceClaims ?? []).flatMap((entry) => claimNameOf(pod, entry) ?? []);
}

/** True if the pod is among the claim's consumers. */
export function isReservedForPod({ status }: ResourceClaim, pod: Pod): boolean {
  return (status?.reservedFor ?? []).some(({ uid }) => uid === pod.metadata.uid);
}

/** A copy of the claim with the pod among its consumers. */
export function withConsumer(claim: ResourceClaim, pod: Pod): ResourceClaim {
  const { name, uid = '' } = pod.metadata;
  const others = (claim.status?.reservedFor ?? []).filter((consumer) => consumer.uid !== uid);
  const reservedFor = [...others, { resource: 'pods', name, uid }];
  return { ...claim, status: { ...claim.status, reservedFor } };
}
