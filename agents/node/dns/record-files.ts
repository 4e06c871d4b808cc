/**
 * All records by owner, rendered as the files that unbound.conf includes. Names are hashed into
 * shards, so that a change rewrites and compares a small part of them. Pure.
 */

import { crc32 } from 'node:zlib';
import { aliasZone } from './aliases.ts';
import type { CustomConfig } from './config-reading.ts';
import { type DnsRecord, isInDomain } from './records.ts';
import { SEARCH_FILE, SearchDomains } from './search-domains.ts';
import { ALIAS_FILE, RECORDS_SUFFIX, TTL_SECONDS } from './unbound-config.ts';

const SHARDS = 128;
const CUSTOM_OWNER = 'ConfigMaps';
/** A placeholder in a line, which rendering replaces with the TTL of the cluster's records. */
const CLUSTER_TTL = '$TTL';

export class RecordFiles {
  readonly searchDomains: SearchDomains;
  readonly #domain: string;
  readonly #linesByOwner = new Map<string, readonly string[]>();
  readonly #aliasesByOwner = new Map<string, readonly DnsRecord[]>();
  /** By file, the number of owners of each line: hostNetwork pods share records. */
  readonly #shards = new Map<string, Map<string, number>>();
  readonly #dirty = new Set<string>([ALIAS_FILE]);
  readonly #texts = new Map<string, string>();
  #hosts: readonly DnsRecord[] = [];
  #deniedNames: readonly string[] = [];
  #ttlSeconds = TTL_SECONDS;

  constructor(domain: string) {
    this.searchDomains = new SearchDomains(domain);
    this.#domain = domain;
  }

  /** Replaces the records of `owner`. */
  set(owner: string, records: readonly DnsRecord[]): void {
    const aliases = records.filter(({ type }) => type === 'CNAME');
    if (this.#aliasesByOwner.delete(owner) || aliases.length > 0) this.#dirty.add(ALIAS_FILE);
    if (aliases.length > 0) this.#aliasesByOwner.set(owner, aliases);
    const lines = records.flatMap((record) => this.#linesOf(record));
    const previous = this.#linesByOwner.get(owner) ?? [];
    if (lines.length === previous.length && lines.every((line, i) => line === previous[i])) return;
    for (const line of lines) this.#count(line, 1);
    for (const line of previous) this.#count(line, -1);
    if (lines.length > 0) this.#linesByOwner.set(owner, lines);
    else this.#linesByOwner.delete(owner);
  }

  /** Replaces the hosts and rewrites of the ConfigMaps, and the TTL of the cluster's records. */
  setCustom({ records, forwards, ttlSeconds }: CustomConfig): void {
    const stubDomains = [...forwards.keys()].filter((zone) => zone !== '.');
    this.searchDomains.setSiteNames(stubDomains, records);
    if (ttlSeconds !== this.#ttlSeconds) {
      for (const file of this.#shards.keys()) this.#dirty.add(file);
      this.#ttlSeconds = ttlSeconds;
    }
    this.set(CUSTOM_OWNER, records);
    this.#hosts = records.filter(({ type }) => type === 'A' || type === 'AAAA');
    this.#dirty.add(ALIAS_FILE);
  }

  /** Returns the text of every file by name; it does not depend on the order of changes. */
  *render(): Generator<void, Map<string, string>> {
    const deniedNames = this.searchDomains.deniedNames();
    if (deniedNames.join() !== this.#deniedNames.join()) this.#dirty.add(ALIAS_FILE);
    this.#deniedNames = deniedNames;
    for (const file of this.#dirty) {
      this.#dirty.delete(file);
      this.#texts.set(file, file === ALIAS_FILE ? this.#aliasZone() : this.#shardText(file));
      yield;
    }
    return new Map(this.#texts).set(SEARCH_FILE, this.searchDomains.hostText);
  }

  #shardText(file: string): string {
    const lines = [...(this.#shards.get(file)?.keys() ?? [])];
    return lines
      .map((line) => line.replace(CLUSTER_TTL, `${this.#ttlSeconds}`))
      .sort()
      .join('');
  }

  #aliasZone(): string {
    const aliases = [...this.#aliasesByOwner.values()].flat();
    const targets = new Map(aliases.map(({ name, data }) => [name, data]));
    return aliasZone(targets, {
      domain: this.#domain,
      hosts: this.#hosts,
      deniedNames: this.#deniedNames,
      ttlSeconds: this.#ttlSeconds,
    });
  }

  /**
   * The lines of unbound.conf for a record. CNAME records are served from the response policy zone
   * (aliases.ts) instead. A CNAME in the cluster's static zone needs a transparent local zone of
   * its own, or queries would never reach the response policy zone.
   */
  #linesOf({ name, type, data, ttlSeconds }: DnsRecord): string[] {
    const ttl = ttlSeconds ?? CLUSTER_TTL;
    if (type !== 'CNAME') return [`local-data: "${name}. ${ttl} ${type} ${data}"\n`];
    return isInDomain(name, this.#domain) ? [`local-zone: "${name}." transparent\n`] : [];
  }

  #count(line: string, change: 1 | -1): void {
    const file = `${crc32(nameOf(quotedPart(line))) % SHARDS}${RECORDS_SUFFIX}`;
    const shard = this.#shards.get(file) ?? new Map<string, number>();
    this.#shards.set(file, shard);
    const before = shard.get(line) ?? 0;
    if (before + change > 0) shard.set(line, before + change);
    else shard.delete(line);
    if (before === 0 || before + change === 0) this.#dirty.add(file);
  }
}

/** The records of a shard's text in zone file syntax, by their name with the final dot. */
export function parseShard(text: string): Map<string, string[]> {
  const lines = text.split('\n').filter((line) => line.startsWith('local-data'));
  return Map.groupBy(lines.map(quotedPart), nameOf);
}

const quotedPart = (line: string): string =>
  line.slice(line.indexOf('"') + 1, line.lastIndexOf('"'));
const nameOf = (record: string): string => record.split(' ', 1)[0] ?? '';
