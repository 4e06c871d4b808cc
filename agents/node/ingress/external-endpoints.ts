/**
 * The endpoints of backends outside the cluster. Whoever owns the name chooses its addresses, and the
 * proxy connects as the node. So every address is checked, and HAProxy resolves no name itself.
 */

import { isIP } from 'node:net';
import { messageOf } from '../../../src/lib/errors.ts';
import { cidrContains, familyOf, joinHostPort, unmappedIp } from '../../../src/lib/ip.ts';
import type { Node, Service } from '../../../src/resources/generated/kinds.ts';
import { currentPodCidrs, followPodRanges } from '../../common/pod-ranges.ts';
import { localKindOf } from '../../common/routing/external-names.ts';
import type { Backend } from '../../common/routing/model.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { type LookUp, type NameAnswer, NameCache } from './name-cache.ts';
import type { Endpoint, SyncResult } from './proxy-state.ts';

export type HostNetwork = {
  readonly lookUp: LookUp;
  /** The addresses of the host's interfaces. */
  readonly addresses: () => Promise<readonly string[]>;
  /**
   * The ranges of pods and of Services. If a name has addresses of both IP families, the family of
   * the first range is preferred.
   */
  readonly clusterRanges: readonly string[];
};

type Components = Pick<NodeAgentContext, 'client' | 'reconcile'> & { readonly host: HostNetwork };
type External = NonNullable<Backend['external']>;

const ADDRESSES_MAX = 16;
const THIS_HOST = 'this host';
const OWN_TTL_MS = 10_000;
const BY_ADDRESS = 'ingress-address';
const REMEDY =
  'write name.namespace.svc for a Service, and give a server on a node a Service with an EndpointSlice';

/** Costs nothing until a backend is outside the cluster. */
export class ExternalEndpoints {
  readonly #components: Components;
  readonly #onChange: () => void;
  readonly #names: NameCache;
  /** Caches the host's own addresses, under the single key THIS_HOST. */
  readonly #own: NameCache;
  /** The problems found since the last `endRound`, by the backend's `source` object. */
  readonly #problems = new Map<string, string>();
  #unsubscribes: (() => void)[] = [];
  #isIndexed = false;

  /** `onChange` is called when an earlier answer of `of` may be outdated. */
  constructor(components: Components, onChange: () => void) {
    this.#components = components;
    this.#onChange = onChange;
    const { reconcile, host } = components;
    this.#names = new NameCache({ reconcile, lookUp: host.lookUp, onChange }, 'ingress-names');
    const lookUp = () => ownAnswerOf(host);
    this.#own = new NameCache({ reconcile, lookUp, onChange }, 'ingress-own-addresses');
  }

  /**
   * Returns the backend's allowed endpoints, of one IP family. Undefined while DNS has never
   * answered.
   */
  of({ name, port, source }: External): readonly Endpoint[] | undefined {
    this.#watch();
    const complain = (why: string) => void this.#problems.set(source, `the host ${name} ${why}`);
    const answer: NameAnswer | undefined = isIP(name)
      ? { kind: 'answered', addresses: [name], ttlMs: 0 }
      : this.#names.get(name);
    const own = this.#own.get(THIS_HOST);
    if (answer === undefined || own === undefined || !this.#isIndexed) return undefined;
    if (own.kind === 'failed')
      return complain(`cannot be compared with the node's own addresses: ${own.reason}`);
    if (answer.kind === 'failed')
      return complain(`gets no answer from DNS (${answer.reason}): check the node's name servers`);
    if (answer.addresses.length === 0)
      complain('has no address in DNS: write the whole name, for a Service name.namespace.svc');
    const allowed: Endpoint[] = [];
    for (const ip of answer.addresses
      .map(unmappedIp)
      .sort()
      .slice(0, 4 * ADDRESSES_MAX)) {
      const kind = this.#forbiddenKindOf({ ip, port }, own.addresses);
      if (kind === undefined) allowed.push({ ip, port });
      else complain(`leads to ${ip}, ${kind}, which gets no request: ${REMEDY}`);
    }
    const family = familyOf(this.#components.host.clusterRanges[0] ?? '');
    const preferred = allowed.filter(({ ip }) => familyOf(ip) === family);
    return (preferred.length > 0 ? preferred : allowed).slice(0, ADDRESSES_MAX);
  }

  /**
   * Call this after `of` has been called for all backends. It forgets the names that were not asked
   * for, and returns the problems.
   */
  endRound(): SyncResult['refused'] {
    const problems = [...this.#problems].map(([source, message]) => ({ source, message }));
    this.#problems.clear();
    this.#names.sweep();
    this.#own.sweep();
    return problems;
  }

  /** Ends all lookups and watches, until the next `of`. */
  clear(): void {
    this.#names.clear();
    this.#own.clear();
    for (const unsubscribe of this.#unsubscribes.splice(0)) unsubscribe();
  }

  /**
   * Says what kind of forbidden address an endpoint has; undefined if it is allowed. Addresses of
   * nodes and Services are forbidden too, because node ports, host ports and load balancers would
   * all lead to pods of any namespace.
   */
  #forbiddenKindOf({ ip, port }: Endpoint, own: readonly string[]): string | undefined {
    const { client, host } = this.#components;
    const local = localKindOf(ip);
    if (local !== undefined) return local;
    if (currentPodCidrs(client, host.clusterRanges).some((cidr) => cidrContains(cidr, ip)))
      return 'an address of pods or Services';
    const isHeld = (kind: 'Node' | 'Service', value: string) =>
      client.informer(kind).byIndex(BY_ADDRESS, value).length > 0;
    if (own.includes(ip) || isHeld('Node', ip)) return 'an address of a node';
    return isHeld('Service', joinHostPort(ip, port)) ? 'an address of a Service' : undefined;
  }

  #watch(): void {
    if (this.#unsubscribes.length > 0) return;
    const { client } = this.#components;
    client.informer('Node').addIndex(BY_ADDRESS, nodeAddressesOf);
    client.informer('Service').addIndex(BY_ADDRESS, servicePortsOf);
    void Promise.all(
      [client.informer('Node'), client.informer('Service')].map((one) => one.whenIndexed()),
    ).then(() => {
      this.#isIndexed = true;
      this.#onChange();
    });
    const follow = <T>(valuesOf: (object: T) => readonly string[]) => {
      return ({ object, previous }: { readonly object: T; readonly previous?: T }): void => {
        if (`${valuesOf(object)}` !== `${previous ? valuesOf(previous) : ''}`) this.#onChange();
      };
    };
    const options = { changesOnly: true };
    this.#unsubscribes = [
      client.informer('Node').subscribe(follow(nodeAddressesOf), undefined, options),
      client.informer('Service').subscribe(follow(servicePortsOf), undefined, options),
      followPodRanges(client, this.#onChange),
    ];
  }
}

async function ownAnswerOf(host: HostNetwork): Promise<NameAnswer> {
  try {
    return { kind: 'answered', addresses: await host.addresses(), ttlMs: OWN_TTL_MS };
  } catch (error) {
    return { kind: 'failed', reason: messageOf(error) };
  }
}

const nodeAddressesOf = ({ status }: Node): string[] =>
  validIps((status?.addresses ?? []).map(({ address }) => address));

/** Each `ip:port` that the nodes translate to the Service's pods. */
function servicePortsOf({ spec, status }: Service): string[] {
  const balancers = (status?.loadBalancer?.ingress ?? []).map(({ ip = '' }) => ip);
  const ips = validIps([...(spec.clusterIPs ?? []), ...(spec.externalIPs ?? []), ...balancers]);
  return ips.flatMap((ip) => (spec.ports ?? []).map(({ port }) => joinHostPort(ip, port)));
}

const validIps = (texts: readonly string[]): string[] =>
  texts.filter((text) => isIP(text) !== 0).map(unmappedIp);
