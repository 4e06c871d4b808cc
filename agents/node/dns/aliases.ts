/**
 * CNAME records as a response policy zone (RPZ). Unbound does not follow a CNAME in local data, and a
 * `redirect` zone would also capture the names below it, which search lists produce. Pure.
 */

import { type DnsRecord, isInDomain } from './records.ts';
import { ALIAS_ZONE } from './unbound-config.ts';

export type AliasSettings = {
  readonly domain: string;
  /** The configured extra hosts, which Unbound would not consult for a target. */
  readonly hosts: readonly DnsRecord[];
  /** Names and wildcards whose answer is NXDOMAIN. */
  readonly deniedNames: readonly string[];
  readonly ttlSeconds: number;
};

/** Longer chains count as loops. */
const CHAIN_MAX = 8;
/** In an RPZ, a CNAME to the root means NXDOMAIN. */
const NXDOMAIN = 'CNAME .';
/** In an RPZ, top-level labels such as rpz-drop and rpz-ip are actions and triggers. */
const RPZ_KEYWORD = /(^|\.)rpz-[^.]*$/;

/** The zone file for `targets` by alias. */
export function aliasZone(targets: ReadonlyMap<string, string>, settings: AliasSettings): string {
  const { domain, hosts, deniedNames, ttlSeconds } = settings;
  const hostsByName = Map.groupBy(hosts, ({ name }) => name);
  const answers = (target: string | undefined): string[] => {
    if (target === undefined || RPZ_KEYWORD.test(target)) return [NXDOMAIN];
    return (
      hostsByName.get(target)?.map(({ type, data }) => `${type} ${data}`) ?? [`CNAME ${target}.`]
    );
  };
  const line = (name: string, answer: string) =>
    `${name}.${ALIAS_ZONE} ${ttlSeconds} IN ${answer}\n`;
  let text = `${ALIAS_ZONE} ${ttlSeconds} IN SOA . . 1 7200 1800 86400 ${ttlSeconds}\n`;
  for (const name of [...targets.keys()].sort()) {
    if (RPZ_KEYWORD.test(name)) continue;
    for (const answer of answers(finalTarget(name, targets))) text += line(name, answer);
    if (isInDomain(name, domain)) text += line(`*.${name}`, NXDOMAIN);
  }
  for (const name of deniedNames) {
    if (!RPZ_KEYWORD.test(name) && !targets.has(name)) text += line(name, NXDOMAIN);
  }
  return text;
}

/** Chains are followed here, so that the resolver never waits for its own answer in a loop. */
function finalTarget(alias: string, targets: ReadonlyMap<string, string>): string | undefined {
  let name = alias;
  for (let links = 0; links <= CHAIN_MAX; links++) {
    const next = targets.get(name);
    if (next === undefined) return name;
    name = next;
  }
  return undefined;
}
