/**
 * Translates CoreDNS's plugins into settings for Unbound. CoreDNS gives a query to one server
 * block, whose plugins answer it or fail. Unbound has a single set of records and forwards for all
 * queries. Some names therefore resolve in Unbound that would not in CoreDNS; such a configuration
 * is applied, with a warning. Pure.
 */

import { basename } from 'node:path';
import { addForward, type Context, differ, ignore, outsideName } from './config-reading.ts';
import { hostRecords, isAddress, isDnsName, isInZone, normalizeName, zoneOf } from './records.ts';
import type { Plugin, ServerBlock } from './server-blocks.ts';

/** A server block while it is read. */
type Scope = ServerBlock & {
  /** True if CoreDNS would give a query for the name to this block. */
  readonly serves: (name: string) => boolean;
  readonly forwarded: Set<string>;
  /**
   * Shared by all blocks: for each rewritten name, its target and the place of its `rewrite`
   * plugin.
   */
  readonly rewrites: Map<string, { readonly target: string; readonly context: Context }>;
};

/** Plugins of stock Corefiles that are built in, or concern only CoreDNS's own process. */
const BUILT_IN = ['errors', 'health', 'ready', 'prometheus', 'loop', 'reload', 'loadbalance'];
/**
 * The supported values of `policy`. `random` needs nothing, since Unbound picks one of the fast
 * servers at random. `sequential` is implemented by the relay.
 */
const POLICIES = ['random', 'sequential'];
/** The default time of the plugin `cache`, and the maximum of `ttl` in the plugin `kubernetes`. */
const HOUR_SECONDS = 3600;

/** Adds the blocks to the configuration of their contexts. */
export function readPlugins(blocks: readonly ServerBlock[]): void {
  const allZones = new Set(blocks.flatMap(({ zones }) => zones));
  const rewrites: Scope['rewrites'] = new Map();
  // Read the block of `.` first: it sets the cache time, and the other blocks' times are compared
  // with that.
  const rootFirst = blocks.toSorted((a, b) => Number(isRoot(b)) - Number(isRoot(a)));
  for (const block of rootFirst) {
    const own = new Set(block.zones);
    const serves = (name: string) => own.has(zoneOf(name, allZones));
    const scope = { ...block, serves, forwarded: new Set<string>(), rewrites };
    for (const plugin of block.plugins) readPlugin(plugin, scope);
    checkForwarded(scope);
  }
  addRewrites(rewrites);
}

const isRoot = ({ zones }: ServerBlock): boolean => zones.includes('.');

function readPlugin(plugin: Plugin, scope: Scope): void {
  const [name = ''] = plugin.words;
  if (name === 'forward') readForward(plugin, scope);
  else if (name === 'hosts') readHosts(plugin, scope);
  else if (name === 'rewrite') readRewrite(plugin, scope);
  else if (name === 'cache') readCache(plugin, scope);
  else if (name === 'kubernetes') readKubernetes(plugin);
  else if (!BUILT_IN.includes(name))
    ignore(plugin.context, `the plugin "${name}" is not supported`);
}

/** The arguments of the plugin's options by name; those that `isSupported` rejects get a warning. */
function optionsOf(
  { words: [plugin], block, context }: Plugin,
  isSupported: (option: string, args: readonly string[]) => boolean,
): Map<string, string[]> {
  const options = new Map<string, string[]>();
  for (const { words } of block) {
    const [option = '', ...args] = words;
    if (isSupported(option, args)) options.set(option, args);
    else ignore(context, `"${words.join(' ')}" of ${plugin} is not supported`);
  }
  return options;
}

function readForward(plugin: Plugin, { zones, serves, forwarded }: Scope): void {
  const { context } = plugin;
  const [, first = '', ...servers] = plugin.words;
  const from = normalizeName(first);
  // `max_concurrent` is accepted but not applied: Unbound has a fixed limit of concurrent queries.
  const options = optionsOf(
    plugin,
    (option, [value = '']) =>
      option === 'max_concurrent' || (option === 'policy' && POLICIES.includes(value)),
  );
  const [policy] = options.get('policy') ?? [];
  const covered = zones.filter((zone) => isInZone(zone, from));
  for (const zone of covered.length > 0 ? covered : [from]) {
    if (forwarded.has(zone)) {
      ignore(context, `an earlier "forward" has the zone "${zone}"`);
      continue;
    }
    if (!serves(zone) || forwarded.has(zoneOf(zone, forwarded))) {
      differ(context, `"${zone}" is forwarded, although CoreDNS would not reach this line for it`);
    }
    forwarded.add(zone);
    addForward(context, zone, servers);
    context.config.sequentialZones[policy === 'sequential' ? 'add' : 'delete'](zone);
  }
}

function checkForwarded({ zones, forwarded, context }: Scope): void {
  if (context === undefined) return;
  for (const zone of zones) {
    if (forwarded.has(zone) || isInZone(zone, context.domain)) continue;
    differ(context, `other names in "${zone}" are forwarded, although the block has no "forward"`);
  }
}

function readHosts(plugin: Plugin, { serves, plugins, context: ofBlock }: Scope): void {
  const { context, block } = plugin;
  const [, path, ...zoneWords] = plugin.words;
  const isHostLine = ([address = '']: readonly string[]) => isAddress(address);
  const options = optionsOf(
    { ...plugin, block: block.filter(({ words }) => !isHostLine(words)) },
    (option, [value]) =>
      ['fallthrough', 'reload', 'no_reverse'].includes(option) ||
      (option === 'ttl' && secondsOf(value, 65_535) !== undefined),
  );
  const zones = new Set(zoneWords.map(normalizeName));
  const ttl = options.get('ttl')?.[0];
  const lines = [...hostsFile(context, path), ...block.map(({ words }) => words)];
  for (const [address = '', ...names] of lines.filter(isHostLine)) {
    for (const name of names.flatMap((text) => outsideName(context, text) ?? [])) {
      if (!serves(name) || (zones.size > 0 && !zones.has(zoneOf(name, zones)))) {
        differ(context, `"${name}" is answered, although CoreDNS would not look for it here`);
      }
      for (const record of hostRecords(name, address)) {
        if (record.type === 'PTR' && options.has('no_reverse')) continue;
        context.config.records.push(ttl ? { ...record, ttlSeconds: Number(ttl) } : record);
      }
    }
  }
  // A block without `forward` gets no warning here, because `checkForwarded` already warns about
  // it.
  const hasForward = ofBlock === undefined || plugins.some(({ words }) => words[0] === 'forward');
  const fallthrough = options.get('fallthrough');
  if (hasForward && !(fallthrough?.length === 0 || fallthrough?.includes('.'))) {
    differ(context, 'all other names are forwarded, as if "hosts" had a plain "fallthrough"');
  }
}

/** The lines of a hosts file that is a key of the same ConfigMap, as k3s's NodeHosts. */
function hostsFile(context: Context, path: string | undefined): string[][] {
  if (path === undefined) return [];
  const text = context.data[basename(path)];
  if (typeof text === 'string') {
    return text.split('\n').map((line) => line.replace(/#.*/, '').trim().split(/\s+/));
  }
  ignore(context, `the file "${path}" is not a key of this ConfigMap`);
  return [];
}

function readRewrite({ words, block, context }: Plugin, { serves, rewrites }: Scope): void {
  const rule = [...words.slice(1), ...block.flatMap((line) => line.words)].join(' ');
  const [, from, to = ''] = /^(?:stop )?name (?:exact )?(\S+) (\S+)$/.exec(rule) ?? [];
  const target = normalizeName(to);
  if (from === undefined || !isDnsName(target)) {
    ignore(context, 'only "rewrite name [exact] FROM TO" is supported');
    return;
  }
  const name = outsideName(context, from);
  if (name === undefined) return;
  if (rewrites.has(name)) {
    ignore(context, `an earlier "rewrite" has the name "${name}"`);
    return;
  }
  if (!serves(name)) differ(context, `"${name}" is rewritten, although another block has its zone`);
  rewrites.set(name, { target, context });
}

/**
 * Adds the rewrites as CNAME records. This runs after all hosts have been read, and replaces a host
 * of the same name, since CoreDNS rewrites a name before it looks for a host.
 */
function addRewrites(rewrites: Scope['rewrites']): void {
  const [first] = rewrites.values();
  if (first === undefined) return;
  const { config } = first.context;
  config.records = config.records.filter(({ name }) => !rewrites.has(name));
  for (const [name, { target, context }] of rewrites) {
    if (rewrites.has(target)) differ(context, `the target "${target}" is rewritten again`);
    config.records.push({ name, type: 'CNAME', data: target });
  }
}

function readCache(plugin: Plugin, scope: Scope): void {
  const { context } = plugin;
  const { config, domain } = context;
  const args = plugin.words.slice(1);
  const first = /^-?\d+$/.test(args[0] ?? '') ? args.shift() : `${HOUR_SECONDS}`;
  const seconds = secondsOf(first, 999_999);
  if (!seconds) ignore(context, `expected 1 to 999999 seconds after "cache", not ${first}`);
  else if (isRoot(scope)) config.cacheSeconds = seconds;
  else if (seconds !== config.cacheSeconds) {
    ignore(context, `all zones have the cache time of ".", ${config.cacheSeconds} s`);
  }
  if (args.some((zone) => !scope.zones.includes(normalizeName(zone)))) {
    differ(context, 'all zones are cached, not only those after "cache"');
  }
  // The cluster's names are never cached anyway, so `disable` is supported for the cluster's zones.
  const isOfCluster = (zone: string) => isInZone(normalizeName(zone), domain);
  optionsOf(
    plugin,
    (option, [, ...zones]) => option === 'disable' && zones.length > 0 && zones.every(isOfCluster),
  );
}

function readKubernetes(plugin: Plugin): void {
  const { context } = plugin;
  const zones = plugin.words.slice(1).map(normalizeName);
  const reverseZones = zones.filter((zone) => zone.endsWith('.arpa'));
  for (const zone of zones) {
    if (zone === context.domain || zone.endsWith('.arpa')) continue;
    ignore(context, `the zone "${zone}" is not --cluster-domain (${context.domain})`);
  }
  const options = optionsOf(
    plugin,
    (option, [value]) =>
      ['pods', 'fallthrough'].includes(option) ||
      (option === 'ttl' && secondsOf(value, HOUR_SECONDS) !== undefined),
  );
  const [ttl] = options.get('ttl') ?? [];
  if (ttl !== undefined) context.config.ttlSeconds = Number(ttl);
  const [pods = 'disabled'] = options.get('pods') ?? [];
  if (pods !== 'verified') {
    differ(context, `"pods ${pods}" acts as "pods verified": the addresses of pods have names`);
  }
  const fallthrough = options.get('fallthrough')?.map(normalizeName);
  const fallsThrough = (name: string) =>
    fallthrough?.length === 0 || fallthrough?.some((zone) => isInZone(name, zone));
  if (fallsThrough(context.domain)) {
    differ(context, `missing names in ${context.domain} are not forwarded, despite "fallthrough"`);
  }
  if (!reverseZones.every(fallsThrough)) {
    differ(context, 'reverse lookups of other addresses are forwarded, even without "fallthrough"');
  }
}

function secondsOf(text: string | undefined, max: number): number | undefined {
  return /^\d+$/.test(text ?? '') && Number(text) <= max ? Number(text) : undefined;
}
