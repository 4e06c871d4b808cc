/**
 * Keeps helper pods on the node that has the data. A hostPath volume without a node affinity is a
 * different folder on each node. A helper on the wrong node would mistake that node's folder for
 * the claim's files.
 */

import { listOf } from '../../../diagnostics/why/common/refs.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type {
  PersistentVolumeClaim as Claim,
  PersistentVolume,
  Pod,
} from '../../../resources/generated/kinds.ts';
import { type ClaimPair, type CopyTask, SOURCE_NODE } from '../claim-copies.ts';
import type { Cluster } from '../clusters/cluster.ts';
import { annotate } from './target-claim.ts';

/**
 * Returns the node for the reader pod, or undefined if the scheduler can choose. `users` are the
 * pods that use the old claim. For a hostPath volume, the node is saved in an annotation of the
 * claim in Skein, because a later run may find those pods stopped. Rejects if it would have to
 * guess.
 */
export async function readerNode(
  { source, target }: CopyTask,
  pair: ClaimPair,
  users: readonly Pod[],
): Promise<string | undefined> {
  const used = users.flatMap(({ spec }) => spec.nodeName || []);
  // A volume that is attached to one node can be mounted only there.
  if (!(await differsByNode(source, pair.source))) return used[0];
  const { namespace, name, annotations } = pair.target.metadata;
  const noted = annotations?.[SOURCE_NODE];
  const nodes = [...new Set(noted ? [noted, ...used] : used)];
  const [node] = nodes;
  if (nodes.length !== 1) {
    const seen = node ? `it was used on ${listOf(nodes)}` : 'no pod shows which one has the data';
    const remedy = `name the node in Skein: kubectl annotate --overwrite -n ${namespace} pvc/${name} ${SOURCE_NODE}=<node>`;
    const problem = `its hostPath volume is another folder on each node, and ${seen}`;
    throw new SkeinError('config-invalid', `${problem}; stop its pods, and ${remedy}`);
  }
  if (!noted) await annotate(target, pair.target, { [SOURCE_NODE]: node });
  return node;
}

/** True for a bound claim whose files depend on the node of the pod. */
export async function differsByNode(cluster: Cluster, { spec }: Claim): Promise<boolean> {
  const path = `/api/v1/persistentvolumes/${spec.volumeName}`;
  const { body: volume } = await cluster.send<PersistentVolume>({ method: 'GET', path });
  if (!volume.spec.hostPath || volume.spec.nodeAffinity?.required) return false;
  return (await cluster.list('/api/v1/nodes')).length > 1;
}
