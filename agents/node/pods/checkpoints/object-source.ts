/** The objects that pods reference: from the informers, or from checkpoints until those sync. */

import type { Client, Informer, ObjectKey } from '../../../../src/client/types.ts';
import type {
  ClusterTrustBundle,
  ConfigMap,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  RuntimeClass,
  Secret,
  Service,
} from '../../../common/kinds.ts';
import type { ClaimSource, ObjectSource, RuntimeClasses, TrustSource } from '../ports.ts';
import type { SavedPod } from './checkpoints.ts';

/** A change of a PersistentVolume is reported as a change of its claim. */
export type ChangedObject = {
  readonly kind: 'ConfigMap' | 'Secret' | 'PersistentVolumeClaim';
  readonly namespace: string;
  readonly name: string;
};

export class Objects implements ObjectSource, ClaimSource, RuntimeClasses, TrustSource {
  readonly #configMaps: Informer<ConfigMap>;
  readonly #secrets: Informer<Secret>;
  readonly #services: Informer<Service>;
  readonly #runtimeClasses: Informer<RuntimeClass>;
  readonly #claims: Informer<PersistentVolumeClaim>;
  readonly #volumes: Informer<PersistentVolume>;
  readonly #nodes: Informer<Node>;
  readonly #trustBundles: Informer<ClusterTrustBundle>;
  #savedConfigMaps = new Map<string, ConfigMap>();
  #savedSecrets = new Map<string, Secret>();
  #savedClaims = new Map<string, PersistentVolumeClaim>();
  #savedVolumes = new Map<string, PersistentVolume>();

  constructor(client: Client) {
    this.#configMaps = client.informer('ConfigMap');
    this.#secrets = client.informer('Secret');
    this.#services = client.informer('Service');
    this.#runtimeClasses = client.informer('RuntimeClass');
    this.#claims = client.informer('PersistentVolumeClaim');
    this.#volumes = client.informer('PersistentVolume');
    this.#nodes = client.informer('Node');
    this.#trustBundles = client.informer('ClusterTrustBundle');
  }

  /** Resolves when the informers have synced. */
  async whenSynced(signal: AbortSignal): Promise<void> {
    const ofPods = [this.#configMaps, this.#secrets, this.#services, this.#runtimeClasses];
    const ofVolumes = [this.#claims, this.#volumes];
    const all = [...ofPods, ...ofVolumes, this.#nodes];
    await Promise.all(all.map((informer) => informer.whenSynced(signal)));
  }

  /** Serves these checkpoints until the informers have synced. */
  useSaved(pods: readonly SavedPod[]): void {
    this.#savedConfigMaps = byKey(pods.flatMap(({ configMaps }) => configMaps));
    this.#savedSecrets = byKey(pods.flatMap(({ secrets }) => secrets));
    this.#savedClaims = byKey(pods.flatMap(({ claims = [] }) => claims));
    const volumes = pods.flatMap(({ persistentVolumes = [] }) => persistentVolumes);
    this.#savedVolumes = new Map(volumes.map((volume) => [volume.metadata.name, volume]));
  }

  configMap(namespace: string, name: string): ConfigMap | undefined {
    if (this.#configMaps.synced) return this.#configMaps.get({ namespace, name });
    return this.#savedConfigMaps.get(`${namespace}/${name}`);
  }

  secret(namespace: string, name: string): Secret | undefined {
    if (this.#secrets.synced) return this.#secrets.get({ namespace, name });
    return this.#savedSecrets.get(`${namespace}/${name}`);
  }

  services(namespace: string): readonly Service[] {
    const own = this.#services.list(namespace);
    return namespace === 'default' ? own : [...own, ...this.#services.list('default')];
  }

  /** Possibly stale before the informer has synced. */
  runtimeClass(name: string): RuntimeClass | undefined {
    return this.#runtimeClasses.get({ name });
  }

  claim(namespace: string, name: string): PersistentVolumeClaim | undefined {
    if (this.#claims.synced) return this.#claims.get({ namespace, name });
    return this.#savedClaims.get(`${namespace}/${name}`);
  }

  persistentVolume(name: string): PersistentVolume | undefined {
    return this.#volumes.synced ? this.#volumes.get({ name }) : this.#savedVolumes.get(name);
  }

  node(name: string): Node | undefined {
    return this.#nodes.get({ name });
  }

  /** Possibly stale before the informer has synced. */
  trustBundles(): readonly ClusterTrustBundle[] {
    return this.#trustBundles.list();
  }

  /** Calls `listener` for every later change; returns the function that unsubscribes. */
  subscribe(listener: (changed: ChangedObject) => void): () => void {
    const tell = (kind: ChangedObject['kind']) => (event: { readonly key: ObjectKey }) => {
      const { namespace = 'default', name } = event.key;
      listener({ kind, namespace, name });
    };
    const ends = [
      this.#configMaps.subscribe(tell('ConfigMap')),
      this.#secrets.subscribe(tell('Secret')),
      this.#claims.subscribe(tell('PersistentVolumeClaim')),
      this.#volumes.subscribe(({ object }) => {
        const { namespace, name } = object.spec?.claimRef ?? {};
        if (namespace && name) listener({ kind: 'PersistentVolumeClaim', namespace, name });
      }),
    ];
    return () => {
      for (const end of ends) end();
    };
  }
}

type Named = {
  readonly metadata: { readonly namespace?: string | undefined; readonly name: string };
};

function byKey<T extends Named>(objects: readonly T[]): Map<string, T> {
  return new Map(
    objects.map((object) => [`${object.metadata.namespace}/${object.metadata.name}`, object]),
  );
}
