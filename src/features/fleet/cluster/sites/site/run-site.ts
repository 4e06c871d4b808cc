/** Runs a site: its session, its parts, and the status of its Hub object. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { canonicalJson, sameStatus, writeStatus } from '../../../../../../agents/common/writes.ts';
import { formatKey } from '../../../../../client/keys.ts';
import { runReconciler } from '../../../../../client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../../../client/types.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { KeyedMutex } from '../../../../../lib/keyed-mutex.ts';
import { HUBS, type Hub } from '../../../kinds/hub.ts';
import { HUB_NAME, SITE_KEY_SECRET } from '../../../kinds/names.ts';
import type { FleetPart, SiteContext } from '../../common/context.ts';
import { hubOf } from '../../common/site-objects.ts';
import { conditionsFor, recordHealth } from '../conditions.ts';
import { RoleScope } from '../role-scope.ts';
import { HUB_ADDRESSES, LEFT, RECEIPT } from '../wire/protocol.ts';
import { publicKeyOf } from '../wire/succession.ts';
import { decideHubStatus, NO_TOKEN } from './decide-hub-status.ts';
import { newMark } from './ratchet.ts';
import {
  declaredToken,
  ensureIdentity,
  identityIn,
  isKeyOfHub,
  JOIN_SECRET,
  type SiteIdentity,
  type SitePorts,
  saveIdentity,
} from './site-identity.ts';
import { SiteSession } from './site-session.ts';

const SECRETS = [SITE_KEY_SECRET, JOIN_SECRET].map(formatKey);
const DONE: ReconcileResult = { kind: 'done' };

/** Resolves when the Hub object is gone, either side has another key, or the signal has fired. */
export async function runSite(
  outer: ControllerContext,
  ports: SitePorts,
  parts: readonly FleetPart<SiteContext>[],
): Promise<void> {
  const scope = new RoleScope(outer);
  const { context } = scope;
  const { client } = context;
  const uid = hubOf(client)?.metadata.uid;
  const opened = Promise.withResolvers<SiteSession | undefined>();
  scope.onEnd(() => opened.resolve(undefined));
  let open: { readonly session: SiteSession; readonly identity: SiteIdentity } | undefined;
  let settings: string | undefined;

  const reconcile = async (): Promise<ReconcileResult> => {
    const hub = hubOf(client);
    if (hub === undefined || hub.metadata.uid !== uid) {
      const state = open?.session.state;
      if (state?.kind === 'connected') state.connection.close(LEFT);
      scope.end();
      return DONE;
    }
    const identity = await prepareIdentity(client, ports, hub);
    if (open !== undefined && !hasSameKeys(identity, open.identity)) {
      scope.end();
      return DONE;
    }
    if (identity === undefined) {
      const conditions = conditionsFor(
        hub,
        { offline: NO_TOKEN, fault: NO_TOKEN },
        context.clock.nowMs(),
      );
      await writeStatus(client, HUBS.name, hub, { conditions });
      return DONE;
    }
    const onChange = (): void => reconciler.add(HUB_NAME);
    open ??= {
      identity,
      session: openSession({ ...context, ...ports }, identity, onChange),
    };
    opened.resolve(open.session);
    const current = canonicalJson([hub.spec, hub.metadata.annotations, declaredToken(client)]);
    if (current !== settings) open.session.wake();
    settings = current;
    return describeSession({ ...context, ...ports }, { hub, identity, session: open.session });
  };
  const keys = () => [HUB_NAME];
  const reconciler = runReconciler({
    ...context,
    name: 'fleet-site',
    reconcile,
    watches: [
      { kind: HUBS.name, keys },
      { kind: 'Secret', keys, since: 'now', filter: ({ key }) => SECRETS.includes(formatKey(key)) },
      {
        kind: 'ServiceAccount',
        keys,
        since: 'now',
        filter: ({ key }) => key.name === hubOf(client)?.spec.serviceAccount.name,
      },
    ],
  });
  reconciler.add(HUB_NAME);
  const running = opened.promise.then(async (session) => {
    if (session === undefined) return;
    const partContext = { ...context, ...session.context };
    const tasks = parts.map(async (part) => part(partContext));
    await scope.awaitAll([...tasks, session.run()]);
  });
  await Promise.all([reconciler.stopped, running]).finally(() => scope.end());
}

const hasSameKeys = (one: SiteIdentity | undefined, other: SiteIdentity): boolean =>
  one?.key === other.key && one.hubKey === other.hubKey;

/** Returns the identity to connect with; undefined if there is none, and no token to get one. */
async function prepareIdentity(
  client: Client,
  ports: SitePorts,
  { spec: { site } }: Hub,
): Promise<SiteIdentity | undefined> {
  const stored = identityIn(client);
  // Once a hub has admitted the site, no token replaces its key or the hub's.
  if (stored?.site !== site || stored.ratchet.ticket === undefined) {
    const hubKey = declaredToken(client)?.hubKey;
    if (hubKey !== undefined) return ensureIdentity(client, ports, { site, hubKey });
    return stored?.site === site ? stored : undefined;
  }
  const { clusterId } = ports;
  if (stored.clusterId === clusterId) return stored;
  const ratchet = { ticket: stored.ratchet.ticket, nextMark: newMark(), isCopy: true };
  const restored = { ...stored, clusterId, ratchet };
  await saveIdentity(client, restored);
  return restored;
}

function openSession(
  context: ControllerContext & SitePorts,
  identity: SiteIdentity,
  onChange: () => void,
): SiteSession {
  const { client, clusterId, signal } = context;
  const writing = new KeyedMutex();
  const save = async (change: Partial<SiteIdentity>): Promise<void> => {
    const release = await writing.take(identity.site, signal);
    try {
      const stored = identityIn(client);
      if (stored === undefined || !hasSameKeys(stored, identity))
        throw new SkeinError('aborted', LEFT);
      const changed = { ...stored, ...change };
      if (!sameStatus(stored, changed)) await saveIdentity(client, changed);
    } finally {
      release();
    }
  };
  const session = new SiteSession(context, {
    site: identity.site,
    key: Buffer.from(identity.key, 'base64'),
    successions: identity.successions,
    hubKey: identity.hubKey,
    onNewHubKey: save,
    ratchet: { claim: identity.ratchet, save: (ratchet) => save({ ratchet, clusterId }) },
    addresses: () => [
      ...new Set([
        ...(hubOf(client)?.spec.addresses ?? []),
        ...(identityIn(client)?.announcedAddresses ?? []),
      ]),
    ],
    invitation() {
      const token = declaredToken(client);
      if (token === undefined || !isKeyOfHub(identity, token.hubKey)) return undefined;
      return { id: token.id, secret: token.secret, labels: hubOf(client)?.spec.labels ?? {} };
    },
    receipt: () => identityIn(client)?.receipt,
    onChange,
  });
  session.context.onAssignment(RECEIPT, (receipt) => save({ receipt }));
  session.context.onAssignment(HUB_ADDRESSES, (announcedAddresses) => save({ announcedAddresses }));
  return session;
}

async function describeSession(
  { client, clock, events, transport }: ControllerContext & SitePorts,
  { hub, identity, session }: { hub: Hub; identity: SiteIdentity; session: SiteSession },
): Promise<ReconcileResult> {
  const { hubKey, announcedAddresses } = identity;
  const { verdict, againMs } = decideHubStatus(hub, {
    state: session.state,
    monotonicMs: clock.monotonicMs(),
    reportProblem: session.reportProblem,
    hasAccount: client.informer('ServiceAccount').get(hub.spec.serviceAccount) !== undefined,
    hasForeignToken: !isKeyOfHub(identity, declaredToken(client)?.hubKey ?? hubKey),
  });
  if (verdict !== undefined) {
    const conditions = conditionsFor(hub, verdict, clock.nowMs());
    await writeStatus(client, HUBS.name, hub, {
      siteKey: publicKeyOf(transport, identity.key),
      ...(identity.ratchet.ticket && { hubKey }),
      ...(announcedAddresses && { announcedAddresses }),
      conditions,
    });
    recordHealth(events, hub, conditions);
  }
  return againMs === undefined ? DONE : { kind: 'again', afterMs: againMs };
}
