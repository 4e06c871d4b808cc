/** Writes the Ready condition and the finalizer of ServiceCIDRs, and repairs IPAddresses. */

import { type ReconcilerWatch, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { SERVICE_CIDR_FINALIZER } from '../../../src/resources/networking/service-ranges.ts';
import { API_SERVER } from '../../common/identity.ts';
import type { ServiceCIDR } from '../../common/kinds.ts';
import { getIfPresent, writeStatus } from '../../common/writes.ts';
import {
  type Controller,
  type ControllerContext,
  type ControllerDeps,
  controller,
} from '../common/controller.ts';
import {
  decideServiceCidr,
  dependsOn,
  isOldWorker,
  UPGRADE_PENDING,
  type Verdict,
} from './decide-service-cidr.ts';
import { repairIpAddresses } from './repair-ip-addresses.ts';

export type ServiceCidrsOptions = {
  /** The ranges of `--service-cidr`. */
  readonly serviceCidrs: readonly string[];
  readonly clusterAddresses: () => ClusterAddresses;
  /** Calls `changed` after `clusterAddresses` has changed. Returns a function that unsubscribes. */
  readonly followAddresses: (changed: () => void) => () => void;
  /** True once the feature level allows ranges beyond those of `--service-cidr`. */
  readonly hasLevel: () => boolean;
};

const NAME = 'service-cidrs';
/** The feature level cannot be watched, so ranges are polled until it is reached. */
const AGAIN_MS = { waiting: 5_000, settled: 60_000 };
/**
 * The delay after a change of the nodes' addresses. Nodes join in bursts, and each check reads all
 * Services.
 */
const ADDRESSES_DELAY_MS = 1_000;

/** Creates the controller of ServiceCIDRs and IPAddresses. */
export function createServiceCidrsController(
  deps: ControllerDeps,
  options: ServiceCidrsOptions,
): Controller {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    const further = () =>
      context.client
        .informer('ServiceCIDR')
        .list()
        .filter(({ spec }) => spec?.cidrs?.some((cidr) => !options.serviceCidrs.includes(cidr)));
    const ranges = runReconciler({
      ...context,
      name: NAME,
      watches: watchesOf(further),
      reconcile: (name) => reconcile(context, options, name),
    });
    const unfollow = options.followAddresses(() => {
      for (const name of namesOf(further())) ranges.addAfter(name, ADDRESSES_DELAY_MS);
    });
    await Promise.all([ranges.stopped, repairIpAddresses(context)]).finally(unfollow);
  });
}

/** `further` returns the ranges beyond `--service-cidr`. Without any, no Service or Node is parsed. */
function watchesOf(further: () => readonly ServiceCIDR[]): ReconcilerWatch[] {
  const deleted = () => further().filter(({ metadata }) => metadata.deletionTimestamp);
  return [
    // Also queue the ranges being deleted: the changed range may now cover their Services'
    // addresses.
    { kind: 'ServiceCIDR', keys: (range) => namesOf([range, ...deleted()]) },
    {
      kind: 'Service',
      since: 'now',
      filter: () => further().length > 0,
      keys: (service) => namesOf(further().filter((range) => dependsOn(range, service))),
    },
    {
      kind: 'Node',
      since: 'now',
      filter: (event) =>
        further().length > 0 &&
        isOldWorker(event.object) !== (event.type === 'modified' && isOldWorker(event.previous)),
      keys: () => namesOf(further()),
    },
  ];
}

const namesOf = (ranges: readonly ServiceCIDR[]): string[] =>
  ranges.map(({ metadata }) => metadata.name);

async function reconcile(
  context: ControllerContext,
  options: ServiceCidrsOptions,
  name: string,
): Promise<ReconcileResult> {
  const { client, clock, signal } = context;
  const services = client.informer('Service');
  const nodes = client.informer('Node');
  await Promise.all([services.whenSynced(signal), nodes.whenSynced(signal)]);
  const cached = client.informer('ServiceCIDR').get({ name });
  // After this read the informer has every Service that got an address before the deletion.
  const range = cached?.metadata.deletionTimestamp
    ? await getIfPresent(client, 'ServiceCIDR', { name })
    : cached;
  if (range === undefined) return { kind: 'done' };
  const view = {
    fixed: options.serviceCidrs,
    ranges: client.informer('ServiceCIDR').list(),
    nodes: nodes.list(),
    services: () => services.scan(),
    cluster: options.clusterAddresses(),
    hasLevel: options.hasLevel(),
  };
  const verdict = await runYielding(decideServiceCidr(range, view), clock);
  const { ready, finalizer } = verdict;
  const { finalizers = [] } = range.metadata;
  if (finalizer === (finalizers.includes(SERVICE_CIDR_FINALIZER) ? 'remove' : 'add')) {
    const others = finalizers.filter((one) => one !== SERVICE_CIDR_FINALIZER);
    const wanted = finalizer === 'add' ? [...others, SERVICE_CIDR_FINALIZER] : others;
    await client.update('ServiceCIDR', {
      ...range,
      metadata: { ...range.metadata, finalizers: wanted },
    });
    return { kind: 'done' };
  }
  await writeReady(context, range, verdict);
  if (view.hasLevel) return { kind: 'done' };
  const isWaiting = ready.reason === UPGRADE_PENDING;
  return { kind: 'again', afterMs: isWaiting ? AGAIN_MS.waiting : AGAIN_MS.settled };
}

async function writeReady(
  { client, clock, events }: ControllerContext,
  range: ServiceCIDR,
  { ready, warning }: Verdict,
): Promise<void> {
  const old = findCondition(range, 'Ready');
  const lastTransitionTime =
    old?.status === ready.status ? old.lastTransitionTime : isoSeconds(clock.nowMs());
  const others = (range.status?.conditions ?? []).filter(({ type }) => type !== 'Ready');
  const conditions = [...others, { type: 'Ready', ...ready, lastTransitionTime }];
  const isNew = await writeStatus(client, 'ServiceCIDR', range, { conditions });
  const trouble = ready.status === 'True' ? warning : ready;
  if (!isNew || trouble === undefined) return;
  const subject = { ...range, apiVersion: 'networking.k8s.io/v1', kind: 'ServiceCIDR' };
  events.event(subject, 'Warning', trouble.reason, trouble.message);
}
