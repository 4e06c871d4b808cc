/** Runs the rounds of all Upgrades, one after another. */

import { addNodeIndex } from '../../../../../agents/cluster/common/pod-index.ts';
import { isNodeReady } from '../../../../../agents/common/host-state.ts';
import { UPGRADING_ANNOTATION } from '../../../../../agents/common/node-maintenance.ts';
import { writeStatus } from '../../../../../agents/common/writes.ts';
import { runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { release, take } from '../../../../extension/disruption/lease.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { byCreation, hasEnded } from '../../kinds/phases.ts';
import { nodeInTurn, UPGRADE_KEYS, UPGRADES, type Upgrade } from '../../kinds/upgrade.ts';
import { decideUpgrade } from './decide-upgrade.ts';
import { claimOf } from './gates.ts';
import { type Context, observe, recipientsOf, send } from './observe.ts';
import { idOf, type Memory, type World } from './round.ts';

const FINALIZER = 'skein.io/upgrade';
const ROUND_MS = 1000;
/**
 * While no node is being changed, the delay between rounds is this fraction of the time since the
 * status last changed. Polling slows down because the link may be metered.
 */
const PAUSE_SHARE = 0.1;
const PAUSE_MS_MAX = 50_000;

/** Resolves when the context's signal has fired. */
export async function reconcileUpgrades(context: Context): Promise<void> {
  const pods = context.client.informer('Pod');
  addNodeIndex(pods);
  await pods.whenIndexed(context.signal);
  const rounds = new Rounds(context);
  const keys = () => ['all'];
  await runReconciler({
    ...context,
    name: 'upgrades',
    timeoutMs: 'none',
    watches: [
      { kind: UPGRADES.name, keys },
      { kind: UPGRADE_KEYS.name, keys },
      { kind: 'Node', prefilter: [UPGRADING_ANNOTATION], keys },
    ],
    reconcile: () => rounds.run(),
  }).stopped;
}

class Rounds {
  readonly #context: Context;
  /** By uid. */
  readonly #memories = new Map<string, Memory>();
  #changedMs: number;

  constructor(context: Context) {
    this.#context = context;
    this.#changedMs = context.clock.monotonicMs();
  }

  async run(): Promise<ReconcileResult> {
    const { client, clock } = this.#context;
    const all = (await client.list(UPGRADES.name)).items.toSorted(byCreation);
    // A node's turn is written to the status in one round, and its first order is sent in the next.
    // Annotating the node here ensures that the annotation precedes the order.
    await this.#markNodes(all);
    for (const id of this.#memories.keys()) {
      if (!all.some((one) => idOf(one) === id)) this.#memories.delete(id);
    }
    for (const [index, upgrade] of all.entries()) {
      const others = all.filter((other) => other !== upgrade);
      if (isOver(upgrade)) await this.#release(upgrade, others);
      else if (hasFinalizer(upgrade)) all[index] = await this.#advance(upgrade, others);
      else await this.#setFinalizers(upgrade, [...(upgrade.metadata.finalizers ?? []), FINALIZER]);
    }
    // Release the lease for turns that no status shows any more. If the Upgrade still exists, such
    // a turn has ended. If the Upgrade is gone, somebody may have removed its finalizer during the
    // turn, and the node may still be installing, so the hold is left to expire.
    const isHolding = await release(this.#context, 'Upgrade', ({ holder }) =>
      all.some((one) => idOf(one) === holder.uid),
    );
    if (all.every(isOver) && !isHolding) return { kind: 'done' };
    const quietMs = all.some(nodeInTurn) ? 0 : clock.monotonicMs() - this.#changedMs;
    return {
      kind: 'again',
      afterMs: Math.min(PAUSE_MS_MAX, Math.max(ROUND_MS, quietMs * PAUSE_SHARE)),
    };
  }

  async #advance(upgrade: Upgrade, others: readonly Upgrade[]): Promise<Upgrade> {
    const context = this.#context;
    const world = await observe(context, upgrade);
    const remembered = this.#memories.get(idOf(upgrade)) ?? { answers: [] };
    // Drop the memory first. If this round fails, the next round must not count the gap as time in
    // which the node was healthy.
    this.#memories.delete(idOf(upgrade));
    const { status, orders, memory } = decideUpgrade({
      ...world,
      upgrade,
      others,
      memory: remembered,
    });
    const next = { ...upgrade, status };
    const turn = nodeInTurn(next);
    const installs = orders.some(({ order }) => order.action === 'install');
    if (turn && (installs || turn.name !== nodeInTurn(upgrade)?.name)) {
      await take(context, claimOf(upgrade, turn), world);
    }
    if (await writeStatus(context.client, UPGRADES.name, upgrade, status)) {
      this.#changedMs = world.monotonicMs;
      this.#recordEvent(upgrade, next);
    }
    this.#memories.set(idOf(upgrade), { ...memory, answers: await send(context, orders) });
    if (!nodeInTurn(upgrade) && nodeInTurn(next)?.name === world.voters.leader)
      await this.#handOver(world);
    return next;
  }

  /**
   * Transfers leadership before the leader's own upgrade. This is tried only once, because
   * leadership may come back. The node tries again when it shuts down.
   */
  async #handOver({ nodes, voters: { leader, groups } }: World): Promise<void> {
    const { ports, logger, events } = this.#context;
    if (!nodes.some(({ name }) => name !== leader && groups.flat().includes(name))) return;
    await events.flush();
    await ports.transferLeadership().catch((error: unknown) => {
      logger.warn({ reason: messageOf(error) }, 'leadership could not be transferred');
    });
  }

  #recordEvent(before: Upgrade, after: Upgrade): void {
    const verdictOf = (upgrade: Upgrade): string => {
      const { status, reason } = findCondition(upgrade, 'Healthy') ?? {};
      return `${status} ${reason}`;
    };
    const healthy = findCondition(after, 'Healthy');
    const beginsTurn = !nodeInTurn(before) && nodeInTurn(after);
    if (healthy === undefined || (verdictOf(before) === verdictOf(after) && !beginsTurn)) return;
    const type = healthy.status === 'True' ? 'Normal' : 'Warning';
    this.#context.events.event(after, type, healthy.reason, healthy.message);
  }

  /**
   * Sets the upgrading annotation on the node whose turn it is. After the turn the annotation stays
   * until the node is Ready, because the node's pods would otherwise be evicted in between.
   */
  async #markNodes(upgrades: readonly Upgrade[]): Promise<void> {
    const { client } = this.#context;
    const turns = new Map(upgrades.map((one) => [nodeInTurn(one)?.name, one.metadata.name]));
    for (const node of client.informer('Node').list()) {
      const { name, annotations } = node.metadata;
      const wanted = turns.get(name);
      if (annotations?.[UPGRADING_ANNOTATION] === wanted || !(wanted || isNodeReady(node)))
        continue;
      const body = { metadata: { annotations: { [UPGRADING_ANNOTATION]: wanted ?? null } } };
      await client.patch('Node', { name }, { type: 'merge', body });
    }
  }

  /**
   * Tells the nodes to delete the Upgrade's files, except for packages that another Upgrade needs.
   * Then removes the finalizer.
   */
  async #release(upgrade: Upgrade, others: readonly Upgrade[]): Promise<void> {
    if (!hasFinalizer(upgrade)) return;
    const digestsOf = ({ spec }: Upgrade): string[] => spec.packages.map(({ digest }) => digest);
    const needed = others.filter((other) => !isOver(other)).flatMap(digestsOf);
    const digests = digestsOf(upgrade).filter((digest) => !needed.includes(digest));
    const order = { action: 'release', id: idOf(upgrade), digests } as const;
    await send(
      this.#context,
      recipientsOf(this.#context.ports).map(({ name }) => ({ node: name, order })),
    );
    await this.#setFinalizers(
      upgrade,
      upgrade.metadata.finalizers?.filter((one) => one !== FINALIZER),
    );
  }

  async #setFinalizers({ metadata }: Upgrade, finalizers: readonly string[] = []): Promise<void> {
    const { name, resourceVersion } = metadata;
    const body = { metadata: { resourceVersion, finalizers } };
    await this.#context.client.patch(UPGRADES.name, { name }, { type: 'merge', body });
  }
}

const hasFinalizer = ({ metadata }: Upgrade): boolean =>
  metadata.finalizers?.includes(FINALIZER) ?? false;

function isOver(upgrade: Upgrade): boolean {
  const isDeleted = upgrade.metadata.deletionTimestamp !== undefined;
  return hasEnded(upgrade) || (isDeleted && !(nodeInTurn(upgrade) && hasFinalizer(upgrade)));
}
