/**
 * The node's side of `skein fleet rotate`. A command replaces the key in a single write, and the
 * controllers then reconnect with the new key.
 */

import { sleep } from '../../../../../lib/async.ts';
import { hasCode, SkeinError } from '../../../../../lib/errors.ts';
import { TimeBudget } from '../../../../../lib/event-loop/time-budget.ts';
import { isConditionTrue } from '../../../../../resources/common/conditions.ts';
import type { HubRotationOrder, Outcome } from '../../../kinds/membership.ts';
import { CONNECTED } from '../../../kinds/names.ts';
import { ROTATIONS_MAX, runsRelease04, type Site } from '../../../kinds/site.ts';
import { hubOf, sitesOf } from '../../common/site-objects.ts';
import { changeIdentity, hubIdentityIn } from '../hub/hub-identity.ts';
import { replaceHubKey } from '../hub/hub-key.ts';
import { tokenIds } from '../hub/tokens.ts';
import { askForKeys } from '../site/follow-hub-key.ts';
import { identityIn, type SiteIdentity, saveIdentity } from '../site/site-identity.ts';
import { newKey, publicKeyOf, signSuccession } from '../wire/succession.ts';
import { type CommandComponents, dialHub, holdsWithin, invalid } from './command-support.ts';
import { awaitDistrust, requireHubKey, withdrawToken } from './hub-commands.ts';

type HubOutcome = Outcome & { readonly pending: number };

/**
 * How long to wait for sites to reconnect. It exceeds the longest pause between two dials of a site
 * that has not been refused.
 */
const RETURN_WAIT_MS = 90_000;
const LOOK_MS = 1000;
const NAMES_MAX = 20;

/** Prepares the hub's next key, or puts one in use and waits for the sites. */
export async function rotateHub(
  components: CommandComponents,
  { action }: HubRotationOrder,
): Promise<HubOutcome> {
  const { client, transport } = components;
  await requireHubKey(client);
  requireLevel(components);
  await awaitDistrust(components);
  const fresh = await newKey(transport);
  if (action === 'revoke') {
    // Withdraw all tokens, because an intruder may have issued some.
    for (const id of tokenIds(client)) await withdrawToken(components, id);
    await replaceHubKey(components, fresh);
    return awaitSites(components, [
      'All tokens are withdrawn. Make a backup now: sites refuse a hub that is restored from an earlier one.',
      'Sites and Bundles stay. Look for those of an intruder: kubectl get sites,bundles',
    ]);
  }
  if (action === 'finish') {
    if (hubIdentityIn(client)?.nextKey === undefined)
      return awaitSites(components, [
        'That was the last rotation. Nothing has changed now, since no further key was prepared.',
      ]);
    await refuseUnableSites(components);
    await replaceHubKey(components);
    return awaitSites(components, []);
  }
  await refuseUnableSites(components);
  await changeIdentity(client, (identity) => ({ nextKey: fresh, ...identity }));
  const lines = [
    "The hub's next key is stored, and not in use yet. Sites will refuse a hub that is restored without it, so:",
    '  1. make a backup of the hub',
    '  2. skein fleet rotate hub --finish',
  ];
  return { lines, pending: 0 };
}

/** Replaces the site's key, and resolves when the hub has admitted the new one. */
export async function rotateSite(components: CommandComponents): Promise<Outcome> {
  const { client, clock, transport } = components;
  const isConnectedWith = (key: string): boolean => {
    const hub = hubOf(client);
    return hub?.status?.siteKey === publicKeyOf(transport, key) && isConditionTrue(hub, CONNECTED);
  };
  const before = identityIn(client);
  if (before === undefined || hubOf(client) === undefined)
    throw invalid('this cluster is not a site of any hub');
  requireLevel(components);
  if (!isConnectedWith(before.key))
    throw invalid(
      'only a connected site can replace its key; see "skein why hub/hub", or revoke the site at the hub',
    );
  const { successions = [] } = before;
  if (successions.length >= ROTATIONS_MAX)
    throw invalid(
      `this site has replaced its key ${ROTATIONS_MAX} times; revoke it, leave, and join again`,
    );
  await refuseUnableHub(components, before);
  const key = await newKey(transport);
  const succession = await signSuccession(transport, before.key, key);
  // Read the identity again, because the controller may have advanced its ratchet meanwhile.
  const stored = identityIn(client);
  if (stored?.key !== before.key) throw invalid("another command has changed the site's key");
  await saveIdentity(client, { ...stored, key, successions: [...successions, succession] });
  if (await holdsWithin(clock, RETURN_WAIT_MS, () => isConnectedWith(key)))
    return { lines: [`This site has the key ${succession.to}, and the hub refuses the old one.`] };
  throw new SkeinError(
    'peer-unreachable',
    'this site has a new key, but the hub may admit the old one until the site has connected; see: skein why hub/hub',
  );
}

function requireLevel({ canRotate }: CommandComponents): void {
  if (canRotate()) return;
  throw invalid('this needs feature level 5; finish the upgrade of this cluster to 0.5.0 first');
}

async function refuseUnableHub(
  components: CommandComponents,
  identity: SiteIdentity,
): Promise<void> {
  const { client, transport } = components;
  const { hubKey: peerId, announcedAddresses = [] } = identity;
  const addresses = [...(hubOf(client)?.spec.addresses ?? []), ...announcedAddresses];
  const key = await transport.createKey();
  const connection = await dialHub(components, { key, addresses, peerId });
  const keys = await askForKeys(connection, peerId).catch((error: unknown) => {
    if (!hasCode(error, 'remote-failed')) throw error;
  });
  if (keys?.canRotate === true) return;
  throw invalid('the hub would not know a new key; finish its upgrade to 0.5.0 first');
}

async function refuseUnableSites(components: CommandComponents): Promise<void> {
  const unable = await sitesWhere(components, runsRelease04);
  if (unable.length === 0) return;
  throw invalid(
    `sites of release 0.4.0 would lose the hub: ${namesOf(unable)}; first upgrade them with "skein fleet upgrade", or revoke them`,
  );
}

/**
 * Waits for sites to connect with the hub's new key, and describes the result. Only connected sites
 * are awaited, and not those of release 0.4.0, which cannot follow a rotation.
 */
async function awaitSites(
  components: CommandComponents,
  advice: readonly string[],
): Promise<HubOutcome> {
  const { client, clock } = components;
  const hubKey = hubIdentityIn(client)?.successions?.at(-1)?.to;
  if (hubKey === undefined) throw invalid('no rotation has begun; run "skein fleet rotate hub"');
  const look = () => sitesWhere(components, ({ status }) => status?.hubKey !== hubKey);
  const isExpected = (site: Site) => isConditionTrue(site, CONNECTED) && !runsRelease04(site);
  const endMs = clock.monotonicMs() + RETURN_WAIT_MS;
  let pending = await look();
  while (pending.some(isExpected) && clock.monotonicMs() < endMs) {
    await sleep(LOOK_MS, clock);
    pending = await look();
  }
  const unable = pending.filter(runsRelease04);
  const lines = [
    `The hub has the key ${hubKey}, and has deleted the old one.`,
    ...advice,
    pending.length === 0
      ? 'No site trusts a former key.'
      : `These sites may trust a former key until they connect: ${namesOf(pending)}.`,
    ...(unable.length > 0
      ? [
          `Those of release 0.4.0 are cut off until "skein upgrade" has run there: ${namesOf(unable)}.`,
        ]
      : []),
  ];
  return { lines, pending: pending.length };
}

async function sitesWhere(
  { client, clock }: CommandComponents,
  holds: (site: Site) => boolean,
): Promise<Site[]> {
  const budget = TimeBudget.shared(clock, 'reconcilers');
  const found: Site[] = [];
  for (const key of [...sitesOf(client).keys()]) {
    while (budget.isSpent) await budget.yieldNow();
    const site = sitesOf(client).get(key);
    if (site !== undefined && holds(site)) found.push(site);
  }
  return found;
}

function namesOf(sites: readonly Site[]): string {
  const names = sites.slice(0, NAMES_MAX).map(({ metadata }) => metadata.name);
  const more = sites.length - names.length;
  return names.join(', ') + (more > 0 ? ` and ${more} more` : '');
}
