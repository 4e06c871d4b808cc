/** Reads and writes the disruption lease for one controller. README.md has the obligations. */

import type { ControllerContext } from '../../../agents/cluster/common/controller.ts';
import { isNodeReady } from '../../../agents/common/host-state.ts';
import { isNotFound } from '../../client/errors.ts';
import { kindNamed } from '../../client/kind-named.ts';
import type { Client, Informer } from '../../client/types.ts';
import { runInSharedBudget, type Steps } from '../../lib/event-loop/time-budget.ts';
import { invariant } from '../../lib/invariant.ts';
import type { Lease } from '../../resources/generated/kinds.ts';
import { deletionOf } from '../../resources/storage/deleted-volumes.ts';
import {
  copiesInSync,
  REPLICATED_VOLUMES,
} from '../../resources/storage/replicated/replicated-volume.ts';
import { isFailed } from '../../resources/storage/replicated/summary.ts';
import { type Claim, decideClaim, type Situation, type Volume } from './decide-claim.ts';
import {
  finderIn,
  formatHolds,
  GRANT_MS,
  type Hold,
  type Holder,
  parseHolds,
  settle,
} from './holds.ts';
import type { Voters } from './observe-voters.ts';
import { LEASE } from './rules.ts';
import {
  type InjectionTrace,
  isRollingOut,
  traceOfInjection,
  traceOfReboot,
  traceOfUpgrade,
  type UpgradeTrace,
} from './traces.ts';

export type LeaseContext = Pick<ControllerContext, 'client' | 'clock' | 'signal'> & {
  readonly ports: { observeVoters(): Promise<Voters> };
};

/** A situation with the version of the Lease that it is based on. */
export type Observed = Situation & { readonly lease: Lease | undefined };

const HOLDS = 'skein.io/holds';
const UPGRADES = 'upgrades.skein.io';
const INJECTIONS = 'injections.skein.io';

/** Reads the current situation. Takes up to two seconds, because it asks the voters. */
export async function observeLease(context: LeaseContext): Promise<Observed> {
  // The order of these reads matters. A disruption that ends between them still counts as held or
  // as down. A disruption that begins between them changes the Lease, so that `take` conflicts.
  const lease = await readLease(context.client);
  const { traces, ...facts } = await observeTraces(context);
  const voters = await context.ports.observeVoters();
  const volumes = await runInSharedBudget(context, readVolumes(context.client));
  const down = new Set([...facts.down, ...voters.down]);
  const holds = settle(storedIn(lease), {
    traces,
    down,
    votersDown: voters.down,
    nowMs: context.clock.nowMs(),
  });
  return { ...facts, lease, voters, volumes, down, holds };
}

/** Records a claim that `decideClaim` grants. Rejects if the Lease has changed since it was observed. */
export async function take(
  { client, clock }: LeaseContext,
  claim: Claim,
  observed: Observed,
): Promise<void> {
  const refusal = decideClaim(claim, observed);
  invariant(refusal === undefined, 'only a claim that is granted is taken', { claim, refusal });
  const { nodes, care: _, ...shared } = claim;
  const untilMs = Math.floor(clock.nowMs()) + GRANT_MS;
  const findObserved = finderIn(observed.holds);
  const granted = nodes.map((node) => {
    const hold = { ...shared, node, untilMs };
    const before = findObserved(hold);
    // Keep the old expiry while more than half of the grant remains. An order that is repeated
    // every second then costs a write only twice a minute.
    const isFresh = Math.abs(untilMs - (before?.untilMs ?? 0)) < GRANT_MS / 2;
    return {
      ...hold,
      holder: before?.holder.uid ? before.holder : hold.holder,
      ...(isFresh && { untilMs: before?.untilMs }),
    };
  });
  const findGranted = finderIn(granted);
  const others = observed.holds.filter((one) => !findGranted(one));
  await writeLease(client, observed.lease, [...others, ...granted]);
}

/**
 * Ends the grants of `kind` that have no trace, and records the traces of `kind` that have no
 * grant. An irrevocable grant keeps running unless `hasRunItsCourse` says that its order is over.
 * Returns true while a hold without a trace remains, so that `release` must be called again.
 */
export async function release(
  context: LeaseContext,
  kind: Holder['kind'],
  hasRunItsCourse: (hold: Hold) => boolean,
): Promise<boolean> {
  const lease = await readLease(context.client);
  const { traces, down } = await observeTraces(context);
  const stored = storedIn(lease);
  const isOwn = ({ holder }: Hold) => holder.kind === kind;
  const findTrace = finderIn(traces);
  const isLeft = (hold: Hold) => isOwn(hold) && !findTrace(hold);
  const votersDown = stored.some(isLeft) ? (await context.ports.observeVoters()).down : [];
  for (const node of votersDown) down.add(node);
  const ended = stored
    .filter(isOwn)
    .map((hold) =>
      isLeft(hold) && (!hold.isIrrevocable || hasRunItsCourse(hold))
        ? { ...hold, untilMs: 0 }
        : hold,
    );
  const own = settle(ended, {
    traces: traces.filter(isOwn),
    down,
    votersDown,
    nowMs: context.clock.nowMs(),
  });
  await writeLease(context.client, lease, [...stored.filter((hold) => !isOwn(hold)), ...own]);
  return own.some(isLeft);
}

const storedIn = (lease: Lease | undefined): Hold[] =>
  parseHolds(lease?.metadata.annotations?.[HOLDS]);

function readLease(client: Client): Promise<Lease | undefined> {
  return client.get('Lease', LEASE).catch((error: unknown) => {
    if (isNotFound(error)) return undefined;
    throw error;
  });
}

/**
 * Writes the holds if they have changed. A Lease without holds is not deleted, so that its
 * resourceVersion reflects every change.
 */
async function writeLease(
  client: Client,
  lease: Lease | undefined,
  holds: readonly Hold[],
): Promise<void> {
  const text = formatHolds(holds);
  if (text === (lease?.metadata.annotations?.[HOLDS] ?? '[]')) return;
  const metadata = { ...(lease?.metadata ?? LEASE), annotations: { [HOLDS]: text } };
  const holderIdentity = [
    ...new Set(holds.map(({ holder }) => `${holder.kind}/${holder.name}`)),
  ].join();
  await client[lease ? 'update' : 'create']('Lease', { metadata, spec: { holderIdentity } });
}

async function observeTraces(context: LeaseContext) {
  for (const kind of ['Node', UPGRADES, INJECTIONS, REPLICATED_VOLUMES]) {
    await informerOf(context.client, kind).whenIndexed(context.signal);
  }
  return runInSharedBudget(context, readTraces(context.client));
}

function* readTraces(
  client: Client,
): Steps<{ traces: Hold[]; down: Set<string>; rollOut: string | undefined }> {
  const upgrades = informerOf<UpgradeTrace>(client, UPGRADES).list();
  const traces = upgrades.flatMap(traceOfUpgrade);
  for (const injection of informerOf<InjectionTrace>(client, INJECTIONS).scan()) {
    // Skip the Injections of removed nodes. Upgrades need no such check, because they drop removed
    // nodes themselves.
    if (client.informer('Node').get({ name: injection.spec.nodeName }))
      traces.push(...traceOfInjection(injection));
    yield;
  }
  const down = new Set<string>();
  for (const node of client.informer('Node').scan()) {
    traces.push(...traceOfReboot(node));
    if (!isNodeReady(node)) down.add(node.metadata.name);
    yield;
  }
  return { traces, down, rollOut: upgrades.find(isRollingOut)?.metadata.name };
}

function* readVolumes(client: Client): Steps<Volume[]> {
  const volumes: Volume[] = [];
  // Ignore volumes in a cluster with a single node, where no waiting would bring a second copy.
  if (client.informer('Node').keys().drop(1).next().done) return volumes;
  for (const volume of client.informer(REPLICATED_VOLUMES).scan()) {
    yield;
    const { metadata, status } = volume;
    if (!status?.isProvisioned || deletionOf(volume)) continue;
    const inSync = copiesInSync(status).flatMap((copy) => (isFailed(copy) ? [] : copy.node));
    volumes.push({ name: metadata.name, copies: status.copies.map(({ node }) => node), inSync });
  }
  return volumes;
}

/**
 * Returns an informer by the kind's name, without its type, because the feature that declares the
 * kind may be absent.
 */
const informerOf = <T>(client: Client, kind: string) =>
  client.informer(kindNamed(kind)) as unknown as Informer<T>;
