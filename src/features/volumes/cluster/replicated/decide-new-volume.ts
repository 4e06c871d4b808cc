/**
 * Decides which node gets the first copy of a new volume, and what happens if that node fails
 * before the volume is provisioned. Pure.
 */

import {
  COPIES_WANTED,
  copiesInSync,
  copyOn,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { whyLost } from './decide-copies.ts';
import {
  type Action,
  isReady,
  nodeOfPods,
  type Situation,
  usableNodes,
  warning,
  whyNotOpened,
  write,
} from './facts.ts';
import { candidates, chooseNode, describeShortage, whyUnable, whyUnfit } from './placement.ts';

/** Gives the claim back to the scheduler if its node cannot have the volume. */
export function decideSelectedNode(situation: Situation): Action | undefined {
  const { status, selectedNode: node } = situation;
  if (node === undefined || status.isProvisioned) return undefined;
  const copy = copyOn(status, node);
  const why = copy ? whyLost(situation, copy) : whyUnfit(situation, node);
  if (why === undefined) return undefined;
  const others = candidates(situation).length + status.copies.length - (copy ? 1 : 0);
  // With too few other nodes for two copies, another choice by the scheduler would not help.
  if (isReady(situation, node) && others < COPIES_WANTED) return undefined;
  const message = `The selected node ${node} cannot take the volume (${why}). The scheduler chooses again`;
  return { kind: 'reschedule', note: warning('ProvisioningFailed', message) };
}

/** Places or withdraws the only copy of a volume that is not seeded. */
export function decideFirstCopy(situation: Situation): Action | undefined {
  const { spec, status, selectedNode } = situation;
  if (spec.source !== undefined) return followSource(situation);
  const [copy] = status.copies;
  if (copy && whyLost(situation, copy) === undefined) return undefined;
  const fit = candidates(situation).map(({ name }) => name);
  if (fit.length < COPIES_WANTED) return warnOfShortage(situation);
  if (copy) return write({ kind: 'remove', node: copy.node });
  const home = selectedNode ?? nodeOfPods(situation);
  const node = fit.find((name) => name === home) ?? chooseNode(situation, []);
  return node === undefined ? undefined : write({ kind: 'add', node });
}

/**
 * Discards a volume that lost its first copy before it had a second copy. No pod has used such a
 * volume, so no data is lost.
 */
export function decideStartOver(situation: Situation): Action | undefined {
  const { spec, status, mayStartOver } = situation;
  const [first] = copiesInSync(status);
  if (status.isProvisioned || !mayStartOver || first === undefined) return undefined;
  const isUsable = usableNodes(situation).length > 0;
  const why = isUsable ? whyNotOpened(situation) : (first.problem ?? whyLost(situation, first));
  if (why === undefined) return undefined;
  // A clone's first copy must be on the node that has the source open, so starting over would pick
  // the same node again.
  const others = spec.source ? 0 : candidates(situation).length + status.copies.length - 1;
  if (isUsable && others < COPIES_WANTED) return undefined;
  const message = `The first copy is lost (${why}). Provisioning starts again`;
  return { kind: 'start-over', note: warning('ProvisioningFailed', message) };
}

function followSource(situation: Situation): Action | undefined {
  const { spec, status, nodes, sourceNode: node, warn } = situation;
  const [copy] = status.copies;
  if (node === undefined || copy?.node === node) return undefined;
  if (copy) return write({ kind: 'remove', node: copy.node });
  const why = whyUnable(nodes.get(node), spec.sizeBytes);
  if (why !== undefined) {
    const message = `The first copy must be made on node ${node}, which has the source open, but ${why}`;
    return warn('ProvisioningFailed', message);
  }
  const hasSecond = candidates(situation).some(({ name }) => name !== node);
  return hasSecond ? write({ kind: 'add', node }) : warnOfShortage(situation);
}

function warnOfShortage(situation: Situation): undefined {
  const message = `A replicated volume needs two nodes that can take a copy. ${describeShortage(situation)}`;
  return situation.warn('ProvisioningFailed', message);
}
