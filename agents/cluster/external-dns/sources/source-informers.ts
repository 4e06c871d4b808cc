/** Implements `SourceView` with informers, and provides the watches that report its changes. */

import { parseKey } from '../../../../src/client/keys.ts';
import type { ReconcilerWatch } from '../../../../src/client/reconciler.ts';
import type { Client, InformerEvent, KindName, ObjectKey } from '../../../../src/client/types.ts';
import { SHARE_ANNOTATION } from '../../../../src/resources/networking/share-with.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { EndpointSlice, Node, Service } from '../../../common/kinds.ts';
import { addBalancerIndexes, serviceKeysOf, slicesOf } from '../../../common/load-balancers.ts';
import { GATEWAY_KINDS } from '../../../common/routing/gateway/kinds.ts';
import { ANNOTATION_TEXTS, listOf } from './annotations.ts';
import { SOURCES } from './claims.ts';
import type { SourceView } from './source.ts';

const NAMED = 'external-dns-named';

const isNamed = (service: Service) =>
  (listOf(service, 'hostname') ?? listOf(service, 'internal-hostname')) !== undefined;
const namedValues = (service: Service) => (isNamed(service) ? [NAMED] : []);

export class SourceInformers implements SourceView {
  /** Every watch enqueues the `key` that was passed to the constructor. */
  readonly watches: readonly ReconcilerWatch[];
  /** Counts the changes that may concern a name. */
  changes = 0;
  readonly #client: Client;

  constructor(client: Client, key: string) {
    this.#client = client;
    client.informer('Service').addIndex(NAMED, namedValues, ANNOTATION_TEXTS);
    addBalancerIndexes(client);
    const changed = () => {
      this.changes++;
      return [key];
    };
    const kinds = [...SOURCES.values()]
      .map(({ kind }) => kind)
      .filter((kind) => kind !== 'Service');
    this.watches = [
      ...kinds.map((kind) => ({ kind, since: 'now', keys: changed }) as ReconcilerWatch),
      {
        kind: 'Service',
        since: 'now',
        prefilter: ANNOTATION_TEXTS,
        keys: (service) => (isNamed(service) ? changed() : []),
      },
      { kind: 'EndpointSlice', since: 'now', keys: (slice) => (this.#isUsed(slice) ? [key] : []) },
      { kind: GATEWAY_KINDS.ReferenceGrant, since: 'now', keys: () => [key] },
      { kind: 'Namespace', since: 'now', prefilter: [SHARE_ANNOTATION], keys: () => [key] },
      { kind: 'Node', since: 'now', filter: changesAddresses, keys: () => [key] },
    ];
  }

  *list(kind: KindName): Iterable<KubeObject> {
    if (kind === 'Service') return yield* this.#client.informer(kind).byIndex(NAMED, NAMED);
    const informer = this.#client.informer(kind);
    for (const key of informer.keys()) {
      const object = informer.get(key);
      if (object !== undefined) yield object;
    }
  }

  get(kind: KindName, key: ObjectKey): KubeObject | undefined {
    return this.#client.informer(kind).get(key);
  }

  nodes(): readonly Node[] {
    return this.#client.informer('Node').list();
  }

  slicesOf(service: Service): readonly EndpointSlice[] {
    return slicesOf(this.#client, service);
  }

  #isUsed(slice: EndpointSlice): boolean {
    const [key] = serviceKeysOf(slice);
    const service = key && this.#client.informer('Service').get(parseKey(key));
    if (!service || !isNamed(service)) return false;
    return service.spec.clusterIP === 'None' || service.spec.type === 'NodePort';
  }
}

function changesAddresses(event: InformerEvent<Node>): boolean {
  const addressesOf = (node: Node) => JSON.stringify(node.status?.addresses);
  return event.type !== 'modified' || addressesOf(event.object) !== addressesOf(event.previous);
}
