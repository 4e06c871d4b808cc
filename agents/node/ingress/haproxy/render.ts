/** Computes all of HAProxy's files from the wanted state and the files before. No I/O. */

import { isIP } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { joinHostPort } from '../../../../src/lib/ip.ts';
import type { Backend, Certificate } from '../../../common/routing/model.ts';
import type { Endpoint, Listener, ProxyState, SyncResult } from '../proxy-state.ts';
import { passwordSection } from '../rules/index.ts';
import { trustFiles, verifyingSocketsOf } from './client-trusts.ts';
import { frameText, HTTP_BACKEND_LINES, slotsText } from './config.ts';
import { crtListFiles } from './crt-lists.ts';
import type { Grace } from './grace.ts';
import { compileMaps, longestKeyFirst, type Maps } from './maps.ts';
import {
  authoritiesFileOf,
  CONFIG_FILE,
  clientCertificateFileOf,
  digest,
  FALLBACK_CERTIFICATE,
  type Files,
  joinLines,
  LAYOUT_FILE,
  linesOf,
  NAMES_MAP,
  ROUTES_MAP,
  RULES,
  SCRIPTS,
  SUFFIXES_MAP,
  TRIAL_LIST,
  textOf,
} from './names.ts';
import { lacksSpares, type Slot, SlotPool } from './slots.ts';

/** The facts of haproxy.cfg that an update needs. */
export type Layout = {
  /** A digest of the scripts, and of the configuration without its slots. */
  readonly frame: string;
  readonly addresses: readonly string[];
  readonly ports: readonly number[];
  readonly slots: readonly Slot[];
};

/** A complete state of HAProxy. */
export type Image = { readonly files: Files; readonly layout: Layout };

/** The part of an image that does not depend on endpoints. */
export type Compiled = {
  readonly files: Files;
  readonly maps: Maps;
  readonly frameText: string;
  readonly layout: Layout;
  /** By the name of their slot. */
  readonly backends: ReadonlyMap<string, Backend>;
  /** True if the run-time interface cannot get from the previous layout to this one. */
  readonly needsReload: boolean;
  readonly refused: SyncResult['refused'];
};

export type CompileOptions = {
  readonly before: Layout;
  /** The maps of the last compilation, if any. */
  readonly earlierMaps: Maps | undefined;
  /** A reload is due for another reason. */
  readonly mustReload: boolean;
  readonly hasAccessLog: boolean;
  readonly scripts: ReadonlyMap<string, string>;
  /** PEM for the names without a certificate. */
  readonly fallback: string;
  isUsable(certificate: Certificate): boolean;
};

const NO_LAYOUT: Layout = { frame: '', addresses: [], ports: [], slots: [] };
/**
 * How long unused rules files and servers are kept. It outlasts the idle connections of an old
 * worker.
 */
export const GRACE_MS = 120_000;
/**
 * How long unused tables are kept. It can be short, since a request looks its table up right after
 * its host.
 */
const TABLE_GRACE_MS = 1000;
/**
 * If spare slots are running low and a change adds at least this many backends, reload now. A
 * reload takes seconds with many certificates, and should delay a burst of new backends rather than
 * the next single one.
 */
const BURST_SLOTS = 8;

/** The first half of the work, whose result holds until listeners or addresses change. */
export function* compile(
  state: Pick<ProxyState, 'addresses' | 'listeners'>,
  options: CompileOptions,
): Steps<Compiled> {
  const { addresses, listeners } = state;
  const { before, scripts, fallback, isUsable } = options;
  const pool = new SlotPool(before.slots);
  const maps = yield* compileMaps(listeners, pool, options.earlierMaps);
  const passwords = passwordSection(listeners.flatMap(rulesOf));
  yield;
  const text = frameText(state, options.hasAccessLog) + joinLines(passwords.lines);
  const frame = digest([text, ...HTTP_BACKEND_LINES, ...scripts.values()].join('\0'));
  const isExhausted =
    pool.slots.length > before.slots.length ||
    (pool.added >= BURST_SLOTS && lacksSpares(pool.slots));
  const needsReload = options.mustReload || frame !== before.frame || isExhausted;
  if (needsReload) pool.renew();

  const files = new Map<string, string | Uint8Array>([
    [NAMES_MAP, joinLines(maps.names)],
    [SUFFIXES_MAP, joinLines(maps.suffixes.toSorted(longestKeyFirst))],
    [FALLBACK_CERTIFICATE, fallback],
    [TRIAL_LIST, `${FALLBACK_CERTIFICATE} !*\n`],
  ]);
  for (const [name, script] of scripts) files.set(SCRIPTS + name, script);
  for (const { rulesFiles } of maps.tables.values()) {
    for (const [name, content] of rulesFiles) files.set(RULES + name, content);
    if (endsStep()) yield;
  }
  // One server with a certificate that HAProxy refuses would fail the whole configuration.
  const backends = new Map(
    [...pool.used].filter(([, { tls }]) => !tls?.certificate || isUsable(tls.certificate)),
  );
  for (const [name, content] of yield* tlsFiles(listeners, backends.values(), options))
    files.set(name, content);
  return {
    files,
    maps,
    frameText: text,
    layout: { frame, addresses, ports: listeners.map(({ port }) => port), slots: pool.slots },
    backends,
    needsReload,
    refused: passwords.refused,
  };
}

/** The certificates, CAs and crt-lists towards clients and backends. */
function* tlsFiles(
  listeners: readonly Listener[],
  backends: Iterable<Backend>,
  { fallback, isUsable }: CompileOptions,
): Steps<Map<string, string>> {
  const files = new Map<string, string>();
  const add = (some: Iterable<[string, string]>): void => {
    for (const [name, content] of some) files.set(name, content);
  };
  for (const { tls } of backends) {
    const { authorities, certificate } = tls ?? {};
    if (typeof authorities === 'object')
      files.set(authoritiesFileOf(authorities.pem), authorities.pem);
    if (certificate) files.set(clientCertificateFileOf(certificate.pem), certificate.pem);
    if (tls !== undefined) yield;
  }
  for (const listener of listeners) {
    const { socket, port } = listener;
    if (socket.protocol !== 'TLS') continue;
    add(yield* crtListFiles(socket.serverNames, { listName: port, fallback, isUsable }));
    for (const { trust, listName, serverNames } of verifyingSocketsOf(listener)) {
      add(trustFiles(trust));
      add(yield* crtListFiles(serverNames, { listName, fallback, isUsable }));
    }
  }
  return files;
}

export type RenderOptions = Pick<ProxyState, 'endpointsOf'> & {
  readonly before: Image;
  readonly grace: Grace;
  /** True if `before` was rendered from the same `Compiled`. */
  readonly isRepeat: boolean;
};

/**
 * The second half of the work. Adds the endpoints, and keeps the parts of the previous image that
 * requests in flight may need. Returns `before` itself if nothing can have changed.
 */
export function* render(compiled: Compiled, options: RenderOptions): Steps<Image> {
  const { before, grace } = options;
  const slots = yield* filledSlots(compiled, options);
  const isSame = slots.every((slot, index) => slot === before.layout.slots[index]);
  if (isSame && options.isRepeat && !grace.isKeeping) return before;
  const layout = { ...compiled.layout, slots };
  const files = new Map(compiled.files);
  const ofSlots = new Set(slots.flatMap(({ owner }) => [owner?.authorities, owner?.certificate]));
  for (const [name, content] of before.files) {
    if (files.has(name)) continue;
    const isNeeded = name.startsWith(RULES) ? grace.keeps(name, GRACE_MS) : ofSlots.has(name);
    if (isNeeded) files.set(name, content);
  }
  yield;
  const { tables } = compiled.maps;
  const routes = [...tables.values()].map(({ text }) => text);
  for (const line of linesOf(before.files, ROUTES_MAP)) {
    const table = line.slice(0, line.indexOf(':'));
    if (!tables.has(table) && grace.keeps(table, TABLE_GRACE_MS)) routes.push(`${line}\n`);
    if (endsStep()) yield;
  }
  grace.endRound();
  files.set(ROUTES_MAP, routes.join(''));
  files.set(CONFIG_FILE, compiled.frameText + (yield* slotsText(slots)));
  yield;
  files.set(LAYOUT_FILE, JSON.stringify(layout));
  return { files, layout };
}

/** The image that `files` hold. */
export function imageOf(files: Files): Image {
  const text = textOf(files, LAYOUT_FILE);
  return { files, layout: text === '' ? NO_LAYOUT : (JSON.parse(text) as Layout) };
}

/**
 * Gives each slot its endpoints' addresses. An unchanged slot stays the same object, so that later
 * steps can skip it.
 */
function* filledSlots(compiled: Compiled, options: RenderOptions): Steps<Slot[]> {
  const earlier = new Map(options.before.layout.slots.map((slot) => [slot.name, slot]));
  const slots: Slot[] = [];
  for (const slot of compiled.layout.slots) {
    const [old, backend] = [earlier.get(slot.name), compiled.backends.get(slot.name)];
    let addresses = old?.addresses ?? [];
    if (backend !== undefined) addresses = addressesOf(options.endpointsOf(backend)) ?? addresses;
    else if (addresses.length > 0 && !options.grace.keeps(slot.name, GRACE_MS)) addresses = [];
    const isSame = old?.owner === slot.owner && isDeepStrictEqual(old?.addresses, addresses);
    slots.push(isSame && old ? old : { ...slot, addresses });
    if (endsStep()) yield;
  }
  return slots;
}

const knownAddresses = new WeakMap<readonly Endpoint[], readonly string[]>();

function addressesOf(endpoints: readonly Endpoint[] | undefined): readonly string[] | undefined {
  if (endpoints === undefined) return undefined;
  const known = knownAddresses.get(endpoints);
  if (known !== undefined) return known;
  const valid = endpoints.filter(({ ip, port }) => isIP(ip) && !ip.includes('%') && port > 0);
  const addresses = [...new Set(valid.map(({ ip, port }) => joinHostPort(ip, port)))];
  knownAddresses.set(endpoints, addresses);
  return addresses;
}

const rulesOf = ({ socket }: Listener) =>
  socket.protocol === 'TCP' ? [] : socket.hosts.flatMap(({ rules }) => rules);
