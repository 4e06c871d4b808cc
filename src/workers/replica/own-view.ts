/** What one worker holds beyond the shared view: its Node, its pods, and what they refer to. */

import { coversNamespace, type PodPeer, parsePolicy } from '../../../agents/node/policy/policy.ts';
import { INJECTION_KIND, type Injection } from '../../api/auth/nodes/authorizer.ts';
import { NodePods } from '../../api/auth/nodes/node-pods.ts';
import { referencesOf } from '../../api/auth/nodes/pod-references.ts';
import { nodeOfLocalVolume, SELECTED_NODE } from '../../resources/core/volumes/storage.ts';
import type {
  Namespace,
  NetworkPolicy,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  VolumeAttachment,
} from '../../resources/generated/kinds.ts';
import {
  copyOn,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../resources/storage/replicated/replicated-volume.ts';
import { KeyIndex, nodesNamedIn, stringsAfter } from '../../store/key-index.ts';
import type { Key, StoredObject, StoreEvent, StoreReader } from '../../store/types.ts';
import { type FollowedKind, keyOf, prefixOf } from '../followed.ts';
import { DNS_CONFIG_KEYS } from './shared-view.ts';

export type OwnView = {
  /**
   * The keys of the objects that the worker gets in full. Some of the objects may not exist yet.
   */
  readonly keys: Set<Key>;
  /**
   * The namespaces in which the NetworkPolicies that apply to the worker's pods may select peers.
   */
  readonly peerNamespaces: ReadonlySet<string>;
};

type PodFacts = {
  readonly node: string | undefined;
  readonly namespace: string;
  readonly keys: readonly Key[];
};

const CLAIMS = prefixOf('PersistentVolumeClaim');
const REFERRED: Readonly<Record<string, FollowedKind>> = {
  secrets: 'Secret',
  configmaps: 'ConfigMap',
  persistentvolumeclaims: 'PersistentVolumeClaim',
};

/**
 * How to find the objects other than pods that belong to a node. `valuesOf` extracts candidate node
 * names from the object's JSON text, for the index. `nodeOf` then checks the parsed object.
 */
const OF_NODE = {
  PersistentVolumeClaim: {
    valuesOf: stringsAfter(`${SELECTED_NODE}":"`),
    nodeOf: ({ metadata }: PersistentVolumeClaim) => metadata.annotations?.[SELECTED_NODE],
  },
  [INJECTION_KIND]: { valuesOf: nodesNamedIn, nodeOf: ({ spec }: Injection) => spec.nodeName },
  PersistentVolume: { valuesOf: stringsAfter('values":["'), nodeOf: nodeOfLocalVolume },
  [REPLICATED_VOLUMES]: {
    valuesOf: stringsAfter('node":"'),
    nodeOf: ({ status }: ReplicatedVolume, node: string) => copyOn(status, node)?.node,
  },
  VolumeAttachment: {
    valuesOf: nodesNamedIn,
    nodeOf: ({ spec }: VolumeAttachment) => spec.nodeName,
  },
} as const;

/**
 * If a namespace's policies have more distinct namespace selectors than this, they are treated as
 * selecting all namespaces.
 */
const SELECTORS_MAX = 32;

/** Computes the views of all workers from indexes that follow the store until `close`. */
export class OwnViews {
  readonly #store: StoreReader;
  readonly #indexes: ReadonlyMap<FollowedKind, KeyIndex>;
  readonly #pods = new WeakMap<StoredObject, PodFacts>();
  readonly #peers = new Map<string, readonly string[]>();
  #peersAt = 0;

  /** `onChange` is called when an object that names `node` has changed, unless it is a pod. */
  constructor(store: StoreReader, onChange: (node: string, key: Key) => void) {
    this.#store = store;
    this.#indexes = new Map(
      Object.entries(OF_NODE).map(([name, { valuesOf }]) => {
        const kind = name as FollowedKind;
        return [kind, new KeyIndex(store, { prefix: prefixOf(kind), valuesOf, onChange })];
      }),
    );
  }

  of(node: string): OwnView {
    const { keys: ofPods, peerNamespaces } = this.#neededBy(this.podsOf(node));
    const keys = new Set([
      keyOf('Node', node),
      keyOf('CSINode', node),
      ...DNS_CONFIG_KEYS,
      ...ofPods,
    ]);
    for (const [kind, { nodeOf }] of Object.entries(OF_NODE)) {
      for (const stored of this.#objectsOf(this.#indexes.get(kind as FollowedKind)?.keysOf(node))) {
        if (nodeOf(stored.object as never, node) === node) keys.add(stored.key);
      }
    }
    return { keys, peerNamespaces };
  }

  /**
   * Returns what the change of one pod adds to the view of `node`, without reading the node's other
   * pods. Undefined if the view may lose something, which can be decided only from all its pods.
   */
  addedBy({ type, object, previous }: StoreEvent, node: string): OwnView | undefined {
    if (type === 'delete') return undefined;
    const now = this.#factsOf(object);
    if (now.node !== node) return undefined;
    const before = previous && this.#factsOf(previous);
    const isKept = before?.node !== node || before.keys.every((key) => now.keys.includes(key));
    return isKept ? this.#neededBy([object]) : undefined;
  }

  podsOf(node: string): StoredObject[] {
    const keys = NodePods.in(this.#store).keysOf(node);
    return this.#objectsOf(keys).filter((stored) => this.#factsOf(stored).node === node);
  }

  close(): void {
    for (const index of this.#indexes.values()) index.close();
  }

  #neededBy(pods: readonly StoredObject[]): OwnView {
    const keys = new Set<Key>();
    const namespaces = new Set<string>();
    for (const stored of pods) {
      const facts = this.#factsOf(stored);
      namespaces.add(facts.namespace);
      for (const key of [stored.key, ...facts.keys]) keys.add(key);
    }
    const claims = [...keys].filter((key) => key.startsWith(CLAIMS));
    for (const key of claims.flatMap((claim) => this.#behindClaim(claim))) keys.add(key);
    return { keys, peerNamespaces: new Set([...namespaces].flatMap((one) => this.#peersOf(one))) };
  }

  #objectsOf(keys: Iterable<Key> = []): StoredObject[] {
    return [...keys].flatMap((key) => this.#store.get(key) ?? []);
  }

  #factsOf(stored: StoredObject): PodFacts {
    let facts = this.#pods.get(stored);
    if (facts === undefined) {
      const pod = stored.glance() as Pod;
      const { namespace = '' } = pod.metadata;
      const keys = [...referencesOf(pod)].flatMap((reference) => {
        const [resource = '', name = ''] = reference.split('/');
        const kind = REFERRED[resource];
        return kind === undefined ? [] : [keyOf(kind, name, namespace)];
      });
      facts = { node: pod.spec.nodeName, namespace, keys };
      this.#pods.set(stored, facts);
    }
    return facts;
  }

  /** The claim's volume, and the Secrets that a CSI driver needs for it on the node. */
  #behindClaim(key: Key): Key[] {
    const claim = this.#store.get(key)?.object as PersistentVolumeClaim | undefined;
    if (!claim?.spec.volumeName) return [];
    const volumeKey = keyOf('PersistentVolume', claim.spec.volumeName);
    const { claimRef, csi } = (this.#store.get(volumeKey)?.object as PersistentVolume)?.spec ?? {};
    // Add the Secrets only if the volume is bound to this claim. Anybody may write a volume's name
    // into a claim, but only the binder makes the volume's `claimRef` point back.
    if (claimRef?.uid !== claim.metadata.uid) return [volumeKey];
    const secrets = [csi?.nodeStageSecretRef, csi?.nodePublishSecretRef, csi?.nodeExpandSecretRef];
    return [
      volumeKey,
      ...secrets.flatMap((one) => (one?.name ? keyOf('Secret', one.name, one.namespace) : [])),
    ];
  }

  #peersOf(namespace: string): readonly string[] {
    const store = this.#store;
    const at = Math.max(
      store.changedAt(prefixOf('NetworkPolicy')),
      store.changedAt(prefixOf('Namespace')),
    );
    if (at !== this.#peersAt) this.#peers.clear();
    this.#peersAt = at;
    const known = this.#peers.get(namespace) ?? peerNamespacesOf(store, namespace);
    this.#peers.set(namespace, known);
    return known;
  }
}

/** The namespaces in which the policies of `namespace` may select pods. */
function peerNamespacesOf(store: StoreReader, namespace: string): string[] {
  const peers = new Map<string, PodPeer>();
  let selectsAll = false;
  for (const { object } of store.view(`${prefixOf('NetworkPolicy')}${namespace}/`).values()) {
    const { ingress = [], egress = [] } = parsePolicy(object as NetworkPolicy).rules;
    for (const rule of [...ingress, ...egress]) {
      for (const peer of rule.peers === 'all' ? [] : rule.peers.pods) {
        peers.set(JSON.stringify(peer.namespaces), peer);
      }
    }
    // An egress rule that has a named port and allows all peers or IP blocks needs the pods of all
    // namespaces, because the name is looked up in whichever pod has the destination address.
    selectsAll ||= egress.some(
      ({ peers, ports }) =>
        ports !== 'all' && ports.names.length > 0 && (peers === 'all' || peers.blocks.length > 0),
    );
  }
  selectsAll ||= peers.size > SELECTORS_MAX;
  if (!selectsAll && peers.size === 0) return [];
  return [...store.view(prefixOf('Namespace')).values()].flatMap(({ object }) => {
    const { name, labels = {} } = (object as Namespace).metadata;
    const covers = (peer: PodPeer) => coversNamespace(peer, name, labels);
    return selectsAll || peers.values().some(covers) ? [name] : [];
  });
}
