/**
 * The IPAddress object of each cluster IP, written and deleted in the Service's transaction. The
 * object only makes the allocation visible; the allocator's internal key is what reserves the
 * address.
 */

import { randomUUID } from 'node:crypto';
import { invariant } from '../../lib/invariant.ts';
import type { IPAddress } from '../../resources/generated/kinds.ts';
import {
  belongsTo,
  IP_ADDRESSES,
  ipAddressFor,
  isManaged,
} from '../../resources/networking/service-ranges.ts';
import { objectKey } from '../../store/keys.ts';
import { nowIso } from '../objects/context.ts';
import { encodeObject } from '../objects/encode.ts';
import type { AdmissionRequest } from './types.ts';

/**
 * Writes the IPAddress for an address that no Service holds. Returns false if somebody has already
 * reserved the address with an IPAddress for another object. An existing IPAddress that the
 * allocator made is a leftover: it does not block the address, and the controller replaces it.
 */
export function claimIpAddress(request: AdmissionRequest, address: string): boolean {
  const { verbs, object: service, checks, operations } = request;
  const key = objectKey({ ...IP_ADDRESSES, name: address });
  const stored = verbs.store.get(key);
  if (stored === undefined) {
    const kind = verbs.kindNamed('IPAddress');
    invariant(kind !== undefined, 'an API with Services has IPAddresses', { address });
    const object = ipAddressFor(service, address);
    object.metadata.uid = randomUUID();
    object.metadata.creationTimestamp = nowIso(verbs.clock);
    checks.push({ key, is: 'absent' });
    operations.push({ op: 'put', key, ...encodeObject(kind, object) });
    return true;
  }
  const present = stored.object as IPAddress;
  if (!isManaged(present) && !belongsTo(present, service)) return false;
  checks.push({ key, is: 'at', revision: stored.revision });
  return true;
}

/** Deletes the IPAddress that the allocator made for the request's Service, unless a finalizer keeps it. */
export function releaseIpAddress(request: AdmissionRequest, address: string): void {
  const key = objectKey({ ...IP_ADDRESSES, name: address });
  const present = request.verbs.store.get(key)?.object as IPAddress | undefined;
  if (present === undefined || present.metadata.finalizers?.length) return;
  if (isManaged(present) && belongsTo(present, request.object)) {
    request.operations.push({ op: 'delete', key });
  }
}
