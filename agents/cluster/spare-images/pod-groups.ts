/** Groups the pods that would be replaced by their needs. A pod's change touches only its group. */

import { formatKey } from '../../../src/client/keys.ts';
import type { Client, InformerEvent } from '../../../src/client/types.ts';
import type { Pod } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { isPodFinished } from '../common/pods.ts';
import { type Need, needOf } from './decide-keeper.ts';

export type PodGroup = {
  readonly key: string;
  readonly need: Need;
  /** The number of its pods by node. Empty once the group is gone. */
  readonly nodes: Map<string, number>;
  /** The `imageID` of each of the need's images, in the pod that changed last. */
  versions: readonly string[];
};

type Member = { readonly group: PodGroup; readonly node: string; readonly versions: string };

/** The owners whose pod templates are read. */
export const OWNER_KINDS = ['ReplicaSet', 'StatefulSet', 'Job', 'ReplicationController'] as const;

export class PodGroups {
  readonly #client: Pick<Client, 'informer'>;
  readonly #groups = new Map<string, PodGroup>();
  readonly #members = new Map<string, Member>();

  constructor(client: Pick<Client, 'informer'>) {
    this.#client = client;
  }

  get(key: string): PodGroup | undefined {
    return this.#groups.get(key);
  }

  /** The keys of the groups that have a pod on the node. */
  *keysOn(node: string): Iterable<string> {
    for (const { key, nodes } of this.#groups.values()) if (nodes.has(node)) yield key;
  }

  /** Returns the keys of the groups whose nodes or versions have changed. */
  observe({ type, key: podKey, object: pod }: InformerEvent<Pod>): readonly string[] {
    const id = formatKey(podKey);
    const before = this.#members.get(id);
    const { nodeName: node = '' } = pod.spec;
    const found = type === 'deleted' ? undefined : needOf(pod);
    const key = found && this.#wouldBeReplaced(pod) ? JSON.stringify(found.need) : undefined;
    const versions = String(found?.versions);
    const isSame = before?.node === node && before.versions === versions;
    if (isSame && before.group.key === key) return [];
    const changed = new Set<string>();
    this.#members.delete(id);
    if (found !== undefined && key !== undefined) {
      const group = this.#groups.get(key) ?? { key, ...found, nodes: new Map() };
      if (!group.nodes.has(node) || String(group.versions) !== versions) changed.add(key);
      group.versions = found.versions;
      group.nodes.set(node, (group.nodes.get(node) ?? 0) + 1);
      this.#groups.set(key, group);
      this.#members.set(id, { group, node, versions });
    }
    if (before !== undefined && this.#leave(before)) changed.add(before.group.key);
    return [...changed];
  }

  /** Returns true if the member was the group's last on its node. */
  #leave({ group, node }: Member): boolean {
    const left = (group.nodes.get(node) ?? 1) - 1;
    if (left > 0) group.nodes.set(node, left);
    else group.nodes.delete(node);
    if (group.nodes.size === 0) this.#groups.delete(group.key);
    return left === 0;
  }

  /** True if another node could get a pod like this one. A CronJob's finished pods count too. */
  #wouldBeReplaced(pod: Pod): boolean {
    const { namespace = '', deletionTimestamp } = pod.metadata;
    const { kind, name = '' } = controllerOf(pod) ?? {};
    if (kind === undefined || kind === 'DaemonSet' || kind === 'Node') return false;
    const known = OWNER_KINDS.find((one) => one === kind);
    const owner = known && this.#client.informer(known).get({ namespace, name });
    if (deletionTimestamp !== undefined || owner?.spec?.template?.spec?.nodeName) return false;
    return !isPodFinished(pod) || (owner !== undefined && controllerOf(owner)?.kind === 'CronJob');
  }
}
