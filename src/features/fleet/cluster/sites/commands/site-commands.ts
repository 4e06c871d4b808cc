/**
 * The node's side of `skein fleet join` and `leave`. Both can be repeated after an interruption.
 */

import { ifFound } from '../../../../../../agents/common/writes.ts';
import type { Client } from '../../../../../client/types.ts';
import { messageOf, SkeinError } from '../../../../../lib/errors.ts';
import { findCondition, isConditionTrue } from '../../../../../resources/common/conditions.ts';
import { formatLabels } from '../../../../../resources/common/labels.ts';
import { dnsLabelProblems } from '../../../../../resources/common/names-validation.ts';
import { HUB_USERS_BINDING, hubUsersBinding } from '../../../kinds/access.ts';
import { HUBS, type Hub, type HubSpec } from '../../../kinds/hub.ts';
import type { JoinOrder, Outcome } from '../../../kinds/membership.ts';
import type { Labels } from '../../../kinds/messages.ts';
import { CONNECTED, HUB_NAME, SITE_KEY_SECRET } from '../../../kinds/names.ts';
import { hubOf } from '../../common/site-objects.ts';
import { ensureIdentity, identityIn, isKeyOfHub, JOIN_SECRET } from '../site/site-identity.ts';
import { requestJoin } from '../site/site-session.ts';
import { decodeFleetToken, type FleetToken } from '../wire/fleet-token.ts';
import { type JoinRequest, printable } from '../wire/protocol.ts';
import {
  type CommandComponents,
  checkNameAndLabels,
  dialHub,
  holdsWithin,
  invalid,
  readAddresses,
} from './command-support.ts';
import { applyGrant, describeGrant, HUB_ACCOUNT, removeGrant } from './grant.ts';

/** `given` has the labels of the Site at the hub. It is absent if the hub was not asked. */
type Membership = Pick<HubSpec, 'site' | 'addresses'> & { readonly given?: Labels };

/** A change of the Hub's annotations makes a site dial at once. */
const JOIN_TIME = 'skein.io/join-time';
const CONNECT_WAIT_MS = 45_000;
const MANIFESTS_MANAGER = 'skein-manifests';

/**
 * Validates the order and asks the hub to admit the site. Only then grants rights to the hub and
 * writes the Hub object. Joining again changes only the settings that the order names. The token is
 * not stored.
 */
export async function joinFleet(components: CommandComponents, order: JoinOrder): Promise<Outcome> {
  const { client } = components;
  const { labels = {}, access, services } = order;
  const hub = hubOf(client);
  refuseIfDeclared(hub);
  checkGrant(client, order);
  const { site, addresses, given } =
    order.token === undefined
      ? presentMembership(components, order)
      : await requestMembership(components, order, order.token);

  const isGranting =
    hub === undefined || order.role !== undefined || order.namespaces !== undefined;
  if (isGranting) await applyGrant(client, order);
  if (access !== undefined) {
    await ifFound(client.delete('ClusterRoleBinding', { name: HUB_USERS_BINDING }));
    await client.create('ClusterRoleBinding', hubUsersBinding(access));
  }
  await connect(components, {
    site,
    addresses,
    ...(isGranting && { serviceAccount: { ...HUB_ACCOUNT } }),
    ...(access && { access: { enabled: true } }),
    ...(services && { services }),
  });
  const isRelabelled = Object.entries(labels).some(([name, value]) => given?.[name] !== value);
  return {
    lines: [
      `This cluster is the site ${site}, and is connected to its hub.${given ? ` Labels: ${printable(formatLabels(given))}` : ''}`,
      ...(isRelabelled
        ? [
            `--label had no effect, since the site had joined before. At the hub, run: kubectl label site ${site}`,
          ]
        : []),
      ...(isGranting ? describeGrant(order) : ["The hub's rights here are unchanged."]),
      ...(access ? [`The hub's users have the role ${access} here, within the hub's rights.`] : []),
    ],
  };
}

/** Deletes the Hub object, the hub's rights and the site's key. */
export async function leaveFleet({ client }: CommandComponents): Promise<Outcome> {
  const hub = hubOf(client);
  refuseIfDeclared(hub);
  const site = hub?.spec.site ?? identityIn(client)?.site;
  if (site === undefined) return { lines: ['This cluster is not a site of any hub.'] };
  await ifFound(client.delete(HUBS.name, { name: HUB_NAME }));
  await ifFound(client.delete('ClusterRoleBinding', { name: HUB_USERS_BINDING }));
  await removeGrant(client);
  for (const secret of [JOIN_SECRET, SITE_KEY_SECRET])
    await ifFound(client.delete('Secret', secret));
  return {
    lines: [
      'This cluster has left the fleet. Its workloads stay, but nothing updates or repairs them.',
      `Unless another cluster is that site now, free the name at the hub: skein fleet revoke ${site}`,
    ],
  };
}

function presentMembership({ client, fleetPort }: CommandComponents, order: JoinOrder): Membership {
  const hub = hubOf(client);
  if (hub?.status?.hubKey === undefined)
    throw invalid('this cluster has joined no hub; give either a token or --token-file');
  const { site, addresses } = hub.spec;
  if ((order.site ?? site) !== site) throw joinedOtherwise(hub);
  return { site, addresses: readAddresses(order.addresses ?? addresses, fleetPort) };
}

async function requestMembership(
  components: CommandComponents,
  order: JoinOrder,
  text: string,
): Promise<Membership> {
  const { client, nodeName, fleetPort } = components;
  const token = decodeFleetToken(text);
  if (token === undefined)
    throw invalid('the token is incomplete, or was not made by "skein fleet token"');
  const hub = hubOf(client);
  const site = order.site ?? token.site ?? hub?.spec.site ?? nodeName.split('.')[0] ?? '';
  const { labels = {} } = order;
  checkNameAndLabels({ site, labels });
  const addresses = readAddresses(order.addresses ?? token.addresses, fleetPort);
  const identity = identityIn(client);
  if (hub && (hub.spec.site !== site || (identity && !isKeyOfHub(identity, token.hubKey))))
    throw joinedOtherwise(hub);
  return { site, addresses, given: await enrol(components, { ...token, addresses, site, labels }) };
}

const joinedOtherwise = ({ spec }: Hub): SkeinError =>
  invalid(
    `this cluster is the site ${spec.site} of the hub at ${spec.addresses[0]}; run "skein fleet leave" first`,
  );

/** Throws if the Hub object comes from the manifests folder, which would undo the command. */
function refuseIfDeclared(hub: Hub | undefined): void {
  const entries = (hub?.metadata.managedFields ?? []) as readonly { manager?: string }[];
  if (!entries.some(({ manager }) => manager === MANIFESTS_MANAGER)) return;
  throw invalid(
    'the Hub object comes from the manifests folder; change it there, or remove it there and run "kubectl delete hub hub"',
  );
}

function checkGrant(client: Client, { role, access, namespaces = [] }: JoinOrder): void {
  for (const name of [role, access]) {
    if (name === undefined || client.informer('ClusterRole').get({ name })) continue;
    throw invalid(`there is no ClusterRole ${JSON.stringify(name)}; see: kubectl get clusterroles`);
  }
  for (const name of namespaces) {
    const [problem] = dnsLabelProblems(name);
    if (problem !== undefined) throw invalid(`--namespace ${JSON.stringify(name)}: ${problem}`);
  }
}

/**
 * Asks the hub to create the Site, and returns its labels. The site's key is stored first, so that
 * the command can be repeated with the same key if the hub's answer is lost.
 */
async function enrol(
  components: CommandComponents,
  request: FleetToken & JoinRequest,
): Promise<Labels> {
  const identity = await ensureIdentity(components.client, components, request);
  const target = {
    key: Buffer.from(identity.key, 'base64'),
    addresses: request.addresses,
    peerId: identity.hubKey,
  };
  const answer = await dialHub(components, target)
    .then((connection) =>
      requestJoin(connection, request).finally(() => connection.close('joined')),
    )
    .catch((cause: unknown) => {
      const remedy = 'repeat this command, with --address if the hub has another address from here';
      throw new SkeinError(
        'peer-unreachable',
        `the hub did not answer: ${printable(messageOf(cause))}; ${remedy}`,
        { cause },
      );
    });
  if (answer.kind === 'joined') return answer.labels;
  throw new SkeinError('not-admitted', `the hub refuses: ${printable(answer.message)}`);
}

async function connect(
  { client, clock }: CommandComponents,
  spec: Partial<HubSpec>,
): Promise<void> {
  const metadata = {
    name: HUB_NAME,
    annotations: { [JOIN_TIME]: new Date(clock.nowMs()).toISOString() },
  };
  const body = { apiVersion: 'skein.io/v1', kind: 'Hub', metadata, spec };
  if (hubOf(client) === undefined) await client.create(HUBS.name, body as Hub);
  else await client.patch(HUBS.name, { name: HUB_NAME }, { type: 'merge', body });
  const isConnected = () => isConditionTrue(hubOf(client), CONNECTED);
  if (await holdsWithin(clock, CONNECT_WAIT_MS, isConnected)) return;
  const why = findCondition(hubOf(client), CONNECTED)?.message ?? 'See: skein why hub/hub';
  throw new SkeinError(
    'peer-unreachable',
    `this cluster has joined and keeps dialling, but is not connected. ${why}`,
  );
}
