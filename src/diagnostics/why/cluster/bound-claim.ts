/**
 * Explains a claim in the phase Bound. The phase says nothing about the state of the data; only a
 * node's report does.
 */

import { isPodReady } from '../../../../agents/cluster/common/pods.ts';
import { claimKeysOf, usersOf } from '../../../../agents/cluster/common/volume-index.ts';
import { isHostAlive, isNodeReady } from '../../../../agents/common/host-state.ts';
import {
  ALMOST_FULL_PERCENT,
  type LocalVolumeProblem,
  localVolumesOf,
} from '../../../../agents/common/local-volume-report.ts';
import { reaches } from '../../../../agents/common/volume-matching.ts';
import { keyOf } from '../../../client/keys.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import {
  formatQuantity,
  quantityFromUnits,
  quantityOf,
  unitsOf,
} from '../../../resources/common/quantity.ts';
import { nodeOfLocalVolume } from '../../../resources/core/volumes/storage.ts';
import type {
  PersistentVolumeClaim as Claim,
  Node,
  PersistentVolume,
} from '../../../resources/generated/kinds.ts';
import { kubectl, patching } from '../common/commands.ts';
import { causedBy, type Finding, fine, isFault, unknown } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { lookUp, mayReadAll, readable } from '../common/lookups.ts';
import { refOf, titleOf } from '../common/refs.ts';
import { explainCopies, findReport, replicatedNameOf } from './copies.ts';

type Binding = {
  readonly world: World;
  readonly claim: Claim;
  readonly volume: PersistentVolume;
  /** The start of a cause, such as `PersistentVolumeClaim shop/db is bound to volume pvc-1`. */
  readonly bound: string;
};

/** The reasons of a claim that lacks room. It can still be mounted. */
export const LACKS_ROOM: readonly string[] = ['VolumeFull', 'VolumeAlmostFull'];

/**
 * The overview's cheap test of a bound claim. It ignores a failed node, which is listed as a
 * problem of its own.
 */
export function mayBeUnusable({ spec: { volumeName = '' } }: Claim, { client }: World): boolean {
  const volume = client.informer('PersistentVolume').get({ name: volumeName });
  if (!volume || replicatedNameOf(volume)) return true;
  const name = nodeOfLocalVolume(volume);
  if (name === undefined) return volume.spec.nodeAffinity !== undefined;
  const node = client.informer('Node').get({ name });
  const { problems = [], full = [] } = localVolumesOf(node) ?? {};
  return !node || [...problems, ...full].some((one) => one.name === volumeName);
}

/** The reason is `Bound` only if a node has seen the data. */
export function* evaluateBound(claim: Claim, world: World): Steps<Finding> {
  const { volumeName: name = '' } = claim.spec;
  const volume = lookUp(world, 'PersistentVolume', { name });
  const isTerminating = typeof volume !== 'string' && volume.metadata.deletionTimestamp;
  const note = isTerminating
    ? ' (the PersistentVolume is Terminating, and stays as long as the claim)'
    : '';
  const bound = `${titleOf(claim)} is bound to volume ${name}${note}`;
  if (volume === 'missing') return unknown('NotObserved', `${bound}, which does not exist`);
  if (volume === 'hidden') return unknown('VolumeHidden', `${bound}, which you may not read`);
  const of = { world, claim, volume, bound };
  const replicated = replicatedNameOf(volume);
  if (replicated === undefined) return yield* evaluateNode(of);
  const ofCopies = yield* explainCopies(replicated, `${titleOf(claim)} is bound${note}`, world);
  if (!ofCopies)
    return unknown('NotObserved', `${bound}, whose ReplicatedVolume is missing or hidden`);
  if (isFault(ofCopies) && ofCopies.severity !== 'warning') return ofCopies;
  const primary = findReport(replicated, world)?.copies.find(({ state }) => state === 'Primary');
  const node = primary && world.client.informer('Node').get({ name: primary.node });
  const whole = ofCopies.severity === 'ok' ? { ...ofCopies, reason: 'Bound' } : ofCopies;
  return evaluateRoom(of, node, replicated) ?? whole;
}

/**
 * Checks the nodes of a volume. A volume with a node affinity is unreachable when its nodes are.
 */
function* evaluateNode(of: Binding): Steps<Finding> {
  const { world, claim, volume, bound } = of;
  if (!volume.spec.nodeAffinity) return evaluateUse(of);
  if (!mayReadAll(world, 'Node'))
    return unknown('NodesHidden', `${bound}, whose node you may not read`);
  const host = nodeOfLocalVolume(volume);
  const node = yield* nodeOf(of);
  if (node === undefined) {
    const cause = `${bound}, whose ${host ? `node ${host} is no longer` : 'nodeAffinity matches no node'} in the cluster`;
    const remedies = [
      { text: `Let the machine join again ${host ? `as ${host}` : 'with its name and labels'}` },
      {
        text: 'Or delete the claim, and give up its data',
        command: kubectl('delete', refOf(claim)),
      },
    ];
    return { severity: 'error', reason: 'VolumeNodeGone', cause, remedies };
  }
  const root = isHostAlive(node) ? undefined : yield* world.explain(refOf(node));
  if (root && isFault(root)) return causedBy(root, `${bound}, which is out of reach`);
  const report = host === undefined ? undefined : localVolumesOf(node);
  const problem = report?.problems.find(({ name }) => name === volume.metadata.name);
  if (problem) {
    const cause = `${bound}, which node ${host} cannot use: ${problem.message}`;
    return { severity: 'error', cause, ...(yield* adviseOn(problem, claim, world)) };
  }
  if (!isNodeReady(node))
    return unknown(
      'NodeSilent',
      `${bound}, on which node ${node.metadata.name} does not report now`,
    );
  const isChecked = report !== undefined && !report.isPartial;
  return (
    evaluateRoom(of, node, volume.metadata.name) ??
    (isChecked ? fine('Bound', bound) : evaluateUse(of))
  );
}

/** A node that reaches the volume: a ready one, if there is one. */
function* nodeOf({ world, volume }: Binding): Steps<Node | undefined> {
  let found: Node | undefined;
  for (const node of world.client.informer('Node').scan()) {
    yield;
    if (!reaches(volume, node)) continue;
    if (isNodeReady(node)) return node;
    found = node;
  }
  return found;
}

/** For a volume that no node checks, such as that of a CSI driver. */
function evaluateUse({ world, claim, bound }: Binding): Finding {
  const user = usersOf(world.client.informer('Pod'), claim).find(
    (pod) => isPodReady(pod) && world.mayRead(refOf(pod)),
  );
  if (user) return fine('Bound', `${bound}, with which pod ${user.metadata.name} is ready`);
  return unknown(
    'NotObserved',
    `${bound}, which no node has checked and no ready pod is seen to use`,
  );
}

/**
 * Reports a full volume. Only the report of `node`, which has mounted the volume `name`, counts.
 */
function evaluateRoom(
  { claim, volume, bound }: Binding,
  node: Node | undefined,
  name: string,
): Finding | undefined {
  const full = localVolumesOf(node)?.full?.find((one) => one.name === name);
  if (!full) return undefined;
  const bytes = unitsOf(quantityOf(volume.spec.capacity?.['storage'] ?? '0'));
  const storage = formatQuantity(quantityFromUnits(2 * bytes, 'BinarySI'));
  const expand = patching(refOf(claim), { spec: { resources: { requests: { storage } } } });
  const remedies = [{ text: `Delete files, or expand it, for example to ${storage}`, ...expand }];
  if (!full.hasRoom)
    return { severity: 'error', reason: 'VolumeFull', cause: `${bound}, which is full`, remedies };
  const cause = `${bound}, which has used over ${ALMOST_FULL_PERCENT}% of its space or inodes`;
  return { severity: 'warning', reason: 'VolumeAlmostFull', cause, remedies };
}

function* adviseOn(
  { reason }: LocalVolumeProblem,
  claim: Claim,
  world: World,
): Steps<Pick<Finding, 'reason' | 'remedies'>> {
  const giveUp = {
    text: 'Or delete the claim, and give up its data',
    command: kubectl('delete', refOf(claim)),
  };
  if (reason === 'VolumeDataMissing') {
    const mount = {
      text: 'On that node, mount the disk or put the data back',
      command: 'mount -a',
    };
    const restore = {
      text: 'If the machine or its disk was replaced, restore the claim from a backup',
      command: 'skein backup list',
    };
    return { reason, remedies: [mount, restore, giveUp] };
  }
  const kernel = {
    text: "On that node, look for disk errors in the kernel's log",
    command: 'journalctl -k -n 50',
  };
  if (reason === 'VolumeDiskFailed') {
    const reboot = {
      text: 'Reboot that node, so that the disk is checked and mounted again',
      command: 'systemctl reboot',
    };
    return { reason, remedies: [kernel, reboot] };
  }
  const restarts = (yield* readable(world, 'Pod', claim.metadata.namespace))
    .filter((pod) => pod.status?.phase === 'Running' && claimKeysOf(pod).includes(keyOf(claim)))
    .map((pod) => ({
      text: 'Delete the pod that holds the old mount',
      command: kubectl('delete', refOf(pod)),
    }));
  return { reason: 'VolumeNotMounted', remedies: [...restarts, kernel] };
}
