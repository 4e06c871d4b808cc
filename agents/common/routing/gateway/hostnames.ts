/** The Gateway API's hostnames as patterns of the model, and a table of routes by pattern. */

import { isIP } from 'node:net';
import { dnsSubdomainProblems } from '../../../../src/resources/common/names-validation.ts';
import type { HostPattern } from '../model.ts';
import { coveringPatterns } from '../precedence.ts';
import { textThat } from './shapes.ts';

const isDnsName = (name: string): boolean => dnsSubdomainProblems(name).length === 0;

export const preciseHostname = textThat('a DNS name in lower case', isDnsName);
export const hostname = textThat(
  'a DNS name in lower case, which may begin with "*.", and no IP address',
  (name) => isDnsName(name.replace(/^\*\./, '')) && isIP(name) === 0,
);

/**
 * Converts a Gateway API hostname to a pattern. A wildcard matches one or more labels, and an
 * absent hostname matches every name.
 */
export function patternOf(name: string | undefined): HostPattern {
  return name?.replace(/^\*/, '') ?? '';
}

/** The pattern of the names that both match; undefined if there are none. */
export function intersect(one: HostPattern, other: HostPattern): HostPattern | undefined {
  if (covers(one, other)) return other;
  return covers(other, one) ? one : undefined;
}

function covers(wide: HostPattern, narrow: HostPattern): boolean {
  return wide === narrow || wide === '' || (wide.startsWith('.') && narrow.endsWith(wide));
}

/**
 * The routes of a listener, by the intersections of their hostnames with its own. A host also gets
 * the rules of wider patterns, so the table keeps count of the rules that flattening will make.
 */
export class HostTable<Route> {
  readonly #hosts = new Map<HostPattern, { routes: Route[]; rules: number }>();
  /** By pattern: the number of hosts that it covers. */
  readonly #covered = new Map<HostPattern, number>();

  patterns(): Iterable<HostPattern> {
    return this.#hosts.keys();
  }

  /** The routes of exactly this pattern, in the order of their addition. */
  routesAt(pattern: HostPattern): readonly Route[] {
    return this.#hosts.get(pattern)?.routes ?? [];
  }

  /** The number of rules by which `add` would grow the flattened table, at most. */
  costOf(pattern: HostPattern, rules: number): number {
    const copies = rules * (this.#covered.get(pattern) ?? 0);
    if (this.#hosts.has(pattern)) return copies;
    const inherited = coveringPatterns(pattern).map((wide) => this.#hosts.get(wide)?.rules ?? 0);
    return inherited.reduce((sum, count) => sum + count, copies + rules);
  }

  add(pattern: HostPattern, route: Route, rules: number): void {
    let host = this.#hosts.get(pattern);
    if (host === undefined) {
      host = { routes: [], rules: 0 };
      this.#hosts.set(pattern, host);
      for (const wide of coveringPatterns(pattern))
        this.#covered.set(wide, (this.#covered.get(wide) ?? 0) + 1);
    }
    host.routes.push(route);
    host.rules += rules;
  }
}
