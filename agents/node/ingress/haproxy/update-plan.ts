/**
 * The commands that lead a running HAProxy from one image to the next. A thing is added before
 * anything refers to it, and removed after nothing does.
 */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import {
  addServer,
  addToCrtList,
  type Command,
  drainServer,
  dropCertificate,
  loadPem,
  replaceMap,
} from './commands.ts';
import { longestKeyFirst } from './maps.ts';
import {
  AUTHORITIES,
  CERTIFICATES,
  CRT_LISTS,
  type Files,
  joinLines,
  linesOf,
  NAMES_MAP,
  ROUTES_MAP,
  SUFFIXES_MAP,
  textOf,
} from './names.ts';
import type { Image, Layout } from './render.ts';
import { serverOf } from './slots.ts';

type Phases = { readonly first: Command[]; readonly last: Command[] };

/** Both images must have the same frame and slots. */
export function* planUpdate(before: Image, after: Image): Steps<Command[]> {
  const tls = yield* tlsCommands(before.files, after.files);
  const servers = yield* serverCommands(before.layout, after.layout);
  const maps = mapCommands(before.files, after.files);
  return [...tls.first, ...servers.first, ...maps, ...servers.last, ...tls.last];
}

function* tlsCommands(before: Files, after: Files): Steps<Phases> {
  const [loads, first, last]: [Command[], Command[], Command[]] = [[], [], []];
  for (const [name, content] of after) {
    if (endsStep()) yield;
    if (content === before.get(name)) continue;
    if (name.startsWith(AUTHORITIES)) loads.push(...loadPem('ca-file', name, textOf(after, name)));
    if (name.startsWith(CERTIFICATES)) loads.push(...loadPem('cert', name, textOf(after, name)));
    if (!name.startsWith(CRT_LISTS)) continue;
    const [old, now] = [linesOf(before, name), linesOf(after, name)];
    for (const line of without(now, old)) first.push(addToCrtList(name, line));
    for (const line of without(old, now)) last.push(...dropCertificate(name, firstWord(line)));
  }
  return { first: [...loads, ...first], last };
}

function* serverCommands(before: Layout, after: Layout): Steps<Phases> {
  const earlier = new Map(before.slots.map(({ name, addresses }) => [name, addresses]));
  const { first, last }: Phases = { first: [], last: [] };
  for (const slot of after.slots) {
    const [old, now] = [earlier.get(slot.name) ?? [], slot.addresses];
    if (old === now) continue;
    for (const address of without(now, old)) {
      const { name, settings } = serverOf(slot, address);
      first.push(...addServer(`${slot.name}/${name}`, settings));
      if (endsStep()) yield;
    }
    for (const address of without(old, now)) {
      last.push(drainServer(`${slot.name}/${serverOf(slot, address).name}`));
      if (endsStep()) yield;
    }
    if (endsStep()) yield;
  }
  return { first, last };
}

/**
 * The commands that update the maps. A request looks up its exact name, then its wildcard, then its
 * suffixes. If a host moves from one of these entries to another during those lookups, the request
 * could miss both. So the maps hold the old and the new entries for a moment.
 */
function mapCommands(before: Files, after: Files): Command[] {
  const changed = (name: string) => textOf(before, name) !== textOf(after, name);
  const replace = (name: string) => replaceMap(name, textOf(after, name));
  const commands = changed(ROUTES_MAP) ? replace(ROUTES_MAP) : [];
  const removals: Command[] = [];
  for (const name of [NAMES_MAP, SUFFIXES_MAP].filter(changed)) {
    const lines = linesOf(after, name);
    const keys = new Set(lines.map(firstWord));
    const gone = linesOf(before, name).filter((line) => !keys.has(firstWord(line)));
    if (gone.length === 0) {
      commands.push(...replace(name));
      continue;
    }
    const both = [...lines, ...gone].sort(longestKeyFirst);
    commands.push(...replaceMap(name, joinLines(both)));
    removals.push(...replace(name));
  }
  return [...commands, ...removals];
}

function without(items: readonly string[], others: readonly string[]): string[] {
  const excluded = new Set(others);
  return items.filter((item) => !excluded.has(item));
}

const firstWord = (line: string): string => line.slice(0, line.indexOf(' '));
