/** The node's side of `skein fleet token`, `announce`, `revoke` and `accept`. */

import { getIfPresent, ifFound } from '../../../../../../agents/common/writes.ts';
import type { Client } from '../../../../../client/types.ts';
import { isoSeconds } from '../../../../../lib/iso-seconds.ts';
import { HUB_KEY_SECRET } from '../../../../../membership/hub-key.ts';
import { formatLabels } from '../../../../../resources/common/labels.ts';
import { ADDRESSES_MAX } from '../../../kinds/hub.ts';
import type { AcceptOrder, Outcome, TokenOrder, TokenRow } from '../../../kinds/membership.ts';
import { SITES, type Site } from '../../../kinds/site.ts';
import { patchSiteStatus, sitesOf } from '../../common/site-objects.ts';
import { readmissionFault } from '../hub/decide-readmission.ts';
import { acceptCommand } from '../hub/decide-site.ts';
import { newSite } from '../hub/enrolment.ts';
import {
  becomeHub,
  changeIdentity,
  isMarkedRestored,
  revocationOf,
  withRevoked,
} from '../hub/hub-identity.ts';
import { replaceSiteKey } from '../hub/site-keys.ts';
import { findToken, issueToken, tokenIds, tokenSecret } from '../hub/tokens.ts';
import { encodeFleetToken } from '../wire/fleet-token.ts';
import { publicKeyOf } from '../wire/succession.ts';
import {
  type CommandComponents,
  checkNameAndLabels,
  dialHub,
  holdsWithin,
  invalid,
  readAddresses,
} from './command-support.ts';

const TTL_DAYS_MAX = 365;
/** Bounds the Sites that a leaked token can make. */
const USES_MAX = 5000;
/**
 * How long an expired token is kept, so that the hub still recognizes a site that tries to join too
 * late, and can show it in an event.
 */
const EXPIRED_KEPT_MS = 30 * 86_400_000;
const LEADER_WAIT_MS = 20_000;

/**
 * Issues a join token. Also makes the cluster a hub if it is not one yet, and deletes the tokens
 * that expired long ago.
 */
export async function createToken(
  components: CommandComponents,
  order: TokenOrder,
): Promise<Outcome & { readonly token: string }> {
  const { client, clock, transport, fleetPort } = components;
  const { ttlSeconds, uses, site, labels } = order;
  if (!(ttlSeconds >= 1 && ttlSeconds <= TTL_DAYS_MAX * 86_400))
    throw invalid(`--ttl: expected 1 s to ${TTL_DAYS_MAX} days`);
  if (!(uses >= 1 && uses <= USES_MAX)) throw invalid(`--uses: expected 1 to ${USES_MAX}`);
  if (site !== undefined && uses > 1)
    throw invalid('a token with --name admits one site; leave out --uses');
  checkNameAndLabels(order);
  const given = order.addresses && readAddresses(order.addresses, fleetPort);
  const identity = await becomeHub(client, transport);
  await awaitDistrust(components);
  for (const id of tokenIds(client)) {
    const expiredForMs = clock.nowMs() - (findToken(client, id)?.expiresMs ?? Infinity);
    if (expiredForMs >= EXPIRED_KEPT_MS) await ifFound(client.delete('Secret', tokenSecret(id)));
  }
  const hubKey = publicKeyOf(transport, identity.key);
  const own = components.ownAddresses.slice(0, ADDRESSES_MAX);
  const probe = { key: await transport.createKey(), addresses: own, peerId: hubKey };
  const isListening = await holdsWithin(clock, LEADER_WAIT_MS, async () => {
    const connection = await dialHub(components, probe).catch(() => undefined);
    connection?.close('the hub listens');
    return connection !== undefined;
  });
  const addresses = given ?? identity.addresses ?? own;
  const expiresMs = clock.nowMs() + ttlSeconds * 1000;
  const issued = await issueToken(client, { expiresMs, usesMax: uses, site, labels });
  const lines = [
    `The token ${issued.id} admits ${uses === 1 ? 'one site' : `${uses} sites`} until ${isoSeconds(expiresMs)}. Sites dial ${addresses.join(', ')}.`,
    labels
      ? `It fixes the labels ${formatLabels(labels)}.`
      : 'Its holder chooses the labels of the site, and so its Bundles; --label fixes them.',
    isListening
      ? 'At the site, run: skein fleet join <token>'
      : `Warning: the hub does not answer at ${own.join(', ')}; see "skein status" on its leader.`,
  ];
  return { token: encodeFleetToken({ ...issued, hubKey, addresses, site }), lines };
}

export function listTokens({ client }: CommandComponents): TokenRow[] {
  return tokenIds(client)
    .flatMap((id) => findToken(client, id) ?? [])
    .map(({ id, expiresMs, uses, usesMax, site, labels }) => ({
      id,
      expires: isoSeconds(expiresMs),
      uses: `${uses}/${usesMax}`,
      site,
      labels,
    }));
}

export async function withdrawToken({ client }: CommandComponents, id: string): Promise<Outcome> {
  // The error does not quote `id`, because the user may have passed a whole, secret token.
  const secret = client.informer('Secret').get(tokenSecret(id));
  if (secret === undefined) throw invalid('no token has that id; see: skein fleet token list');
  await client.delete('Secret', tokenSecret(id));
  await ifFound(changeIdentity(client, withRevoked([revocationOf(secret)])));
  return { lines: [`The token ${id} is withdrawn. Sites that have joined with it stay.`] };
}

export async function announceAddresses(
  { client, fleetPort }: CommandComponents,
  given: readonly string[],
): Promise<Outcome> {
  const addresses = readAddresses(given, fleetPort);
  await requireHubKey(client);
  await changeIdentity(client, (identity) => ({ ...identity, addresses }));
  return {
    lines: [
      `Sites will also dial ${addresses.join(', ')}, and new tokens name these addresses.`,
      'An offline site learns them when it returns, so keep the old ones until then.',
    ],
  };
}

export async function revokeSite(components: CommandComponents, name: string): Promise<Outcome> {
  const { client, clock } = components;
  const { uid } = (await requireSite(components, name)).metadata;
  await client.delete(SITES.name, { name });
  const isGone = () => sitesOf(client).get({ name })?.metadata.uid !== uid;
  if (!(await holdsWithin(clock, LEADER_WAIT_MS, isGone))) {
    throw invalid(
      `${name} is cut off, but its Site still has finalizers; see: skein why site/${name}`,
    );
  }
  return {
    lines: [
      `The site ${name} is revoked: it is cut off, and no existing token admits its name or its key.`,
      'It keeps what it has. If it was stolen, change the Secrets of its Bundles, and withdraw the tokens that it held.',
    ],
  };
}

/**
 * Accepts all sites that are Pending after a restore of the hub. A site whose later labels the hub
 * has lost is still refused.
 */
export async function readmitSites(components: CommandComponents): Promise<Outcome> {
  const { client } = components;
  await requireHubKey(client);
  await awaitDistrust(components);
  const sites = sitesOf(client);
  let count = 0;
  for (const { name } of [...sites.keys()]) {
    if (sites.get({ name })?.status?.readmission !== 'Pending') continue;
    await ifFound(patchSiteStatus(client, name, { readmission: 'Accepted' }));
    count++;
  }
  if (count === 0) return { lines: ['No site waits to be accepted after a restore of the hub.'] };
  return {
    lines: [
      `Accepted ${count === 1 ? 'one site' : `${count} sites`}. Each connects within five minutes, unless its labels are stale.`,
      'Follow that with: skein fleet status --unhealthy',
    ],
  };
}

/**
 * Implements `skein fleet accept`. Readmits a site after a restore of the hub, or accepts the
 * refused copy in `status.copy` as the site. With any other key than that copy's, creates a Site.
 */
export async function acceptSite(
  components: CommandComponents,
  order: AcceptOrder,
): Promise<Outcome> {
  const { client } = components;
  const { site: name, key, labels } = order;
  const soon = 'It connects within five minutes.';
  await awaitDistrust(components);
  if (key !== undefined && key !== sitesOf(client).get({ name })?.status?.copy?.key) {
    checkNameAndLabels(order);
    await requireHubKey(client);
    if (sitesOf(client).get({ name }) !== undefined)
      throw invalid(
        `the Site ${name} exists; to replace its cluster, first run "skein fleet revoke ${name}"`,
      );
    await client.create(SITES.name, newSite(name, key, labels ?? {}));
    return { lines: [`The cluster with that key is the site ${name}. ${soon}`] };
  }
  if (labels !== undefined)
    throw invalid('--label needs --key; use kubectl label for a Site that exists');
  const site = await requireSite(components, name);
  const { copy, ratchet, readmission: before } = site.status ?? {};
  if (readmissionFault(site) !== undefined) {
    const readmission = before === 'Pending' ? 'Accepted' : 'LabelsAccepted';
    await patchSiteStatus(client, name, { readmission });
    const next = readmissionFault({ ...site, status: { ...site.status, readmission } });
    return { lines: [`The site ${name} is accepted. ${next?.message ?? soon}`] };
  }
  if (copy === undefined) {
    throw invalid(
      `no restored or copied cluster has asked to be ${name}; see: skein why site/${name}`,
    );
  }
  if (copy.key !== key) {
    throw invalid(
      `the cluster at ${copy.address} has a key that ${name} has replaced, perhaps after a theft; if it is yours, run "${acceptCommand(name, copy.key)}"`,
    );
  }
  const status = { copy: null, ratchet: { count: (ratchet?.count ?? 0) + 1, mark: copy.mark } };
  await patchSiteStatus(client, name, status);
  // Replace the key only after the ratchet's mark. With the old mark, the cluster that has been the
  // site so far would still be admitted, and would put its own key back.
  if (key !== undefined) await replaceSiteKey(client, site, key);
  return {
    lines: [
      `The cluster at ${copy.address} is now the site ${name}, and any other is refused. ${soon}`,
      ...(key === undefined ? [] : ['Then replace its old key there: skein fleet rotate site']),
    ],
  };
}

/**
 * Waits until a restored hub has voided its tokens and set its Sites to Pending (see
 * `HubHistory.distrustAll`). That would undo whatever a command had granted before.
 */
export async function awaitDistrust({ client, clock }: CommandComponents): Promise<void> {
  if (!(await holdsWithin(clock, LEADER_WAIT_MS, () => !isMarkedRestored(client))))
    throw invalid('this hub was restored, and is still going through its Sites; try again');
}

/** Rejects with config-invalid unless the cluster is a hub. */
export async function requireHubKey(client: Client): Promise<void> {
  const secret = await getIfPresent(client, 'Secret', HUB_KEY_SECRET);
  if (secret === undefined)
    throw invalid('this cluster is no hub; "skein fleet token" makes it one');
}

async function requireSite({ client }: CommandComponents, name: string): Promise<Site> {
  checkNameAndLabels({ site: name });
  const site = await getIfPresent(client, SITES.name, { name });
  if (site === undefined) throw invalid(`this cluster has no Site ${name}; see: kubectl get sites`);
  return site;
}
