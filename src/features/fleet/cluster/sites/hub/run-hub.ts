/** Runs a hub: its listener, its parts, and the status of its Sites. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { deleteIfPresent } from '../../../../../../agents/common/writes.ts';
import { formatKey } from '../../../../../client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../../client/types.ts';
import type {
  ConnectionHandlers,
  FleetConnection,
  FleetListener,
  FleetTransport,
} from '../../../../../contracts/fleet-transport.ts';
import { sleep } from '../../../../../lib/async.ts';
import { backoffMs } from '../../../../../lib/backoff.ts';
import { messageOf, SkeinError } from '../../../../../lib/errors.ts';
import { HUB_KEY_SECRET } from '../../../../../membership/hub-key.ts';
import { SITES } from '../../../kinds/site.ts';
import type { FleetPart, HubContext } from '../../common/context.ts';
import { sitesOf } from '../../common/site-objects.ts';
import { RoleScope } from '../role-scope.ts';
import { FleetChannels } from '../wire/fleet-channels.ts';
import {
  expectMessage,
  HELLO,
  HUB_ADDRESSES,
  type HubKeys,
  JOIN_REQUEST,
  MARK,
  METHODS,
  PUSH,
  RECEIPT,
} from '../wire/protocol.ts';
import { Admission } from './admission.ts';
import { Enrolment } from './enrolment.ts';
import { HubHistory } from './hub-history.ts';
import { DAMAGED_KEY, hubIdentityIn, isMarkedRestored, revocationOf } from './hub-identity.ts';
import { HubKey, maybeResumeRotation } from './hub-key.ts';
import { issueReceipt } from './receipt.ts';
import { storeReport } from './reports.ts';
import { SiteTable } from './site-table.ts';

type HubPorts = { readonly transport: FleetTransport; canRotate(): boolean };

type HubComponents = ControllerContext &
  HubPorts & {
    readonly hubKey: HubKey;
    readonly table: SiteTable;
    readonly channels: FleetChannels;
    readonly admission: Admission;
    readonly enrolment: Enrolment;
  };

const LISTEN_RETRY = { initialMs: 200, maxMs: 10_000 };
/**
 * The number of failures to listen that are not reported, because the listener of an earlier
 * leadership may still be closing.
 */
const QUIET_LISTEN_FAILURES = 5;

/** Resolves when the hub's key is gone, replaced or marked as restored, or the signal has fired. */
export async function runHub(
  outer: ControllerContext,
  { transport, canRotate }: HubPorts,
  parts: readonly FleetPart<HubContext>[],
): Promise<void> {
  const scope = new RoleScope(outer);
  const { context } = scope;
  const { client } = context;
  const [sites, secrets] = [sitesOf(client), client.informer('Secret')];
  await Promise.all([sites.whenIndexed(context.signal), secrets.whenIndexed(context.signal)]);
  if (secrets.get(HUB_KEY_SECRET) === undefined) return;
  const identity = hubIdentityIn(client);
  if (identity === undefined) throw new SkeinError('data-damaged', DAMAGED_KEY);
  const key = Buffer.from(identity.key, 'base64');
  const hubKey = new HubKey(transport, identity);
  const history = new HubHistory(context);
  while (isMarkedRestored(client)) await history.distrustAll();

  const table = new SiteTable(context, (name) => reconciler.add(name));
  const channels = new FleetChannels((name) => table.peer(name)?.session?.connection);
  const admission = new Admission({ ...context, table, history, transport, hubKey });
  const enrolment = new Enrolment(context);
  const hub = { ...context, transport, canRotate, hubKey, table, channels, admission, enrolment };
  channels.serve(METHODS.step, (mark, site) => admission.step(site, expectMessage(mark, MARK)));
  channels.serve(METHODS.push, (push, site) => storeReport(table, site, expectMessage(push, PUSH)));
  const reconciler = runReconciler({
    ...context,
    name: 'fleet-hub',
    watches: [{ kind: SITES.name, keys: OWN_KEY }],
    reconcile: (name) => reconcileSite(hub, name),
  });
  const requeueAll = (): void => {
    for (const { name } of sites.keys()) reconciler.add(name);
  };
  const onSite: Parameters<typeof sites.subscribe>[0] = (event) => {
    if (event.type === 'deleted' || event.object.metadata.deletionTimestamp)
      table.forget(event.key.name);
  };
  const onSecret: Parameters<typeof secrets.subscribe>[0] = (event) => {
    if (formatKey(event.key) !== formatKey(HUB_KEY_SECRET)) return;
    if (hubIdentityIn(client)?.key === identity.key && !isMarkedRestored(client)) requeueAll();
    else scope.end();
  };
  scope.onEnd(sites.subscribe(onSite, ['deletionTimestamp'], { changesOnly: true }));
  scope.onEnd(secrets.subscribe(onSecret, undefined, { changesOnly: true }));

  const partContext: HubContext = {
    ...context,
    channels,
    isConnected: (site) => table.peer(site)?.session !== undefined,
    onConnection: (listener) => void table.connectionListeners.push(listener),
    accept: (section) => void table.sections.set(section.name, section),
    assign: (site, { name }, value) => table.peer(site)?.outbox.set(name, value),
    sign: (text) => hubKey.sign(text),
    renewSignature: async (text, signature) =>
      (await hubKey.hasFormerlySigned(text, signature)) ? hubKey.sign(text) : signature,
  };
  const listen = () =>
    transport.listen({ key, accept: (connection) => handlersOf(hub, connection) });
  await scope.awaitAll([
    reconciler.stopped,
    ...parts.map(async (part) => part(partContext)),
    keepListening(scope, listen, (problem) => {
      if (problem !== table.listenProblem) requeueAll();
      table.listenProblem = problem;
    }),
  ]);
}

/**
 * Returns the handlers of a new connection. Until it is welcomed, the connection may only ask for
 * the hub's keys, join, and say hello, and it must always use the same site name.
 */
function handlersOf(hub: HubComponents, connection: FleetConnection): ConnectionHandlers {
  const { table, channels, admission, enrolment } = hub;
  let name: string | undefined;
  const admitted = (): ConnectionHandlers | undefined =>
    name !== undefined && table.peer(name)?.session?.connection === connection
      ? channels.handlersFor(name)
      : undefined;
  const named = <T extends { readonly site: string }>(message: T): T => {
    name ??= message.site;
    if (name === message.site) return message;
    throw new SkeinError('not-admitted', 'a connection is of one site');
  };
  const hello = async (body: unknown, signal: AbortSignal) =>
    admission.hello(connection, named(expectMessage(body, HELLO)), signal);
  const join = async (body: unknown, signal: AbortSignal) => {
    const request = named(expectMessage(body, JOIN_REQUEST));
    return table.locked(request.site, () => enrolment.join(request, connection.peerId, signal));
  };
  const keys = async (trusted: unknown): Promise<HubKeys> => {
    await maybeResumeRotation(hub, trusted);
    return { successions: hub.hubKey.successions, canRotate: hub.canRotate() };
  };
  return {
    request(method) {
      const handlers = admitted();
      if (handlers !== undefined) return handlers.request(method);
      if (method === METHODS.hello) return hello;
      if (method === METHODS.keys) return keys;
      return method === METHODS.join ? join : undefined;
    },
    stream: (protocol) => admitted()?.stream(protocol),
  };
}

function reconcileSite(
  { client, events, table, enrolment }: HubComponents,
  name: string,
): Promise<ReconcileResult> {
  return table.locked(name, async () => {
    const site = sitesOf(client).get({ name });
    if (site !== undefined) await enrolment.reconcileFinalizer(site);
    const peer = table.peer(name);
    const identity = hubIdentityIn(client);
    if (!site || !peer || !identity) return { kind: 'done' };
    if (identity.revoked?.includes(revocationOf(site))) {
      await deleteIfPresent(client, SITES.name, site);
      events.event(
        site,
        'Normal',
        'RevokedAgain',
        'The site was revoked before the hub was restored.',
      );
      return { kind: 'done' };
    }
    if (peer.session?.mark !== table.site(name)?.status?.ratchet?.mark) {
      peer.disconnect('another cluster was accepted as this site');
    }
    const receipt = issueReceipt(identity, site);
    if (receipt !== undefined) peer.outbox.set(RECEIPT.name, receipt);
    const { addresses } = identity;
    if (addresses !== undefined) peer.outbox.set(HUB_ADDRESSES.name, addresses);
    const afterMs = await table.write(name);
    return afterMs === Infinity ? { kind: 'done' } : { kind: 'again', afterMs };
  });
}

async function keepListening(
  scope: RoleScope,
  listen: () => Promise<FleetListener>,
  onProblem: (problem: string | undefined) => void,
): Promise<void> {
  const { clock, random, logger, signal } = scope.context;
  let listener: FleetListener | undefined;
  for (let failures = 0; listener === undefined; failures++) {
    try {
      listener = await listen();
    } catch (error) {
      if (failures === QUIET_LISTEN_FAILURES) {
        logger.error({ error }, 'the hub accepts no connections of sites');
        onProblem(messageOf(error));
      }
      await sleep(backoffMs(failures, LISTEN_RETRY, random), clock, signal);
    }
  }
  onProblem(undefined);
  await scope.ended();
  await listener.close();
}
