/**
 * Decides which ports of the shared ingress Service a Gateway may open, according to the ownership
 * ledger and its namespace's ResourceQuota.
 */

import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { quantityOf, unitsOf } from '../../../../src/resources/common/quantity.ts';
import type { ResourceQuota } from '../../kinds.ts';
import type { Socket } from '../model.ts';
import { Problem } from './conditions.ts';
import { type Gateway, type Parent, parentsOf } from './gateways.ts';
import { type Listener, MODES } from './listeners.ts';
import type { Objects } from './objects.ts';

/** A listener of the shared ingress Service that is not refused so far. */
type Entry = {
  readonly listener: Listener;
  readonly parent: Parent;
  /**
   * The Gateway's namespace, also for a listener of a ListenerSet. Conflicts among a Gateway's
   * ListenerSets are resolved within the Gateway.
   */
  readonly namespace: string;
  readonly protocol: Socket['protocol'];
  /** Protocol and number, such as `TCP/80`. */
  readonly port: string;
};

/** The TCP ports that the shared ingress Service has for Ingresses. */
export const INGRESS_PORTS: ReadonlyMap<number, Socket['protocol']> = new Map([
  [80, 'HTTP'],
  [443, 'TLS'],
]);
export const POOL_REMEDY = 'An AddressPool gives each Gateway an address of its own.';

const BALANCERS = 'services.loadbalancers';

/**
 * Refuses listeners that conflict with a listener that the ledger records for another namespace.
 * Call before placement. Placement goes by age, so an old Gateway could otherwise be edited to take
 * another namespace's port.
 */
export function* refuseRecordedPorts(
  { owners }: Objects,
  sharing: readonly Gateway[],
): Steps<void> {
  const isRecorded = (entry: Entry) => owners.ledger.had(entry.namespace, factOf(entry));
  for (const entries of Map.groupBy(entriesOf(sharing), ({ port }) => port).values()) {
    const recorded = entries.filter(isRecorded);
    for (const { listener, namespace, protocol } of entries.filter((one) => !isRecorded(one))) {
      const holder = recorded.find(
        (one) =>
          one.namespace !== namespace &&
          (one.protocol !== protocol || one.listener.pattern === listener.pattern),
      );
      if (holder !== undefined)
        listener.refused = takenAtSharedPort(listener.port, holder.protocol === protocol);
      yield;
    }
  }
}

/**
 * Refuses listeners that exceed the quota `services.loadbalancers`. A Gateway or ListenerSet counts
 * as one load balancer if it has ports other than those of Ingresses. As with Services, a quota is
 * not retroactive: ports that are already open stay open.
 */
export function* refuseBeyondQuota(objects: Objects, sharing: readonly Gateway[]): Steps<void> {
  const { ledger } = objects.owners;
  const extra = entriesOf(sharing).filter(
    ({ listener, protocol }) => protocol === 'UDP' || !INGRESS_PORTS.has(listener.port),
  );
  if (extra.length === 0) return;
  const quotas = yield* tightestQuotas(objects);
  const isOpen = (entry: Entry) => ledger.isAdopting || ledger.had(entry.namespace, factOf(entry));
  const openFirst = [...Map.groupBy(extra, ({ parent }) => parent)].sort(
    ([, a], [, b]) => Number(b.some(isOpen)) - Number(a.some(isOpen)),
  );
  for (const [{ kind, object }, entries] of openFirst) {
    yield;
    const quota = quotas.get(object.metadata.namespace ?? '');
    if (quota === undefined || --quota.room >= 0) continue;
    const why = `a ${kind} with other ports than TCP 80 and 443 counts as a load balancer, and ResourceQuota ${quota.name} has no room for it. Raise its ${BALANCERS}, or use those ports.`;
    for (const entry of entries) {
      const { listener, port } = entry;
      if (isOpen(entry))
        objects.warn(object, new Problem('QuotaExceeded', `Port ${port} stays open, but ${why}`));
      else listener.refused = new Problem('PortUnavailable', `Port ${port} is not opened: ${why}`);
    }
  }
}

/** Records the accepted listeners in the ledger. Call after placement. */
export function recordPorts({ owners }: Objects, sharing: readonly Gateway[]): void {
  for (const entry of entriesOf(sharing)) owners.ledger.note(entry.namespace, factOf(entry));
}

/** The refusal of a listener whose port `holder` has. */
export function listenerConflict(holder: string, port: number, isSameProtocol: boolean): Problem {
  const [reason, how] = isSameProtocol
    ? ['HostnameConflict', 'the same hostname']
    : ['ProtocolConflict', 'another protocol'];
  return new Problem(reason, `${holder} has port ${port} with ${how}. Change one of them.`);
}

/** The message does not name the holder: it may be another tenant's. */
export function takenAtSharedPort(port: number, isSameProtocol: boolean): Problem {
  const { reason, message } = listenerConflict('An older listener', port, isSameProtocol);
  return new Problem(reason, `${message} ${POOL_REMEDY}`);
}

function entriesOf(gateways: readonly Gateway[]): Entry[] {
  return gateways.flatMap((gateway) =>
    parentsOf(gateway).flatMap((parent) =>
      parent.listeners.flatMap((listener): Entry[] => {
        if (listener.mode === undefined || listener.refused) return [];
        const protocol = MODES[listener.mode].socket;
        const port = `${protocol === 'UDP' ? 'UDP' : 'TCP'}/${listener.port}`;
        const { namespace = '' } = gateway.object.metadata;
        return [{ listener, parent, namespace, protocol, port }];
      }),
    ),
  );
}

/** By namespace: the quota with the least room for load balancers. */
function* tightestQuotas({ view }: Objects): Steps<Map<string, { name: string; room: number }>> {
  const tightest = new Map<string, { name: string; room: number }>();
  for (const { metadata, spec, status } of view.list('ResourceQuota') as Iterable<ResourceQuota>) {
    yield;
    const hard = spec?.hard?.[BALANCERS];
    if (hard === undefined || spec?.scopes?.length || spec?.scopeSelector) continue;
    const room = unitsOf(quantityOf(hard)) - unitsOf(quantityOf(status?.used?.[BALANCERS]));
    const { namespace = '', name } = metadata;
    const other = tightest.get(namespace);
    if (!other || room < other.room || (room === other.room && name < other.name))
      tightest.set(namespace, { name, room });
  }
  return tightest;
}

function factOf({ protocol, listener: { port, pattern } }: Entry): string {
  return `listens ${protocol}/${port} ${pattern}`;
}
