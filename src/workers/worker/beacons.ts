/**
 * A worker that has no session with a replica multicasts its addresses on the local network. The
 * replicas that receive the beacon dial the worker, which learns their addresses from their hello
 * messages.
 */

import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { signAddresses } from '../../mesh/address-record.ts';
import type { Identity } from '../../mesh/identity.ts';
import { type DiscoveryOptions, LocalDiscovery } from '../../mesh/local-discovery.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { Uplink } from './uplink.ts';

export type BeaconsComponents = {
  readonly identity: Identity;
  readonly mesh: Pick<Mesh, 'addresses'>;
  readonly uplink: Pick<Uplink, 'home' | 'onLoss'>;
  readonly clock: Clock;
  readonly log: Logger;
};

/**
 * Starts sending beacons, and resolves with the function that stops it. While the worker has a
 * session, no timer runs.
 */
export async function sendBeacons(
  { identity, mesh, uplink, clock, log }: BeaconsComponents,
  options: DiscoveryOptions,
): Promise<() => void> {
  const own = await signAddresses(identity, mesh.addresses(), Math.round(clock.nowMs()));
  const discovery = new LocalDiscovery({
    ...options,
    clock,
    log,
    role: 'worker',
    own: () => own,
    isLost: () => uplink.home === undefined,
  });
  const unfollow = uplink.onLoss(() => discovery.reachChanged());
  await discovery.start();
  return () => {
    unfollow();
    discovery.stop();
  };
}
