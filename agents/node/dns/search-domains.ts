/**
 * The search domains of this node's pods. With ndots:5 a pod tries `web.shop.svc.cluster.local.lan`
 * before the name itself; the resolver denies such names at once, since the upstreams may be
 * silent. Pure.
 */

import { isDnsName, isInDomain, normalizeName } from './records.ts';

/** Among the resolver's files: the host's present and former search domains, one a line. */
export const SEARCH_FILE = 'search-domains';
const HOST_DOMAINS_MAX = 64;
const SITE_NAMES_MAX = 256;

export class SearchDomains {
  readonly #domain: string;
  /** The latest last. Pods keep a domain that the host has lost with its DHCP lease. */
  #ofHost: readonly string[] = [];
  readonly #byPod = new Map<string, readonly string[]>();
  /** Shrinks only when it has to grow: each change reloads the resolver. */
  #ofPods = new Set<string>();
  #siteNames: readonly string[] = [];

  constructor(domain: string) {
    this.#domain = domain;
  }

  /** The text of SEARCH_FILE. */
  get hostText(): string {
    return this.#ofHost.join('\n');
  }

  /** Adds domains of the host; invalid ones are left out. */
  addOfHost(domains: readonly string[]): void {
    const added = this.#valid(domains);
    const former = this.#ofHost.filter((domain) => !added.includes(domain));
    this.#ofHost = [...former, ...added].slice(-HOST_DOMAINS_MAX);
  }

  /** Replaces the `dnsConfig.searches` of a pod. */
  setOfPod(key: string, searches: readonly string[]): void {
    // With the cluster domain `example`, a tenant's `com` would hide svc.example.com from all.
    const domains = this.#domain.endsWith('.local') ? this.#valid(searches) : [];
    if (domains.length > 0) this.#byPod.set(key, domains);
    else this.#byPod.delete(key);
    if (domains.every((domain) => this.#ofPods.has(domain))) return;
    this.#ofPods = new Set([...this.#byPod.values()].flat());
  }

  /** Replaces the stub domains, hosts and rewritten names, which need no uplink either. */
  setSiteNames(stubDomains: readonly string[], names: readonly string[]): void {
    // A single label is meant to be completed: `nas.lan` may well exist.
    const isFull = (name: string) => name.includes('.') && !name.endsWith('.arpa');
    const below = stubDomains.filter(isFull).map((zone) => `*.${zone}`);
    this.#siteNames = [...new Set([...below, ...names.filter(isFull)])].slice(0, SITE_NAMES_MAX);
  }

  /** The names to deny, sorted. `*.` stands for all names below. */
  deniedNames(): string[] {
    const ofCluster = [`*.svc.${this.#domain}`, `*.pod.${this.#domain}`];
    const join = (names: readonly string[], searches: Iterable<string>) =>
      [...searches].flatMap((search) => names.map((name) => `${name}.${search}`));
    const names = [
      ...join([...ofCluster, ...this.#siteNames], this.#ofHost),
      ...join(ofCluster, this.#ofPods),
    ];
    return [...new Set(names)].filter((name) => isDnsName(name.replace(/^\*\./, ''))).sort();
  }

  #valid(domains: readonly string[]): string[] {
    const names = [...new Set(domains.map(normalizeName))];
    return names.filter((name) => isDnsName(name) && !isInDomain(name, this.#domain));
  }
}

/** The domains of all `search` and `domain` lines of a resolv.conf. */
export function searchDomainsOf(resolvConf: string): string[] {
  const lines = resolvConf.matchAll(/^[ \t]*(?:search|domain)[ \t]+(.*)/gm);
  return [...lines].flatMap(([, domains = '']) => domains.trim().split(/\s+/));
}
