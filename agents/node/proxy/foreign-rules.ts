/**
 * Coexistence with other firewalls. Docker sets the FORWARD policy to drop, and a packet must pass
 * every table. So pod traffic is accepted in DOCKER-USER, the only chain outside our table that is
 * changed. Other forward chains that deny by default, by policy or (firewalld) by their last rule,
 * are reported. `../common/firewall` does not serve for that: it tells only certain refusals, so one
 * rule such as `oifname eth0 accept` would silence the warning, and it starts iptables at each reading.
 */

import { messageOf } from '../../../src/lib/errors.ts';
import { familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Nftables, NftObject } from '../common/nftables/port.ts';
import type { LegacyFirewall } from './ports.ts';
import { SYNTAX, TABLE } from './ruleset.ts';

/** Marks our rules in Docker's chain. */
export const COMMENT = 'skein pods';

/** Statements that do not restrict which packets a rule matches. */
const UNCONDITIONAL: ReadonlySet<string> = new Set(['drop', 'reject', 'counter', 'log']);

export type ForeignForward = {
  /** Forward chains of others that drop by policy: `ip filter FORWARD`. */
  readonly dropping: readonly string[];
  /** Chains with policy accept; their rules have to be read. */
  readonly accepting: readonly string[];
  /** Whether DOCKER-USER exists. */
  readonly dockerUser: boolean;
};

export type AdmissionDeps = {
  readonly nftables: Nftables;
  /** iptables-legacy, which nftables does not show. Default: none. */
  readonly legacy?: LegacyFirewall | undefined;
  readonly log: Logger;
  /** Called once per finding about a firewall that blocks pod traffic. Default: only logged. */
  readonly report?: (message: string) => void;
};

export interface ForwardAdmission {
  /**
   * Accepts the traffic of exactly the family's `podCidrs` in DOCKER-USER, and reports other chains
   * that block it. Never rejects.
   */
  check(podCidrs: readonly string[]): Promise<void>;
  /** Removes what `check` added. */
  withdraw(): Promise<void>;
}

/** A chain of another firewall, and a range whose packets it refuses. */
type Refusal = { readonly chain: string; readonly cidr: string };

/** Finds the forward chains of other programs that see packets of `family`. Pure. */
export function findForeignForward(
  objects: readonly NftObject[],
  family: IpFamily,
): ForeignForward {
  const { ip } = SYNTAX[family];
  const dropping: string[] = [];
  const accepting: string[] = [];
  let dockerUser = false;
  for (const { chain } of objects) {
    if (!chain || String(chain['table']).split(/[-_]/)[0] === TABLE) continue;
    const name = `${chain['family']} ${chain['table']} ${chain['name']}`;
    if (name === `${ip} filter DOCKER-USER`) dockerUser = true;
    if (chain['hook'] !== 'forward' || ![ip, 'inet'].includes(String(chain['family']))) continue;
    (chain['policy'] === 'drop' ? dropping : accepting).push(name);
  }
  return { dropping, accepting, dockerUser };
}

/**
 * True if the last rule of `chain` (`inet firewalld filter_FORWARD`) drops or rejects every packet.
 * Pure.
 */
function endsInReject(objects: readonly NftObject[], chain: string): boolean {
  const [, , name] = chain.split(' ');
  const last = objects.flatMap(({ rule }) => (rule?.['chain'] === name ? [rule] : [])).at(-1);
  const parts = Array.isArray(last?.['expr']) ? (last['expr'] as readonly object[]) : [];
  const words = parts.flatMap((part) => Object.keys(part));
  const refuses = words.includes('drop') || words.includes('reject');
  return refuses && words.every((word) => UNCONDITIONAL.has(word));
}

/** True if a rule mentions the CIDR: the administrator has handled it. Pure. */
function mentionsCidr(objects: readonly NftObject[], cidr: string): boolean {
  const [addr = '', length = ''] = cidr.split('/');
  const prefix = JSON.stringify({ prefix: { addr, len: Number(length) } });
  return objects.some(({ rule }) => JSON.stringify(rule?.['expr'] ?? []).includes(prefix));
}

/** Manages the forwarding of the pods' packets of one family in other firewalls. */
export function forwardAdmission(deps: AdmissionDeps, family: IpFamily): ForwardAdmission {
  const { nftables, legacy, log, report } = deps;
  const { ip } = SYNTAX[family];
  let reported = '';

  const inNftables = async (cidrs: readonly string[]): Promise<readonly Refusal[]> => {
    const found = findForeignForward((await nftables.list('chains')).nftables, family);
    const { dropping, accepting, dockerUser } = found;
    if (dockerUser) await admitInDockerUser(nftables, ip, cidrs);
    const refusals: Refusal[] = [];
    for (const chain of [...dropping, ...accepting]) {
      if (dockerUser && chain === `${ip} filter FORWARD`) continue;
      const table = chain.split(' ', 2).join(' ');
      const { nftables: objects } = await nftables.list(`table ${table}`);
      if (!dropping.includes(chain) && !endsInReject(objects, chain)) continue;
      for (const cidr of cidrs) if (!mentionsCidr(objects, cidr)) refusals.push({ chain, cidr });
    }
    return refusals;
  };
  const inLegacy = async (cidrs: readonly string[]): Promise<readonly Refusal[]> => {
    const found = await legacy?.forward();
    if (found?.dockerUser) await legacy?.admit(cidrs, COMMENT);
    const chain = `${ip}tables-legacy filter FORWARD`;
    return found?.drops && !found.dockerUser ? cidrs.map((cidr) => ({ chain, cidr })) : [];
  };

  return {
    async check(podCidrs) {
      try {
        const cidrs = podCidrs.filter((cidr) => familyOf(cidr) === family);
        const refusals = [...(await inNftables(cidrs)), ...(await inLegacy(cidrs))];
        const chains = [...new Set(refusals.map(({ chain }) => chain))];
        const refused = [...new Set(refusals.map(({ cidr }) => cidr))];
        const text = chains.length === 0 ? '' : describeRefusal(chains, refused);
        if (text !== '' && text !== reported) {
          log.warn({ chains }, text);
          report?.(text);
        }
        reported = text;
      } catch (error) {
        log.warn({ error: messageOf(error) }, 'the rules of other firewalls could not be read');
      }
    },
    async withdraw() {
      const { dockerUser } = findForeignForward((await nftables.list('chains')).nftables, family);
      if (dockerUser) await admitInDockerUser(nftables, ip, []);
      await inLegacy([]);
    },
  };
}

function describeRefusal(chains: readonly string[], cidrs: readonly string[]): string {
  const sources = cidrs.map((cidr) => `--add-source=${cidr}`).join(' ');
  const command = chains.some((chain) => chain.startsWith('inet firewalld '))
    ? `: firewall-cmd --permanent --zone=trusted ${sources} && firewall-cmd --reload`
    : '';
  return `another firewall refuses forwarded packets that it does not know (${chains.join(', ')}): pods on different nodes may not reach each other; admit the pod network ${cidrs.join(', ')} there${command}`;
}

/** The comment tells a rule's range. The first range has the bare one, as in every release. */
async function admitInDockerUser(
  nftables: Nftables,
  ip: string,
  cidrs: readonly string[],
): Promise<void> {
  const chain = `${ip} filter DOCKER-USER`;
  const wanted = new Map(
    cidrs.map((cidr, at) => [at === 0 ? COMMENT : `${COMMENT} ${cidr}`, cidr]),
  );
  const ours = (await nftables.list(`chain ${chain}`)).nftables
    .map(({ rule }) => ({ comment: String(rule?.['comment']), handle: rule?.['handle'] }))
    .filter(({ comment }) => `${comment} `.startsWith(`${COMMENT} `));
  const deletions = ours
    .filter(({ comment }) => !wanted.has(comment))
    .map(({ handle }) => `delete rule ${chain} handle ${handle}`);
  const insertions = [...wanted]
    .filter(([comment]) => !ours.some((rule) => rule.comment === comment))
    .flatMap(([comment, cidr]) =>
      ['saddr', 'daddr'].map(
        (side) => `insert rule ${chain} ${ip} ${side} ${cidr} accept comment "${comment}"`,
      ),
    );
  const lines = [...deletions, ...insertions];
  if (lines.length > 0) await nftables.run(lines.join('\n'));
}
