/** The ports on which one party may connect to another, by the policy agent's verdicts. Pure. */

import type { Policy } from '../../../agents/node/policy/policy.ts';
import { decideConnection, type Party } from '../../../agents/node/policy/verdict.ts';
import type { Steps } from '../../lib/event-loop/time-budget.ts';

/** A party with the policies that isolate it. */
export type Isolated = Party & {
  readonly ingress: readonly Policy[];
  readonly egress: readonly Policy[];
};

const PROTOCOLS = ['TCP', 'UDP', 'SCTP'];
const PORT_MAX = 65_535;

/** Returns ranges like `80/TCP`, `8000-8080/TCP` and `UDP`. Yields after each verdict. */
export function* openPorts(from: Isolated, to: Isolated): Steps<'all' | string[]> {
  if (from.egress.length === 0 && to.ingress.length === 0) return 'all';
  const open: string[] = [];
  for (const protocol of PROTOCOLS) {
    let first: number | undefined;
    for (const port of [...boundaries(from, to, protocol), PORT_MAX + 1]) {
      const isOpen = port <= PORT_MAX && isAllowed({ from, to, protocol, port });
      if (isOpen) first ??= port;
      else if (first !== undefined) {
        open.push(formatRange(first, port - 1, protocol));
        first = undefined;
      }
      yield;
    }
  }
  return PROTOCOLS.every((protocol) => open.includes(protocol)) ? 'all' : open;
}

function isAllowed(connection: { from: Isolated; to: Isolated; protocol: string; port: number }) {
  const allows = (direction: 'ingress' | 'egress', policies: readonly Policy[]) =>
    // No aliases are needed: they stand for nodes and the resolver, which are not parties here.
    decideConnection(connection, direction, { policies, aliases: [] }).kind !== 'denied';
  return allows('egress', connection.from.egress) && allows('ingress', connection.to.ingress);
}

/**
 * Returns the ports at which the verdict may change, in ascending order. The verdict is constant
 * from each of them up to the next.
 */
function boundaries(from: Isolated, to: Isolated, protocol: string): number[] {
  const rules = [
    ...from.egress.flatMap(({ rules }) => rules.egress ?? []),
    ...to.ingress.flatMap(({ rules }) => rules.ingress ?? []),
  ];
  const numbered = rules
    .flatMap(({ ports }) => (ports === 'all' ? [] : (ports.numbers.get(protocol) ?? [])))
    .flatMap(([first, last]) => [Number(first), Number(last) + 1]);
  const named = (to.endpoint?.ports ?? []).flatMap(({ port }) => [port, port + 1]);
  return [...new Set([1, ...numbered, ...named])]
    .filter((port) => port >= 1 && port <= PORT_MAX)
    .sort((a, b) => a - b);
}

function formatRange(first: number, last: number, protocol: string): string {
  if (first === 1 && last === PORT_MAX) return protocol;
  return `${first === last ? first : `${first}-${last}`}/${protocol}`;
}
