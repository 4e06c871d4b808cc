/** Labels each Node with its role, and promotes a worker for a missing replica or for its zone. */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { isNodeReady } from '../../common/host-state.ts';
import { API_SERVER } from '../../common/identity.ts';
import type { Node } from '../../common/kinds.ts';
import { type NodeRole, ROLE_LABEL } from '../../common/node-role.ts';
import { ifFound } from '../../common/writes.ts';
import {
  type Controller,
  type ControllerContext,
  type ControllerDeps,
  controller,
} from '../common/controller.ts';
import {
  decidePromotion,
  type PromotionLimits,
  type RoleFacts,
  zoneShareWanted,
} from './decide-promotion.ts';

/** The cluster's records of its replicas and workers. */
export type NodeRoles = {
  /** Undefined for a Node that is neither a replica nor a worker. */
  roleOf(node: string): NodeRole | undefined;
  /** True for a worker that pays for its traffic: it should not receive the whole store. */
  isMetered(node: string): boolean;
  /** False for a worker with too little memory for the store as it is now. */
  canHoldStore(node: string): boolean;
  replicas(): readonly string[];
  /** Calls `listener` with each node whose record changes. Returns a function that unsubscribes. */
  follow(listener: (node: string) => void): () => void;
  /** Resolves with false if the node is no trusted worker any more. */
  promote(node: string): Promise<boolean>;
};

export type NodeRolesOptions = PromotionLimits & { readonly roles: NodeRoles };

const NAME = 'node-roles';
/** The queue key for the promotion decision. No Node has this name. */
const PROMOTION = '/promotion';
const ZONE = 'topology.kubernetes.io/zone';

/** Creates the controller. */
export function createNodeRolesController(
  deps: ControllerDeps,
  options: NodeRolesOptions,
): Controller {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    const promoter = new Promoter(context, options);
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      watches: [
        { kind: 'Node', keys: OWN_KEY },
        {
          kind: 'Node',
          keys: () => [PROMOTION],
          filter: (event) =>
            event.type !== 'modified' ||
            readyOf(event.object) !== readyOf(event.previous) ||
            zoneOf(event.object) !== zoneOf(event.previous),
        },
      ],
      reconcile: (key) =>
        key === PROMOTION ? promoter.reconcile() : label(context, options.roles, key),
    });
    const unfollow = options.roles.follow((node) => {
      reconciler.add(node);
      reconciler.add(PROMOTION);
    });
    await reconciler.stopped.finally(unfollow);
  });
}

const readyOf = (node: Node | undefined) => findCondition(node, 'Ready')?.status;

const zoneOf = (node: Node | undefined): string | undefined => node?.metadata.labels?.[ZONE];

async function label(
  { client }: ControllerContext,
  roles: NodeRoles,
  name: string,
): Promise<ReconcileResult> {
  const node = client.informer('Node').get({ name });
  const role = roles.roleOf(name);
  if (node !== undefined && role !== undefined && node.metadata.labels?.[ROLE_LABEL] !== role) {
    const body = { metadata: { labels: { [ROLE_LABEL]: role } } };
    await ifFound(client.patch('Node', { name }, { type: 'merge', body }));
  }
  return { kind: 'done' };
}

class Promoter {
  readonly #context: ControllerContext;
  readonly #options: NodeRolesOptions;
  /**
   * When each lost replica was first seen as lost, by this leader's clock. The time in a Node's
   * condition is not used, because it may come from another node's clock.
   */
  #lostSinceMs = new Map<string, number>();

  constructor(context: ControllerContext, options: NodeRolesOptions) {
    this.#context = context;
    this.#options = options;
  }

  async reconcile(): Promise<ReconcileResult> {
    const { client, events, logger } = this.#context;
    const { roles, replicasMax, votersOf } = this.#options;
    const replicas = this.#replicas();
    // Avoid scanning all workers if the cluster has all the replicas that it needs.
    const isComplete = replicas.length >= replicasMax && replicas.every((one) => !one.lostForMs);
    if (isComplete && zoneShareWanted(replicas, votersOf) === 0) return { kind: 'done' };
    const workers = client
      .informer('Node')
      .list()
      .filter(({ metadata: { name } }) => roles.roleOf(name) === 'worker' && !roles.isMetered(name))
      .filter(({ metadata: { name } }) => roles.canHoldStore(name))
      .map((node) => factsOf(node.metadata.name, 'worker', node, 0));
    const decision = decidePromotion([...replicas, ...workers], this.#options);
    if (decision.kind === 'wait') return { kind: 'again', afterMs: decision.forMs };
    if (decision.kind === 'none') return { kind: 'done' };
    const { node: name, why } = decision;
    if (!(await roles.promote(name))) return { kind: 'retry', reason: `${name} has changed` };
    const text =
      why === 'zones'
        ? `${name} becomes a replica, so that the voters can spread over the zones`
        : `${name} becomes a replica, since the cluster has fewer than ${replicasMax}`;
    const { metadata = { name } } = client.informer('Node').get({ name }) ?? {};
    events.event({ apiVersion: 'v1', kind: 'Node', metadata }, 'Normal', 'Promoted', text);
    logger.info({ worker: name }, text);
    return { kind: 'done' };
  }

  /**
   * The facts about each replica. A replica without a Node also counts as lost, because it may have
   * died while joining.
   */
  #replicas(): RoleFacts[] {
    const { client, clock } = this.#context;
    const nowMs = clock.monotonicMs();
    const before = this.#lostSinceMs;
    this.#lostSinceMs = new Map();
    return this.#options.roles.replicas().map((name) => {
      const node = client.informer('Node').get({ name });
      if ((readyOf(node) ?? 'Unknown') !== 'Unknown') return factsOf(name, 'replica', node, 0);
      const sinceMs = before.get(name) ?? nowMs;
      this.#lostSinceMs.set(name, sinceMs);
      return factsOf(name, 'replica', node, Math.max(1, nowMs - sinceMs));
    });
  }
}

function factsOf(name: string, role: NodeRole, node: Node | undefined, lostForMs: number) {
  const isReady = node !== undefined && isNodeReady(node);
  return { name, role, zone: zoneOf(node), isReady, lostForMs };
}
