/**
 * The rules of a Service port. A verdict map leads from a frontend (address and port, or node port)
 * to a picker: a chain and a map that all frontends with the same number of backends share. So a
 * Service consists of elements, and a transaction does not get slower with more Services. Pure.
 */

import { createHash } from 'node:crypto';
import { joinHostPort } from '../../../src/lib/ip.ts';
import type { Backend } from '../common/endpoints.ts';
import type { Fragment, NftChain, NftElement, NftSet } from '../common/nftables/table.ts';
import { HAS_PORTS, hairpinElement, PORT_KEY, SYNTAX } from './ruleset.ts';
import type { ServicePortModel } from './service-model.ts';

const NAME_CHARACTERS_MAX = 100;

/** The rules that mark a kind of traffic for masquerading, so that replies return through this node. */
const MARKING = {
  internal: ['jump mark_unless_pod'],
  external: ['jump mark_all'],
  local: [],
} as const;

type Frontend = { readonly map: 'service_ips' | 'node_ports'; readonly key: string };
type Route = Frontend & {
  readonly traffic: keyof typeof MARKING;
  readonly backends: readonly Backend[];
};
type Picker = { readonly set: NftSet; readonly chain: NftChain; readonly verdict: string };
type Parts = {
  readonly sets: NftSet[];
  readonly chains: NftChain[];
  readonly elements: NftElement[];
};

/**
 * Pickers are interned, so that thousands of fragments share one copy. There are at most 12 for
 * each number of backends.
 */
const pickers = new Map<string, Picker>();

/** The fragment of a Service port, for the table of its family. Yields for time slicing. */
export function* serviceFragment(model: ServicePortModel): Generator<void, Fragment> {
  const parts: Parts = { sets: [], chains: [], elements: [] };
  const hairpins = new Set<string>();
  addExternalIps(model, parts);
  for (const route of routesOf(model)) {
    const set = route.traffic === 'local' ? `local_${route.map}` : route.map;
    parts.elements.push({ set, key: route.key, value: addRoute(model, route, parts) });
    for (const { ip, mayBeLocal } of route.backends) if (mayBeLocal) hairpins.add(ip);
    yield;
  }
  for (const ip of hairpins) parts.elements.push(hairpinElement(ip));
  // Copy the arrays to save memory: unlike arrays grown by `push`, copies have no spare capacity.
  return { sets: [...parts.sets], chains: [...parts.chains], elements: [...parts.elements] };
}

function routesOf(model: ServicePortModel): Route[] {
  const { backends, externalBackends, clusterBackends, protocol, nodePort } = model;
  // The base rules reject a cluster IP that has no element.
  const routes = (clusterBackends.length > 0 ? model.clusterIps : []).map(
    (ip): Route => ({ map: 'service_ips', key: keyOf(model, ip), traffic: 'internal', backends }),
  );
  const external = model.externalIps.map(
    (ip): Frontend => ({ map: 'service_ips', key: keyOf(model, ip) }),
  );
  if (nodePort !== undefined) external.push({ map: 'node_ports', key: concat(protocol, nodePort) });
  for (const frontend of external) {
    const traffic = model.externalLocal ? 'internal' : 'external';
    routes.push({ ...frontend, traffic, backends: clusterBackends });
    if (model.externalLocal)
      routes.push({ ...frontend, traffic: 'local', backends: externalBackends });
  }
  return routes;
}

/**
 * Enforces loadBalancerSourceRanges, with one rule per range: ranges may overlap, which sets do not
 * allow. An external IP gets an element in every map, even if its value is only `continue`. If two
 * Services have the same external IP, the same Service then wins in all maps.
 */
function addExternalIps(model: ServicePortModel, { chains, elements }: Parts): void {
  const { guard, family } = model;
  const name = guard ? `sources/${shortName(model.id)}` : '';
  if (guard) {
    const allowed = guard.sources.map((cidr) => `${SYNTAX[family].ip} saddr ${cidr} return`);
    chains.push({ name, rules: [...allowed, 'drop'] });
  }
  for (const ip of model.externalIps) {
    const key = keyOf(model, ip);
    const value = guard?.ips.includes(ip) ? `jump ${name}` : 'continue';
    elements.push({ set: 'source_ranges', key, value });
    if (model.poolIps.includes(ip)) elements.push({ set: 'pool_ips', key });
    if (!model.externalLocal) elements.push({ set: 'local_service_ips', key, value: 'continue' });
  }
}

/** Adds the choice among a route's backends, and returns the verdict that leads there. */
function addRoute(model: ServicePortModel, route: Route, parts: Parts): string {
  if (model.clusterBackends.length === 0) return 'goto refuse';
  // Only other nodes have backends. Drop instead of refusing: a load balancer may send the client's
  // retransmission to one of those nodes.
  if (route.backends.length === 0) return 'drop';
  if (model.affinitySeconds !== undefined) return addAffinity(model, route, parts);
  const { set, chain, verdict } = pickerOf(model, route);
  parts.sets.push(set);
  parts.chains.push(chain);
  for (const [slot, { ip, port }] of route.backends.entries()) {
    parts.elements.push({ set: set.name, key: concat(route.key, slot), value: concat(ip, port) });
  }
  return verdict;
}

/**
 * Each chain has its own map, because nft 1.0.6 accepts a rule for a map of this type only in the
 * transaction that creates the map.
 */
function pickerOf(
  { family, droppedSlots = 0 }: ServicePortModel,
  { map, traffic, backends }: Route,
): Picker {
  const slots = backends.length + droppedSlots;
  const name = `${map}/${traffic}/${slots}`;
  const known = pickers.get(`${family} ${name}`);
  if (known) return known;
  const { ip } = SYNTAX[family];
  const frontend = map === 'node_ports' ? PORT_KEY : `${ip} daddr . ${PORT_KEY}`;
  const key = `${frontend} . numgen random mod ${slots}`;
  // The final `drop` handles a race: a transaction between a packet's two lookups may remove its
  // slot. If the packet is dropped, the client sends it again; if it passed on, the connection
  // would be refused.
  const rules = [...MARKING[traffic], `${HAS_PORTS} dnat ${ip} to ${key} map @${name}`, 'drop'];
  const set = { name, definition: `{ typeof ${key} : ${ip} daddr . th dport; }` };
  const picker = { set, chain: { name, rules }, verdict: `goto ${name}` };
  pickers.set(`${family} ${name}`, picker);
  return picker;
}

/**
 * Session affinity: a set of clients per backend, shared by the port's frontends. A client that is
 * new to the port follows a set per pod, which all ports of the Service share. That set alone would
 * move sessions: if a port lacks the client's pod, the client gets into the sets of two pods.
 */
function addAffinity(model: ServicePortModel, { traffic, backends }: Route, parts: Parts): string {
  const { ip, address } = SYNTAX[model.family];
  const prefix = `affinity/${shortName(model.id)}`;
  const service = shortName(model.id.split('/', 2).join('/'));
  const timeout = `${model.affinitySeconds}s`;
  // The kernel limits the set to 65,535 clients. With an explicit `size` it would preallocate for them.
  const definition = `{ type ${address}; flags dynamic,timeout; timeout ${timeout}; }`;
  const known: string[] = [];
  const knownToPod: string[] = [];
  const random: string[] = [];
  for (const [index, backend] of backends.entries()) {
    const pod = backend.ip.replaceAll(':', '_');
    const target = `${prefix}/${pod}/${backend.port}`;
    // The timeout is part of the name, so that changing it creates a new set.
    const clients = `${target}/${timeout}`;
    const ofPod = model.sharesAffinity ? [`affinity/${service}/${pod}/${timeout}`] : [];
    const dnat = `meta l4proto ${model.protocol} dnat to ${joinHostPort(backend.ip, backend.port)}`;
    const sets = [clients, ...ofPod];
    for (const name of sets) parts.sets.push({ name, definition });
    // Separate rules: `update` ends its rule when the set is full.
    const updates = sets.map((name) => `update @${name} { ${ip} saddr }`);
    parts.chains.push({ name: target, rules: [...updates, dnat] });
    known.push(`${ip} saddr @${clients} goto ${target}`);
    for (const name of ofPod) knownToPod.push(`${ip} saddr @${name} goto ${target}`);
    random.push(`numgen random mod ${backends.length - index} == 0 goto ${target}`);
  }
  const name = `${prefix}/${traffic}/${backends === model.clusterBackends ? 'cluster' : 'node'}`;
  parts.chains.push({ name, rules: [...MARKING[traffic], ...known, ...knownToPod, ...random] });
  return `goto ${name}`;
}

const keyOf = ({ protocol, port }: ServicePortModel, ip: string): string =>
  concat(ip, protocol, port);

/** `join` makes a flat string, which takes half the memory of a template's rope. */
const concat = (...parts: readonly (string | number)[]): string => parts.join(' . ');

/** An id as part of a name: readable, and unique even where it must be cut short. */
function shortName(id: string): string {
  if (id.length <= NAME_CHARACTERS_MAX) return id;
  const digest = createHash('sha256').update(id).digest('hex').slice(0, 12);
  return `${id.slice(0, NAME_CHARACTERS_MAX - 13)}-${digest}`;
}
