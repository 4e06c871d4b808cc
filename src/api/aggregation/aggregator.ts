/** The backends of the stored APIServices, by group version; follows the local replica. */

import { isDeepStrictEqual } from 'node:util';
import { findCondition } from '../../resources/common/conditions.ts';
import type { APIService } from '../../resources/generated/kinds.ts';
import type { ResourceKind } from '../../resources/types.ts';
import { resourcePrefix } from '../../store/keys.ts';
import type { StoreReader } from '../../store/types.ts';
import type { KeyPair } from '../auth/pki.ts';
import { fixedKinds, type GroupVersion, KindCatalog } from '../discovery/catalog.ts';
import { allGroups } from '../discovery/resource-entries.ts';
import type { UserInfo } from '../types.ts';
import { WebhookAgent } from '../webhooks/connect.ts';
import { Backend, type BackendAnswer, type BackendComponents } from './backend.ts';
import { authenticationData, deriveFrontProxy, type FrontProxy } from './front-proxy.ts';

export type AggregatorComponents = Omit<BackendComponents, 'agent' | 'frontProxy'> & {
  readonly store: Pick<StoreReader, 'changedAt' | 'view'>;
  /** The kinds whose group versions no APIService can take over. */
  readonly kinds: readonly ResourceKind[];
  /** The trusted CAs of the cluster; the first one signs. */
  readonly authorities: () => readonly [KeyPair, ...KeyPair[]];
};

const API_SERVICES = resourcePrefix('apiregistration.k8s.io', 'apiservices');

/** One per node. */
export class Aggregator {
  readonly #components: AggregatorComponents & BackendComponents;
  readonly #builtIn: ReadonlySet<string>;
  /** By the APIService's name. */
  #backends = new Map<string, Backend>();
  #seen = -1;

  constructor(components: AggregatorComponents) {
    let derived: { readonly from: string; readonly identity: Promise<FrontProxy> } | undefined;
    const frontProxy = () => {
      const [authority] = components.authorities();
      if (derived?.from !== authority.certificatePem) {
        derived = { from: authority.certificatePem, identity: deriveFrontProxy(authority) };
      }
      return derived.identity;
    };
    this.#components = { ...components, agent: new WebhookAgent(components.clock), frontProxy };
    const groups = allGroups(new KindCatalog(fixedKinds(components.kinds)));
    this.#builtIn = new Set(
      groups.flatMap(({ group, versions }) => versions.map((version) => `${version}.${group}`)),
    );
  }

  /** The backend of a group version, available or not; undefined if this API serves it. */
  find(group: string, version: string): Backend | undefined {
    if (group === '' || this.#follow().size === 0) return undefined;
    const backend = this.#backends.get(`${version}.${group}`);
    return backend?.group === group && backend.condition !== undefined ? backend : undefined;
  }

  /** All backends that `find` can return. */
  backends(): readonly Backend[] {
    return [...this.#follow().values()].filter(({ condition }) => condition !== undefined);
  }

  /** The backend of an APIService, even before its first check; undefined for a built-in one. */
  named(apiService: string): Backend | undefined {
    return this.#follow().get(apiService);
  }

  /**
   * GETs `path` (with its query) as `user`, whom the caller has authorized. Undefined if the group
   * version has no backend; rejects with 503 if that does not answer.
   */
  async get(
    user: UserInfo,
    { group, version }: GroupVersion,
    path: string,
    signal: AbortSignal,
  ): Promise<BackendAnswer | undefined> {
    const backend = this.find(group, version);
    backend?.requireAvailable();
    return backend?.ask({ user, path, signal });
  }

  /** The data of the ConfigMap from which backends learn whom to trust. */
  authenticationData(): Promise<Record<string, string>> {
    return authenticationData(this.#components.authorities());
  }

  /** Closes the connections to backends. */
  close(): void {
    this.#components.agent.destroy();
  }

  #follow(): ReadonlyMap<string, Backend> {
    const { store } = this.#components;
    const changedAt = store.changedAt(API_SERVICES);
    if (changedAt === this.#seen) return this.#backends;
    this.#seen = changedAt;
    const before = this.#backends;
    this.#backends = new Map();
    for (const item of store.view(API_SERVICES).values()) {
      const name = item.key.slice(API_SERVICES.length + 1);
      if (this.#builtIn.has(name)) continue;
      const { spec, status } = item.object as APIService;
      if (spec?.service === undefined) continue;
      const known = before.get(name);
      const backend =
        known && isDeepStrictEqual(known.spec, spec) ? known : new Backend(this.#components, spec);
      backend.condition = findCondition({ status }, 'Available');
      this.#backends.set(name, backend);
    }
    return this.#backends;
  }
}
