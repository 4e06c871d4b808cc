/**
 * The search domains of this node's pods. With ndots:5 a pod tries `web.shop.svc.cluster.local.lan`
 * before the name itself; the resolver denies such names at once, since the upstreams may be
 * silent. Pure.
 */

import { CLUSTERSET_DOMAIN } from '../../../src/resources/networking/multicluster.ts';
import { type DnsRecord, isDnsName, isInDomain, normalizeName, suffixesOf } from './records.ts';

/** Among the resolver's files: the host's present and former search domains, one a line. */
export const SEARCH_FILE = 'search-domains';
const HOST_DOMAINS_MAX = 64;
/** The most search domains taken from one namespace's pods: as many as a single pod may have. */
const NAMESPACE_DOMAINS_MAX = 32;
const SITE_NAMES_MAX = 256;

export class SearchDomains {
  /**
   * True while clusterset.local is served locally. Its names are then treated like the cluster's.
   */
  ownsClusterset = false;
  readonly #domain: string;
  /**
   * The host's current and former search domains, the newest last. Former ones are kept, because
   * running pods still use a domain that the host has lost with its DHCP lease.
   */
  #ofHost: readonly string[] = [];
  readonly #byPod = new Map<string, readonly string[]>();
  /**
   * The pods' search domains. Each change reloads the resolver, so unused domains are dropped only
   * when a new one has to be added anyway.
   */
  #ofPods = new Set<string>();
  #hasNewPodDomain = false;
  #siteNames: readonly string[] = [];
  /** Stub domains and targets of rewrites, with the domains above them. They are never denied. */
  #configured = new Set<string>();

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

  /** Replaces the `dnsConfig.searches` of a pod; `key` is `namespace/name`. */
  setOfPod(key: string, searches: readonly string[]): void {
    // Use pods' search domains only if the cluster domain ends in `.local`. With the cluster domain
    // `example`, a tenant's search domain `com` would hide the names below svc.example.com from all
    // pods.
    const valid = this.#domain.endsWith('.local') ? this.#valid(searches) : [];
    // Skip domains that contain the cluster's domain. They could lie below the wildcard of another
    // search domain, and such a name would make a hole in that wildcard (RFC 4592).
    const domains = valid.filter(
      (domain) =>
        ![this.#domain, CLUSTERSET_DOMAIN].some((own) => `.${domain}`.includes(`.${own}.`)),
    );
    if (domains.length > 0) this.#byPod.set(key, domains);
    else this.#byPod.delete(key);
    this.#hasNewPodDomain ||= domains.some((domain) => !this.#ofPods.has(domain));
  }

  /**
   * Replaces the stub domains, hosts and rewritten names. Like the cluster's names, they must
   * resolve while the upstreams are silent.
   */
  setSiteNames(stubDomains: readonly string[], records: readonly DnsRecord[]): void {
    // Skip single labels, which are meant to be completed by a search domain: for the host `nas`,
    // the name `nas.lan` may well exist.
    const isFull = (name: string) => name.includes('.') && !name.endsWith('.arpa');
    const below = stubDomains.filter(isFull).map((zone) => `*.${zone}`);
    const names = records.map(({ name }) => name).filter(isFull);
    this.#siteNames = [...new Set([...below, ...names])].slice(0, SITE_NAMES_MAX);
    const targets = records.filter(({ type }) => type === 'CNAME').map(({ data }) => data);
    this.#configured = new Set([...stubDomains, ...targets].flatMap(suffixesOf));
  }

  /** The names to deny, sorted. `*.` stands for all names below. */
  deniedNames(): string[] {
    if (this.#hasNewPodDomain) this.#ofPods = this.#podDomains();
    this.#hasNewPodDomain = false;
    const domains = [this.#domain, ...(this.ownsClusterset ? [CLUSTERSET_DOMAIN] : [])];
    const ofCluster = [...this.#ofHost, ...this.#ofPods]
      .flatMap((search) => domains.map((domain) => `${domain}.${search}`))
      .filter((zone) => !this.#configured.has(zone))
      .flatMap((zone) => [`*.svc.${zone}`, `*.pod.${zone}`]);
    const ofSite = this.#ofHost.flatMap((search) =>
      this.#siteNames.map((name) => `${name}.${search}`),
    );
    const isDenied = (name: string) => isDnsName(name) && !this.#configured.has(name);
    return [...new Set([...ofCluster, ...ofSite])]
      .filter((name) => isDenied(name.replace(/^\*\./, '')))
      .sort();
  }

  #podDomains(): Set<string> {
    const byNamespace = new Map<string, Set<string>>();
    for (const [key, domains] of this.#byPod) {
      const [namespace = ''] = key.split('/');
      const taken = byNamespace.get(namespace) ?? new Set();
      byNamespace.set(namespace, taken);
      for (const domain of domains) if (taken.size < NAMESPACE_DOMAINS_MAX) taken.add(domain);
    }
    return new Set([...byNamespace.values()].flatMap((taken) => [...taken]));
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
