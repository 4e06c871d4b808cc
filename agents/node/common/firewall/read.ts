/** Reads the input and forward chains of other programs, from nftables and both kinds of iptables. */

import { readFile } from 'node:fs/promises';
import { appendTo } from '../../../../src/lib/append-to.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { endsStep, runYielding, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { IpFamily } from '../../../../src/lib/ip.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import type { Nftables, NftObject } from '../nftables/port.ts';
import type { Firewall, Match, Rule } from './verdict.ts';

type Json = Readonly<Record<string, unknown>>;

const HOOKS = ['input', 'forward'] as const;
const NOT_UNDERSTOOD: Match = { field: 'other', values: [''], isNegated: false };
/** By option of iptables, and by key or field of nftables. */
const FIELDS: Readonly<Record<string, Match['field']>> = {
  '-s': 'source',
  saddr: 'source',
  '-d': 'destination',
  daddr: 'destination',
  '-p': 'protocol',
  l4proto: 'protocol',
  protocol: 'protocol',
  nexthdr: 'protocol',
  '--dport': 'port',
  '--dports': 'port',
  dport: 'port',
  '--ctstate': 'state',
  '--state': 'state',
  state: 'state',
  status: 'state',
  '-i': 'device',
  iif: 'device',
  iifname: 'device',
  '-o': 'device',
  oif: 'device',
  oifname: 'device',
};
/** A queue counts as `accept`, because the program that reads the queue may accept the packet. */
const ACTIONS: Readonly<Record<string, Rule['action']>> = {
  accept: 'accept',
  queue: 'accept',
  nfqueue: 'accept',
  drop: 'drop',
  reject: 'drop',
  return: 'return',
};
/** Modules of iptables that match only by their options. */
const PLAIN_MODULES = ['tcp', 'udp', 'multiport', 'conntrack', 'state', 'comment'];

/** The firewalls that see packets of `family`. Rejects if a listing fails. */
export async function readFirewalls(
  nftables: Pick<Nftables, 'list'>,
  family: IpFamily,
): Promise<Firewall[]> {
  const ip = family === 'IPv4' ? 'ip' : 'ip6';
  const tables = new Set<string>();
  const programs = new Set<Firewall['program']>();
  for (const { chain } of (await nftables.list('chains')).nftables) {
    const table = `${chain?.['family']} ${chain?.['table']}`;
    const isForeign = new RegExp(`^(${ip}|inet) (?!skein($|[-_]))`).test(table);
    if (!isForeign || !HOOKS.some((hook) => hook === chain?.['hook'])) continue;
    // nftables does not show the options of iptables' modules.
    if (table === `${ip} filter` && /^[A-Z]+$/.test(`${chain?.['name']}`))
      programs.add(`${ip}tables-nft`);
    else tables.add(table);
  }
  const legacy = await readFile(`/proc/net/${ip}_tables_names`, 'utf8').catch(() => '');
  if (legacy.split('\n').includes('filter')) programs.add(`${ip}tables-legacy`);
  const parsers: Steps<Firewall[]>[] = [];
  for (const program of programs) {
    const listed = await runCommand(program, ['-w', '2', '-S']).catch((error: unknown) => {
      if (program.endsWith('legacy')) throw error;
      return '';
    });
    if (listed.includes('-P INPUT'))
      parsers.push(parseIptables(listed, { program, family, table: `${ip} filter` }));
    // The table was written with nft, and iptables is missing or cannot read it.
    else tables.add(`${ip} filter`);
  }
  for (const table of tables)
    parsers.push(parseNftables((await nftables.list(`table ${table}`)).nftables, family));
  return (await Promise.all(parsers.map((steps) => runYielding(steps, systemClock)))).flat();
}

function* parseIptables(
  listed: string,
  origin: Pick<Firewall, 'program' | 'family' | 'table'>,
): Steps<Firewall[]> {
  const chains = new Map<string, Rule[]>();
  for (const line of listed.split('\n')) {
    if (endsStep()) yield;
    if (line.startsWith('-N ')) chains.set(line.slice(3), []);
    const bare = line.replace(/ --comment ("(\\.|[^"\\])*"|\S+)/, '');
    const [, name, options = '', how, target = ''] =
      /^-A (\S+)(.*?) -([jg]) (\S+)/.exec(bare) ?? [];
    if (name === undefined) continue;
    const matches = [...options.matchAll(/( !)? (-\S+)(?: ([^-!\s]\S*))?/g)].flatMap(
      ([, not, option = '', value = '']): Match[] => {
        if (option === '-m' && PLAIN_MODULES.includes(value)) return [];
        const field = FIELDS[option] ?? 'other';
        const text = field === 'port' ? value.replaceAll(':', '-') : value.toLowerCase();
        return [{ field, values: text.split(','), isNegated: not !== undefined }];
      },
    );
    // A target such as LOG is like a chain without rules.
    const action = ACTIONS[target.toLowerCase()] ?? { chain: target, isGoto: how === 'g' };
    appendTo(chains, name, { matches, action });
  }
  const isUfw = chains.has('ufw-before-input') || chains.has('ufw6-before-input');
  return HOOKS.map((hook) => {
    const chain = hook.toUpperCase();
    const dropsByDefault = listed.includes(`-P ${chain} DROP`);
    return { ...origin, ...(isUfw && { program: 'ufw' }), chain, hook, dropsByDefault, chains };
  });
}

function* parseNftables(objects: readonly NftObject[], family: IpFamily): Steps<Firewall[]> {
  const chains = new Map<string, Rule[]>();
  for (const { rule } of objects) {
    for (const one of rulesOf((rule?.['expr'] ?? []) as Json[], family))
      appendTo(chains, `${rule?.['chain']}`, one);
    if (endsStep()) yield;
  }
  if (objects.some(({ table }) => `${table?.['flags']}`.includes('dormant'))) return [];
  return objects.flatMap(({ chain }) => {
    const hook = HOOKS.find((one) => one === chain?.['hook']);
    if (chain === undefined || hook === undefined) return [];
    return {
      family,
      hook,
      chains,
      chain: `${chain['name']}`,
      program: chain['table'] === 'firewalld' ? 'firewalld' : 'nft',
      table: `${chain['family']} ${chain['table']}`,
      dropsByDefault: chain['policy'] === 'drop',
    };
  });
}

/** One rule, or one for each element of a verdict map. */
function rulesOf(statements: readonly Json[], family: IpFamily): Rule[] {
  const matches: Match[] = [];
  for (const [index, statement] of statements.entries()) {
    const [[kind, body] = ['', null]] = Object.entries(statement) as [string, Json | null][];
    const action =
      kind === 'jump' || kind === 'goto'
        ? { chain: `${body?.['target']}`, isGoto: kind === 'goto' }
        : ACTIONS[kind];
    if (action) return [{ matches, action }];
    if (kind === 'vmap') {
      const elements = (body?.['data'] as Json | undefined)?.['set'];
      if (!Array.isArray(elements))
        return [{ matches: [...matches, NOT_UNDERSTOOD], action: 'accept' }];
      return elements.flatMap(([right, verdict]) => {
        const match = { op: '==', left: body?.['key'], right };
        return rulesOf([...statements.slice(0, index), { match }, verdict], family);
      });
    }
    if (kind === 'match') matches.push(...matchesOf(body ?? {}, family));
    else if (kind !== 'counter' && kind !== 'log') matches.push(NOT_UNDERSTOOD);
  }
  return [];
}

function matchesOf({ op, left, right }: Json, family: IpFamily): Match[] {
  const { payload, meta, ct } = left as Readonly<Record<string, Json | undefined>>;
  const header = `${payload?.['protocol'] ?? 'th'}`;
  const name = `${payload?.['field'] ?? meta?.['key'] ?? ct?.['key']}`;
  const isKnown =
    ['==', '!=', 'in'].includes(`${op}`) &&
    !(meta && name === 'protocol') &&
    !(ct && FIELDS[name] !== 'state');
  const field = (isKnown && FIELDS[name]) || 'other';
  const match = { field, values: valuesOf(right), isNegated: op === '!=' };
  if (header === 'th' || header === (family === 'IPv4' ? 'ip' : 'ip6')) return [match];
  if (header === 'ether' || header === 'vlan') return [NOT_UNDERSTOOD];
  // A field of a header implies its protocol.
  return [{ field: 'protocol', values: [header], isNegated: false }, match];
}

/**
 * The values of an nftables expression, as text. An unknown expression becomes `@`, so that it is
 * treated like a named set, whose content is unknown.
 */
function valuesOf(value: unknown): string[] {
  if (typeof value !== 'object') return [`${value}`];
  if (Array.isArray(value)) return value.flatMap(valuesOf);
  const { set, range, prefix } = (value ?? {}) as {
    set?: unknown;
    range?: unknown[];
    prefix?: Json;
  };
  if (set !== undefined) return valuesOf(set);
  return [range?.join('-') ?? (prefix ? `${prefix['addr']}/${prefix['len']}` : '@')];
}
