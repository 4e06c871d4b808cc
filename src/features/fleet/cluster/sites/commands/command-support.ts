/** What the commands of a hub and of a site share: checks of their input, and waits. */

import * as v from 'valibot';
import type { Client } from '../../../../../client/types.ts';
import type { DialOptions, FleetConnection } from '../../../../../contracts/fleet-transport.ts';
import { sleep, withDeadline } from '../../../../../lib/async.ts';
import type { Clock } from '../../../../../lib/clock.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { ADDRESSES_MAX, LABELS_MAX } from '../../../kinds/hub.ts';
import type { TokenOrder } from '../../../kinds/membership.ts';
import { HUB } from '../../common/context.ts';
import { labelProblem } from '../hub/enrolment.ts';
import { dialOrFollow, SERVES_NOTHING } from '../site/follow-hub-key.ts';
import type { SitePorts } from '../site/site-identity.ts';
import { ADDRESS, LABELS, SITE_NAME } from '../wire/protocol.ts';

/** A command runs on any replica, with the client of an administrator. */
export type CommandComponents = SitePorts & {
  readonly client: Client;
  readonly clock: Clock;
  readonly nodeName: string;
  readonly fleetPort: number;
  /** The fleet port of each replica, as `host:port`. */
  readonly ownAddresses: readonly string[];
};

const POLL_MS = 100;
const DIAL_MS = 45_000;

export const invalid = (message: string): SkeinError => new SkeinError('config-invalid', message);

/** Throws config-invalid for a bad name or label. */
export function checkNameAndLabels({
  site,
  labels = {},
}: Pick<TokenOrder, 'site' | 'labels'>): void {
  if (site !== undefined && !v.is(SITE_NAME, site)) {
    throw invalid(
      `${JSON.stringify(site)} cannot name a site; use a DNS label such as shop-12, other than "${HUB}"`,
    );
  }
  const problem = v.is(LABELS, labels) ? labelProblem(labels) : `give at most ${LABELS_MAX} labels`;
  if (problem !== undefined) throw invalid(problem);
}

/** Adds `port` where an address has none. Throws config-invalid for a bad one. */
export function readAddresses(given: readonly string[], port: number): string[] {
  if (given.length > ADDRESSES_MAX) throw invalid(`give at most ${ADDRESSES_MAX} addresses`);
  return given.map((text) => {
    const address = [text, `${text}:${port}`].find((one) => v.is(ADDRESS, one));
    if (address !== undefined) return address;
    throw invalid(
      `${JSON.stringify(text)} is no address; write hub.example.com, 192.0.2.1:${port} or [2001:db8::1]`,
    );
  });
}

/** Resolves with false if `holds` is not true within the time. */
export async function holdsWithin(
  clock: Clock,
  waitMs: number,
  holds: () => boolean | Promise<boolean>,
): Promise<boolean> {
  const endMs = clock.monotonicMs() + waitMs;
  while (!(await holds())) {
    if (clock.monotonicMs() >= endMs) return false;
    await sleep(POLL_MS, clock);
  }
  return true;
}

/**
 * Opens a connection without handlers to the hub whose key is `peerId`. If the hub has rotated that
 * key, follows it to the new one.
 */
export function dialHub(
  { transport, clock }: CommandComponents,
  target: Pick<DialOptions, 'key' | 'addresses'> & { readonly peerId: string },
): Promise<FleetConnection> {
  const dial = async (signal: AbortSignal) => {
    const options = { ...target, name: HUB, handlers: SERVES_NOTHING, signal };
    const found = await dialOrFollow(transport, options);
    return 'hubKey' in found ? transport.dial({ ...options, peerId: found.hubKey }) : found;
  };
  return withDeadline(dial, { deadlineMs: DIAL_MS, clock, what: 'dialling the hub' });
}
