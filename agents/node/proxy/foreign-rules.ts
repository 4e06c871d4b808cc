/**
 * Coexistence with other firewalls. Docker sets the FORWARD policy to drop, and a packet must pass
 * every table. So pod traffic is accepted in DOCKER-USER, the only chain outside our table that is
 * changed. Forward chains that still refuse it are reported.
 */

import { systemClock } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { runYielding, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { familyOf, type IpFamily } from '../../../src/lib/ip.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import { betweenPods, type Firewall, refuses } from '../common/firewall/verdict.ts';
import type { Nftables } from '../common/nftables/port.ts';
import type { LegacyFirewall, ProxyKernel } from './ports.ts';
import { SYNTAX } from './ruleset.ts';

/** Marks our rules in Docker's chain. */
export const COMMENT = 'skein pods';

export type AdmissionDeps = {
  readonly nftables: Nftables;
  /** iptables-legacy, which nftables does not show. Default: none. */
  readonly legacy?: LegacyFirewall | undefined;
  /** Default: none is reported. */
  readonly firewalls?: ProxyKernel['firewalls'];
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
  /** `cause; remedy` if the last check found a chain that blocks the traffic between pods. */
  refusal(): string | undefined;
  /** Removes what `check` added. */
  withdraw(): Promise<void>;
}

/** A chain of another firewall, and a range whose packets it refuses. */
type Refusal = { readonly chain: string; readonly cidr: string };

/** Manages the forwarding of the pods' packets of one family in other firewalls. */
export function forwardAdmission(deps: AdmissionDeps, family: IpFamily): ForwardAdmission {
  const { nftables, legacy, firewalls, log, report } = deps;
  const { ip } = SYNTAX[family];
  let reported = '';
  let evaluated = '';

  /** Resolves with the legacy rules as they were before. */
  const admit = async (cidrs: readonly string[]): Promise<string | undefined> => {
    await admitInDockerUser(nftables, ip, cidrs);
    const listed = await legacy?.list();
    if (listed?.split('\n').includes('-N DOCKER-USER')) await legacy?.admit(cidrs, COMMENT);
    return listed;
  };
  const findRefusals = async (cidrs: readonly string[]): Promise<Refusal[]> => {
    const refusals: Refusal[] = [];
    for (const firewall of (await firewalls?.(family)) ?? []) {
      const { program, table, chain } = firewall;
      const name = `${program.endsWith('legacy') ? `${program} filter` : table} ${chain}`;
      for (const cidr of cidrs)
        if (await runYielding(refusesPods(firewall, cidr), systemClock))
          refusals.push({ chain: name, cidr });
    }
    return refusals;
  };

  return {
    async check(podCidrs) {
      try {
        const cidrs = podCidrs.filter((cidr) => familyOf(cidr) === family);
        const legacyRules = await admit(cidrs);
        const generation = await nftables.generation?.();
        // Read the firewalls only if something has changed. Reading starts iptables, which an idle
        // node must not do at every check.
        const inputs = `${generation} ${cidrs} ${legacyRules}`;
        if (generation !== undefined && inputs === evaluated) return;
        const refusals = await findRefusals(cidrs);
        evaluated = inputs;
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
    refusal: () => reported || undefined,
    async withdraw() {
      await admit([]);
    },
  };
}

/** Tries two ports, because a rule that closes only the web's port leaves the pod network usable. */
function* refusesPods(firewall: Firewall, cidr: string): Steps<boolean> {
  const packet = betweenPods(cidr);
  return (
    (yield* refuses(firewall, packet)) && (yield* refuses(firewall, { ...packet, port: 5432 }))
  );
}

function describeRefusal(chains: readonly string[], cidrs: readonly string[]): string {
  const sources = cidrs.map((cidr) => `--add-source=${cidr}`).join(' ');
  const command = chains.some((chain) => chain.startsWith('inet firewalld '))
    ? `: firewall-cmd --permanent --zone=trusted ${sources} && firewall-cmd --reload`
    : '';
  return `another firewall refuses forwarded packets that it does not know (${chains.join(', ')}): pods on different nodes may not reach each other; admit the pod network ${cidrs.join(', ')} there${command}`;
}

/**
 * Makes DOCKER-USER accept exactly `cidrs`. A rule's comment identifies its range. The first range
 * has the comment without a CIDR, as in every earlier release.
 */
async function admitInDockerUser(
  nftables: Nftables,
  ip: string,
  cidrs: readonly string[],
): Promise<void> {
  const chain = `${ip} filter DOCKER-USER`;
  const exists = (await nftables.list('chains')).nftables.some(
    ({ chain: one }) => `${one?.['family']} ${one?.['table']} ${one?.['name']}` === chain,
  );
  if (!exists) return;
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
