/**
 * Compiles listeners to HAProxy's maps. A name leads to a table, and within the table a path or a
 * random number leads to a route.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Backend, HostPattern, Rule, ServerName } from '../../../common/routing/model.ts';
import type { Listener } from '../proxy-state.ts';
import { digest, hex } from './names.ts';
import type { SlotPool } from './slots.ts';
import { hostTable, streamTable, type Table } from './tables.ts';

export type Maps = {
  /** Lines of the two maps of names. */
  readonly names: string[];
  readonly suffixes: string[];
  readonly tables: Map<string, Table>;
  /** By listener and host, for the next compilation. */
  readonly hosts: Map<string, CompiledHost>;
};

type CompiledHost = {
  readonly rules: readonly Rule[];
  readonly slots: ReadonlyMap<Backend, string>;
  readonly table: Table;
};

type Pool = Pick<SlotPool, 'slotOf'>;

/** The suffix of the map keys for a listener's hosts (`host`) or server names (`sni`). */
export const scopeOf = (kind: 'host' | 'sni', port: number): string => `:${kind}${port}`;

/** Takes the tables of unchanged hosts from `earlier`. */
export function* compileMaps(
  listeners: readonly Listener[],
  pool: Pool,
  earlier: Maps | undefined,
): Steps<Maps> {
  const maps: Maps = { names: [], suffixes: [], tables: new Map(), hosts: new Map() };
  const add = (table: Table): string => {
    maps.tables.set(table.name, table);
    return table.name;
  };
  const streamSlotOf = (backend: Backend) => pool.slotOf(backend, 'tcp');
  const handlingOf = (name: ServerName): string =>
    name.mode === 'https'
      ? `${name.strictHost ? 'strict' : 'https'}|${digest(name.name)}${name.clientTrust ? `|verify-${name.clientTrust.id}` : ''}`
      : `${name.mode}|${add(streamTable(name.targets, streamSlotOf))}`;
  for (const { socket, port } of listeners) {
    const [hosts, serverNames] = [scopeOf('host', port), scopeOf('sni', port)];
    if (socket.protocol === 'TCP') {
      addName(maps, '', [serverNames, `tcp|${add(streamTable(socket.targets, streamSlotOf))}`]);
      continue;
    }
    for (const name of socket.protocol === 'TLS' ? socket.serverNames : []) {
      addName(maps, name.name, [serverNames, handlingOf(name)]);
      yield;
    }
    for (const { name, rules } of socket.hosts) {
      const key = `${port} ${socket.port} ${name}`;
      const known = earlier?.hosts.get(key);
      const host = isCurrent(known, rules, pool)
        ? { ...known, rules }
        : yield* compileHost(rules, pool, socket.port);
      maps.hosts.set(key, host);
      addName(maps, name, [hosts, add(host.table)]);
      yield;
    }
  }
  return maps;
}

function addName(maps: Maps, pattern: HostPattern, [scope, value]: [string, string]): void {
  const isSuffix = pattern === '' || pattern.startsWith('.');
  const key = pattern.startsWith('*.') ? `${hex(pattern.slice(2))}${scope}*` : hex(pattern) + scope;
  (isSuffix ? maps.suffixes : maps.names).push(`${key} ${value}`);
}

/**
 * True if the compiled host is still valid for `rules`. As a side effect, it tells the pool that
 * the host's slots are still in use.
 */
function isCurrent(
  host: CompiledHost | undefined,
  rules: readonly Rule[],
  pool: Pool,
): host is CompiledHost {
  if (host?.rules.length !== rules.length) return false;
  const isSame = (rule: Rule, index: number) =>
    rule === rules[index] || isDeepStrictEqual(rule, rules[index]);
  return (
    host.rules.every(isSame) &&
    [...host.slots].every(([backend, slot]) => pool.slotOf(backend, 'http') === slot)
  );
}

function* compileHost(rules: readonly Rule[], pool: Pool, clientPort: number): Steps<CompiledHost> {
  const slots = new Map<Backend, string>();
  const slotOf = (backend: Backend): string => {
    const slot = pool.slotOf(backend, 'http');
    slots.set(backend, slot);
    return slot;
  };
  return { rules, slots, table: yield* hostTable(rules, { slotOf, clientPort }) };
}

/** The sort order of the suffixes map, in which the first matching line applies. */
export const longestKeyFirst = (a: string, b: string): number => b.indexOf(' ') - a.indexOf(' ');
