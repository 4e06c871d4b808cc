/** Keeps the node's CSINode, and its Node's topology labels, node IDs and volumesInUse. */

import { ApiError } from '../../../../../src/client/errors.ts';
import { OWN_KEY, type Reconciler, runReconciler } from '../../../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../../../src/client/types.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';
import { entropyRandom } from '../../../../../src/lib/random.ts';
import { sameJson } from '../../../../../src/resources/common/equality.ts';
import {
  attachedVolumes,
  limitPeriodMs,
  uniqueVolumeName,
} from '../../../../../src/resources/storage/csi-volumes.ts';
import type { CSINode, CSINodeDriver, Node } from '../../../../common/kinds.ts';
import { Code } from '../../plugins/grpc-error.ts';
import type { Driver, Drivers } from './drivers.ts';
import type { Records } from './records.ts';
import type { CsiDeps } from './types.ts';

type Deps = CsiDeps & { readonly drivers: Drivers; readonly records: Records };

const NODE_IDS = 'csi.volume.kubernetes.io/nodeid';
/** The key for volumesInUse; all other keys are names of drivers. */
const IN_USE = '/volumesInUse';

export class NodeObjects {
  readonly #deps: Deps;
  readonly #mutex = new KeyedMutex();
  readonly #reconciler: Reconciler;
  /**
   * Refreshes each driver's volume limit, keyed by driver name. It is a separate reconciler, so
   * that a hanging driver delays no other update.
   */
  readonly #limits: Reconciler;

  constructor(deps: Deps) {
    this.#deps = deps;
    const own = {
      keys: () => [IN_USE, ...deps.drivers.names()],
      filter: ({ key }: { key: { name: string } }) => key.name === deps.nodeName,
    };
    this.#reconciler = runReconciler({
      ...deps,
      name: 'csi-node',
      logger: deps.log,
      random: entropyRandom(),
      watches: [
        { kind: 'Node', ...own },
        { kind: 'CSINode', ...own },
      ],
      reconcile: async (key) => {
        await (key === IN_USE ? this.#syncInUse() : this.syncDriver(key));
        return { kind: 'done' };
      },
    });
    this.#limits = runReconciler({
      ...deps,
      name: 'csi-limits',
      logger: deps.log,
      random: entropyRandom(),
      watches: [
        { kind: 'CSIDriver', keys: OWN_KEY },
        {
          kind: 'VolumeAttachment',
          prefilter: ['errorCode'],
          keys: ({ spec, status }) => {
            const isFull = status?.attachError?.errorCode === Code.ResourceExhausted;
            return isFull && spec.nodeName === deps.nodeName ? [spec.attacher] : [];
          },
        },
      ],
      reconcile: (name) => this.#refreshLimit(name),
    });
  }

  /** Reports a driver's registration or removal in the background. */
  driverChanged(name: string): void {
    this.#reconciler.add(name);
    this.#limits.add(name);
  }

  /** Reports the removal of a record in the background. */
  recordsChanged(): void {
    this.#reconciler.add(IN_USE);
  }

  /**
   * Adds a recorded volume to the Node's volumesInUse. Returns true if the volume is still attached
   * afterwards. From then on the attach/detach controller waits for this node before it detaches
   * the volume. The Node is read with a quorum, because a node that was cut off may have lost the
   * volume to another node.
   */
  async claimAttached(name: string): Promise<boolean> {
    await this.#syncInUse();
    const node = await this.#deps.client.get('Node', { name: this.#deps.nodeName });
    return attachedVolumes(node).includes(name) && (node.status?.volumesInUse ?? []).includes(name);
  }

  /** Writes or removes a driver's entries. Rejects with config-invalid if its topology contradicts a label. */
  syncDriver(name: string): Promise<void> {
    return this.#withNode(async (node) => {
      const { client, drivers, nodeName } = this.#deps;
      const driver = drivers.find(name);
      const patch = (metadata: object) =>
        client.patch('Node', { name: nodeName }, { type: 'merge', body: { metadata } });
      // Labels first: external-provisioner reads the CSINode's topologyKeys from them.
      const labels = missingLabels(node, driver);
      if (labels) await patch({ labels });
      const { spec } = await this.#writeEntry(node, name, driver && entryOf(driver));
      const ids = (spec.drivers ?? []).map((one) => [one.name, one.nodeID]);
      const text = ids.length > 0 ? JSON.stringify(Object.fromEntries(ids)) : undefined;
      if (text !== node.metadata.annotations?.[NODE_IDS])
        await patch({ annotations: { [NODE_IDS]: text ?? null } });
    });
  }

  async #refreshLimit(name: string): Promise<ReconcileResult> {
    const { client, drivers } = this.#deps;
    const afterMs = limitPeriodMs(client.informer('CSIDriver').get({ name }));
    const driver = drivers.find(name);
    if (afterMs === undefined || driver === undefined) return { kind: 'done' };
    await drivers.refreshLimit(driver);
    this.#reconciler.add(name);
    return { kind: 'again', afterMs };
  }

  async #writeEntry(
    node: Node,
    driver: string,
    entry: CSINodeDriver | undefined,
  ): Promise<CSINode> {
    const { client, nodeName: name } = this.#deps;
    const ownerReferences = [
      { apiVersion: 'v1', kind: 'Node', name, uid: node.metadata.uid ?? '' },
    ];
    let object =
      client.informer('CSINode').get({ name }) ??
      (await client.create('CSINode', {
        metadata: { name, ownerReferences },
        spec: { drivers: [] },
      }));
    const all = object.spec.drivers ?? [];
    const present = all.find((one) => one.name === driver);
    if (sameJson(present, entry)) return object;
    const others = all.filter((one) => one !== present);
    const write = (drivers: CSINodeDriver[]) =>
      client.update('CSINode', { ...object, spec: { drivers } });
    if (entry === undefined) return write(others);
    try {
      return await write([...others, entry]);
    } catch (error) {
      if (!(present && error instanceof ApiError && error.reason === 'Invalid')) throw error;
      // Only an entry's volume limit is mutable, and on a replica that runs 0.4.0 not even that. So
      // remove the entry and add it again.
      object = await write(others);
      return write([...others, entry]);
    }
  }

  #syncInUse(): Promise<void> {
    return this.#withNode(async ({ status }) => {
      const { client, records, nodeName: name } = this.#deps;
      const names = records
        .all()
        .filter((one) => one.attachable)
        .map(uniqueVolumeName)
        .sort();
      if (sameJson(status?.volumesInUse ?? [], names)) return;
      const body = { status: { volumesInUse: names.length > 0 ? names : null } };
      await client.patch('Node', { name }, { type: 'merge', body }, { subresource: 'status' });
    });
  }

  /**
   * Runs `work` with the Node, one call at a time. Does nothing if there is no Node yet; the Node's
   * creation queues all keys again.
   */
  async #withNode(work: (node: Node) => Promise<void>): Promise<void> {
    const { client, nodeName: name, signal } = this.#deps;
    const unlock = await this.#mutex.take(name, signal);
    try {
      const nodes = client.informer('Node');
      const node = nodes.synced ? nodes.get({ name }) : undefined;
      if (node) await work(node);
    } finally {
      unlock();
    }
  }
}

function entryOf({ plugin, nodeId, topology, volumesMax }: Driver): CSINodeDriver {
  const topologyKeys = Object.keys(topology).sort();
  return {
    name: plugin.name,
    nodeID: nodeId,
    ...(topologyKeys.length > 0 && { topologyKeys }),
    ...(volumesMax > 0 && { allocatable: { count: volumesMax } }),
  };
}

function missingLabels(
  { metadata: { labels = {} } }: Node,
  driver: Driver | undefined,
): Record<string, string> | undefined {
  const missing = Object.entries(driver?.topology ?? {}).filter(
    ([key, value]) => labels[key] !== value,
  );
  for (const [key, value] of missing) {
    if (!Object.hasOwn(labels, key)) continue;
    const text = `detected topology value collision: driver reported "${key}":"${value}" but existing label is "${key}":"${labels[key]}"`;
    throw new SkeinError('config-invalid', text);
  }
  return missing.length > 0 ? Object.fromEntries(missing) : undefined;
}
