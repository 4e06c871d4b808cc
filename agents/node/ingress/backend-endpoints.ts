/** The endpoints of the backends that routes name, chosen as the service proxy chooses them. */

import { formatKey } from '../../../src/client/keys.ts';
import type { Client } from '../../../src/client/types.ts';
import type { IpFamily } from '../../../src/lib/ip.ts';
import { addBalancerIndexes, serviceKeysOf, slicesOf } from '../../common/load-balancers.ts';
import type { Backend } from '../../common/routing/model.ts';
import { chooseBackends, type LocalNode } from '../common/endpoints.ts';
import type { Endpoint } from './proxy-state.ts';

/** Computes a backend's endpoints at the first request, and again after they may have changed. */
export class BackendEndpoints {
  readonly #client: Client;
  readonly #localNode: () => LocalNode;
  /** By Service and port. */
  readonly #known = new Map<string, Map<number, readonly Endpoint[]>>();

  constructor(client: Client, localNode: () => LocalNode) {
    this.#client = client;
    this.#localNode = localNode;
    addBalancerIndexes(client);
  }

  /**
   * Calls `onChange` when an earlier result of `of` is outdated. Returns the function that
   * unsubscribes.
   */
  watch(onChange: () => void): () => void {
    const forget = (key: string): void => {
      if (this.#known.delete(key)) onChange();
    };
    const options = { changesOnly: true };
    const ends = [
      this.#client
        .informer('Service')
        .subscribe(({ key }) => forget(formatKey(key)), undefined, options),
      this.#client.informer('EndpointSlice').subscribe(
        (event) => {
          const slices =
            event.type === 'modified' ? [event.object, event.previous] : [event.object];
          for (const key of slices.flatMap(serviceKeysOf)) forget(key);
        },
        undefined,
        options,
      ),
    ];
    return () => {
      for (const end of ends) end();
    };
  }

  /** Call this when the local Node, or the set of nodes that it can reach, has changed. */
  clear(): void {
    this.#known.clear();
  }

  /**
   * Returns the backend's endpoints of one IP family, so that a dual-stack pod does not count
   * twice.
   */
  of(backend: Backend): readonly Endpoint[] {
    const key = formatKey({ namespace: backend.namespace, name: backend.service });
    const ports = this.#known.get(key) ?? new Map<number, readonly Endpoint[]>();
    const endpoints = ports.get(backend.port) ?? this.#choose(backend);
    this.#known.set(key, ports.set(backend.port, endpoints));
    return endpoints;
  }

  #choose({ namespace, service: name, port }: Backend): readonly Endpoint[] {
    const service = this.#client.informer('Service').get({ namespace, name });
    const servicePort = service?.spec.ports?.find(
      (one) => one.port === port && (one.protocol ?? 'TCP') === 'TCP',
    );
    if (service === undefined || servicePort === undefined) return [];
    const slices = slicesOf(this.#client, service);
    for (const family of (service.spec.ipFamilies ?? []) as IpFamily[]) {
      const { cluster } = chooseBackends(slices, { family, servicePort }, this.#localNode());
      if (cluster.length > 0) return cluster.map(({ ip, port }) => ({ ip, port }));
    }
    return [];
  }
}
