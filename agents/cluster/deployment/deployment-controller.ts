/**
 * The Deployment controller: executes the decisions of `decide-deployment.ts`, one small step per
 * reconciliation.
 */

import { isAlreadyExists, isNamespaceTerminating } from '../../../src/client/errors.ts';
import { keyOf, parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { REVISION } from '../../../src/resources/apps/revision-annotations.ts';
import { isEmptySelector, matchesLabelSelector } from '../../../src/resources/common/labels.ts';
import type { Deployment, Pod, ReplicaSet } from '../../common/kinds.ts';
import { byName, controllerOf, controllerReference, decideClaim } from '../../common/owners.ts';
import { deleteIfPresent, sameStatus } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { addOwnerIndex, claimable, ownedBy } from '../common/owner-index.ts';
import { isPodFinished } from '../common/pods.ts';
import { addSelectorIndex, selecting } from '../common/selector-index.ts';
import { withFailedCreate } from './conditions.ts';
import {
  type Action,
  decideRollout,
  findCurrent,
  type RolloutDecision,
} from './decide-deployment.ts';
import { decideRollback, type RollbackStep } from './decide-rollback.ts';
import { sameTemplate } from './metadata.ts';
import { isRecreate, sizeOf } from './sizes.ts';

const NAME = 'deployment';

/** Creates the Deployment controller. */
export function createDeploymentController(deps: ControllerDeps) {
  return controller(deps, { name: NAME, component: 'deployment-controller' }, (context) =>
    new DeploymentController(context).run(),
  );
}

class DeploymentController {
  readonly #context: ControllerContext;

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  run(): Promise<void> {
    const { client } = this.#context;
    addOwnerIndex(client.informer('Pod'));
    addOwnerIndex(client.informer('ReplicaSet'));
    addSelectorIndex(client.informer('Deployment'));
    return runReconciler({
      ...this.#context,
      name: NAME,
      watches: [
        { kind: 'Deployment', keys: OWN_KEY },
        {
          kind: 'ReplicaSet',
          keys: (replicaSet) => this.#keysOfReplicaSet(replicaSet),
          since: 'now',
        },
        // Only Recreate depends on pods: it waits for their end.
        { kind: 'Pod', keys: (pod) => this.#keysOfPod(pod), filter: hasEnded, since: 'now' },
      ],
      reconcile: (key) => this.#reconcile(key),
    }).stopped;
  }

  #keysOfReplicaSet(replicaSet: ReplicaSet): readonly string[] {
    const namespace = replicaSet.metadata.namespace ?? '';
    const owner = controllerOf(replicaSet);
    if (owner) return owner.kind === 'Deployment' ? [`${namespace}/${owner.name}`] : [];
    return selecting(this.#context.client.informer('Deployment'), replicaSet).map(keyOf);
  }

  #keysOfPod(pod: Pod): readonly string[] {
    const owner = controllerOf(pod);
    if (owner?.kind !== 'ReplicaSet') return [];
    const { namespace = '' } = pod.metadata;
    const replicaSet = this.#context.client
      .informer('ReplicaSet')
      .get({ namespace, name: owner.name });
    const parent = replicaSet && controllerOf(replicaSet);
    if (parent?.kind !== 'Deployment') return [];
    const deployment = this.#context.client
      .informer('Deployment')
      .get({ namespace, name: parent.name });
    return deployment && isRecreate(deployment) ? [keyOf(deployment)] : [];
  }

  async #reconcile(key: string): Promise<ReconcileResult> {
    const { client, clock, events } = this.#context;
    const deployment = client.informer('Deployment').get(parseKey(key));
    if (!deployment) return { kind: 'done' };
    if (isEmptySelector(deployment.spec.selector)) {
      const text = 'This deployment is selecting all pods. A non-empty selector is required.';
      events.event(subjectOf(deployment), 'Warning', 'SelectingAll', text);
      return { kind: 'terminal', reason: text };
    }
    const replicaSets = await this.#claim(deployment);
    const rollback = decideRollback(deployment, replicaSets);
    if (rollback !== undefined) {
      await this.#rollBack(deployment, rollback);
      return { kind: 'done' };
    }
    const decision = decideRollout({
      deployment,
      replicaSets,
      oldPodsRunning: isRecreate(deployment) && this.#oldPodsRun(deployment, replicaSets),
      nowMs: clock.nowMs(),
    });
    for (const action of decision.actions) await this.#perform(deployment, action);
    await this.#report(deployment, decision);
    return decision.againMs === undefined
      ? { kind: 'done' }
      : { kind: 'again', afterMs: decision.againMs + 1000 };
  }

  async #rollBack(deployment: Deployment, step: RollbackStep): Promise<void> {
    if (step.kind === 'prepare') return this.#perform(deployment, step.action);
    await this.#context.client.update('Deployment', step.deployment);
    this.#context.events.event(subjectOf(deployment), ...step.event);
  }

  async #perform(deployment: Deployment, action: Action): Promise<void> {
    switch (action.kind) {
      case 'create':
        return this.#create(deployment, action.replicaSet);
      case 'update':
        return this.#update(deployment, action);
      case 'delete':
        return this.#delete(action.replicaSet);
    }
  }

  /**
   * Writes status and revision annotation together, as upstream's controller does: each write wakes
   * all watches of Deployments.
   */
  async #report(deployment: Deployment, { status, revision }: RolloutDecision): Promise<void> {
    if (revision === undefined && sameStatus(deployment.status, status)) return;
    const annotations = { ...deployment.metadata.annotations, [REVISION]: revision ?? '' };
    const metadata =
      revision === undefined ? deployment.metadata : { ...deployment.metadata, annotations };
    await this.#context.client.updateStatus('Deployment', { ...deployment, metadata, status });
  }

  async #create(deployment: Deployment, replicaSet: ReplicaSet): Promise<void> {
    const { client } = this.#context;
    try {
      const created = await client.create('ReplicaSet', replicaSet);
      if (sizeOf(created) > 0) this.#tellScaling(deployment, created, 0);
    } catch (error) {
      if (isAlreadyExists(error)) return this.#resolveCollision(deployment, replicaSet);
      if (!isNamespaceTerminating(error)) await this.#reportFailedCreate(deployment, error);
      throw error;
    }
  }

  /** The name is taken: by an earlier attempt, or by another template with the same hash. */
  async #resolveCollision(deployment: Deployment, wanted: ReplicaSet): Promise<void> {
    const { client } = this.#context;
    const { namespace = '', name } = wanted.metadata;
    const present = await client.get('ReplicaSet', { namespace, name });
    const ours =
      controllerOf(present)?.uid === deployment.metadata.uid &&
      sameTemplate(present.spec.template, deployment.spec.template);
    if (ours) return;
    const collisionCount = (deployment.status?.collisionCount ?? 0) + 1;
    const status = { ...deployment.status, collisionCount };
    await client.updateStatus('Deployment', { ...deployment, status });
    throw new CollisionError(`the name ${name} is taken by another template`);
  }

  async #reportFailedCreate(deployment: Deployment, error: unknown): Promise<void> {
    const { client, clock, events } = this.#context;
    const message = `Failed to create new replica set: ${messageOf(error)}`;
    events.event(subjectOf(deployment), 'Warning', 'ReplicaSetCreateError', message);
    const present = deployment.status?.conditions ?? [];
    const conditions = withFailedCreate(deployment, present, messageOf(error), clock.nowMs());
    if (conditions === present) return;
    const status = { ...deployment.status, conditions: [...conditions] };
    await client.updateStatus('Deployment', { ...deployment, status });
  }

  async #update(deployment: Deployment, action: Action & { kind: 'update' }): Promise<void> {
    await this.#context.client.update('ReplicaSet', action.replicaSet);
    if (sizeOf(action.replicaSet) !== sizeOf(action.before)) {
      this.#tellScaling(deployment, action.replicaSet, sizeOf(action.before));
    }
  }

  #tellScaling(deployment: Deployment, replicaSet: ReplicaSet, from: number): void {
    const size = sizeOf(replicaSet);
    const direction = size > from ? 'up' : 'down';
    const text = `Scaled ${direction} replica set ${replicaSet.metadata.name} from ${from} to ${size}`;
    this.#context.events.event(subjectOf(deployment), 'Normal', 'ScalingReplicaSet', text);
  }

  async #delete(replicaSet: ReplicaSet): Promise<void> {
    const { resourceVersion = '' } = replicaSet.metadata;
    const preconditions = { resourceVersion };
    await deleteIfPresent(this.#context.client, 'ReplicaSet', replicaSet, { preconditions });
  }

  /** The Deployment's ReplicaSets, after adoption and release by its selector. */
  async #claim(deployment: Deployment): Promise<readonly ReplicaSet[]> {
    const { client } = this.#context;
    const { selector } = deployment.spec;
    const owned: ReplicaSet[] = [];
    let adoptionChecked = false;
    const found = claimable(client.informer('ReplicaSet'), deployment, selector);
    for (const replicaSet of [...found].sort(byName)) {
      const selected = matchesLabelSelector(selector, replicaSet.metadata.labels);
      const claim = decideClaim(deployment, replicaSet, selected);
      if (claim === 'own') owned.push(replicaSet);
      if (claim === 'release') await this.#setOwner(replicaSet, deployment, false);
      if (claim !== 'adopt') continue;
      if (!adoptionChecked && !(await this.#mayAdopt(deployment))) continue;
      adoptionChecked = true;
      owned.push(await this.#setOwner(replicaSet, deployment, true));
    }
    return owned;
  }

  /** The cache may not show yet that the Deployment is being deleted; the API does. */
  async #mayAdopt(deployment: Deployment): Promise<boolean> {
    const { namespace = '', name, uid } = deployment.metadata;
    const live = await this.#context.client.get('Deployment', { namespace, name });
    return live.metadata.uid === uid && live.metadata.deletionTimestamp === undefined;
  }

  #setOwner(replicaSet: ReplicaSet, deployment: Deployment, owned: boolean): Promise<ReplicaSet> {
    const { namespace = '', name, uid, resourceVersion } = replicaSet.metadata;
    const others = (replicaSet.metadata.ownerReferences ?? []).filter(
      (reference) => reference.uid !== deployment.metadata.uid,
    );
    const reference = controllerReference(deployment, 'apps/v1', 'Deployment');
    const ownerReferences = owned ? [...others, reference] : others;
    const body = { metadata: { uid, resourceVersion, ownerReferences } };
    const key = { namespace, name };
    return this.#context.client.patch('ReplicaSet', key, { type: 'merge', body });
  }

  /**
   * True while pods of old templates exist that have not finished; terminating ones count until
   * they are removed.
   */
  #oldPodsRun(deployment: Deployment, replicaSets: readonly ReplicaSet[]): boolean {
    const current = findCurrent(deployment, replicaSets);
    const pods = this.#context.client.informer('Pod');
    return replicaSets
      .filter((replicaSet) => replicaSet !== current)
      .some(
        (replicaSet) =>
          (replicaSet.status?.replicas ?? 0) > 0 ||
          ownedBy(pods, replicaSet).some((pod) => !isPodFinished(pod)),
      );
  }
}

/** Thrown to repeat the step with another hash. */
class CollisionError extends Error {
  override readonly name = 'CollisionError';
}

function hasEnded(event: { readonly type: string; readonly object: Pod }): boolean {
  return event.type === 'deleted' || isPodFinished(event.object);
}

function subjectOf(deployment: Deployment) {
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: deployment.metadata };
}
