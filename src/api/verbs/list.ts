/**
 * List. All pages of a list show one revision, which the first page fixes and the token carries;
 * once that revision is compacted, the client gets 410 with a token to continue with newer state.
 */

import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import type { Key, ListResult, Revision, StoredObject } from '../../store/types.ts';
import type { VerbRequest } from '../admission/types.ts';
import { convertAhead } from '../custom/conversion.ts';
import type { ApiContext } from '../objects/context.ts';
import { freshEnough, notOlderThan, parseRevision } from '../objects/freshness.ts';
import { keyFor, prefixFor } from '../objects/keys.ts';
import { badRequest, expired } from '../status.ts';
import type { ListAnswer, ListOptions } from '../types.ts';
import { checkListOptions } from './list-options.ts';
import { podsOfNode, selectedNode } from './node-selection.ts';
import { parseSelection, type Selection, selects } from './selection.ts';

/** Minimum of objects read at once in the search for enough matches. */
const SCAN_MIN = 500;

/**
 * Tokens expire within ten minutes, like upstream's, which compacts every five: a slow client gets
 * the same error on a quiet cluster as on a busy one.
 */
const TOKEN_AGE_MS_MAX = 8 * 60_000;

const TOO_OLD_TOKEN =
  'The provided continue parameter is too old to display a consistent list result. You can start a new list without ' +
  'the continue parameter, or use the continue token in this response to retrieve the remainder of the results. ' +
  'Continuing with the provided token results in an inconsistent list - objects that were created, modified, or deleted ' +
  'between the time the first chunk was returned and now may show up in the list.';

type Start = {
  readonly atRevision: Revision | undefined;
  readonly after: string | undefined;
  /** When the first page was read. */
  readonly sinceMs: number;
};
type Listed = Extract<ListResult, { readonly kind: 'listed' }>;

/** Version of the token's format; other versions are refused rather than misread. */
const TOKEN_VERSION = 'skein.io/1';
const TOKEN_LENGTH_MAX = 4_096;

export type Position = {
  /** Undefined: the newest state; the list is then not consistent. */
  readonly revision: Revision | undefined;
  /** Key of the last object sent. */
  readonly after: Key;
  /** When the first page was read. */
  readonly sinceMs?: number | undefined;
};

/** Lists one page (or all) of the target's objects. */
export async function listObjects(request: VerbRequest, options: ListOptions): Promise<ListAnswer> {
  const { verbs, target } = request;
  checkListOptions(options);
  const selection = parseSelection(target, options);
  const prefix = prefixFor(target);
  const limit = limitOf(options);
  const start = await startOf(request, options, prefix);
  const timeBudget = new TimeBudget(verbs.clock);
  const filter: Filter = async (items) => {
    if (selection.all) return items;
    if (selection.afterConversion) await convertAhead(request, items);
    return wantedOf(selection, items, timeBudget);
  };
  const single = singleObject(request, selection, start);
  if (single !== undefined) return { ...single, items: await filter(single.items) };
  const isNewest = start.atRevision === undefined && start.after === undefined;
  const node = isNewest ? await selectedNode(verbs, selection) : undefined;
  const pods = node === undefined ? undefined : podsOfNode(verbs, node, prefix);
  if (pods !== undefined && pods.length <= (limit ?? pods.length)) {
    const revision = verbs.store.revision();
    return { items: await filter(pods), revision };
  }
  if (limit === undefined) {
    const listed = fetch(verbs, { prefix, start, options });
    return { items: await filter(listed.items), revision: listed.revision };
  }
  return page(verbs, filter, { prefix, start, limit, options, all: selection.all });
}

function limitOf(options: ListOptions): number | undefined {
  const { limit } = options;
  return limit === undefined || limit <= 0 ? undefined : limit;
}

/** The start of the list, after waiting until the replica is fresh enough. */
async function startOf(request: VerbRequest, options: ListOptions, prefix: string): Promise<Start> {
  const { verbs } = request;
  const { continueToken, resourceVersion, resourceVersionMatch } = options;
  if (continueToken !== undefined && continueToken !== '') {
    if (resourceVersion !== undefined && resourceVersion !== '' && resourceVersion !== '0') {
      throw badRequest('specifying resource version is not allowed when using continue');
    }
    const nowMs = verbs.clock.nowMs();
    const { revision, after, sinceMs = nowMs } = decodeContinue(continueToken, prefix);
    if (revision !== undefined && nowMs - sinceMs > TOKEN_AGE_MS_MAX) throw tokenTooOld(after);
    // The previous page may have come from a replica that is ahead of this one.
    if (revision !== undefined) await notOlderThan(request, revision);
    return { atRevision: revision, after, sinceMs };
  }
  const revision = parseRevision(resourceVersion, 'invalid resource version: ');
  await freshEnough(request, resourceVersion);
  // Legacy semantics: with a limit and without resourceVersionMatch, a revision is exact.
  const exact =
    resourceVersionMatch === 'Exact' ||
    ((resourceVersionMatch ?? '') === '' && limitOf(options) !== undefined && revision !== 0);
  const atRevision = exact && revision !== undefined && revision !== 0 ? revision : undefined;
  return { atRevision, after: undefined, sinceMs: verbs.clock.nowMs() };
}

/** `metadata.name=x` in one namespace is a single lookup; other selectors still apply. */
function singleObject(
  { verbs, target }: VerbRequest,
  selection: Selection,
  start: Start,
): ListAnswer | undefined {
  const { name } = selection;
  if (name === undefined || start.atRevision !== undefined || start.after !== undefined) return;
  if (target.kind.namespaced && (target.namespace ?? '') === '') return;
  const revision = verbs.store.revision();
  const item = name === '' ? undefined : verbs.store.get(keyFor(target, name));
  return { items: item === undefined ? [] : [item], revision };
}

/** Filters objects by the selection. */
type Filter = (items: readonly StoredObject[]) => Promise<readonly StoredObject[]>;

type PageRequest = {
  readonly prefix: string;
  readonly start: Start;
  readonly limit: number;
  readonly options: ListOptions;
  /** True if nothing is filtered. */
  readonly all: boolean;
};

async function page(verbs: ApiContext, filter: Filter, request: PageRequest): Promise<ListAnswer> {
  const { prefix, start, limit, options, all } = request;
  const items: StoredObject[] = [];
  let { after, atRevision } = start;
  for (;;) {
    const wanted = limit - items.length;
    const scan = all ? wanted : Math.max(wanted, SCAN_MIN);
    const listed = fetch(verbs, { prefix, start: { ...start, after, atRevision }, options }, scan);
    const revision = listed.revision;
    const found = await filter(listed.items);
    const taken = found.slice(0, wanted);
    items.push(...taken);
    const cut = taken.length < found.length;
    after = (cut ? taken.at(-1) : listed.items.at(-1))?.key ?? after;
    if (listed.remaining === 0 && !cut) return { items, revision };
    if (items.length === limit && after !== undefined) {
      const continueToken = encodeContinue({ revision, after, sinceMs: start.sinceMs });
      const rest = all ? { remainingItemCount: listed.remaining } : {};
      return { items, revision, continueToken, ...rest };
    }
    // Further reads for this page must show the same state.
    atRevision = revision;
  }
}

function fetch(
  verbs: ApiContext,
  { prefix, start, options }: Pick<PageRequest, 'prefix' | 'start' | 'options'>,
  limit?: number,
): Listed {
  const { after, atRevision } = start;
  const listed = verbs.store.list(prefix, {
    ...(after === undefined ? {} : { after }),
    ...(limit === undefined ? {} : { limit }),
    ...(atRevision === undefined ? {} : { atRevision }),
  });
  if (listed.kind === 'listed') return listed;
  const paging = (options.continueToken ?? '') !== '';
  if (paging && after !== undefined) throw tokenTooOld(after);
  throw expired(`The resourceVersion for the provided list is too old.`);
}

/** 410 with a token to continue with newer state. */
function tokenTooOld(after: string) {
  return expired(TOO_OLD_TOKEN, encodeContinue({ revision: undefined, after }));
}

async function wantedOf(
  selection: Selection,
  items: readonly StoredObject[],
  timeBudget: TimeBudget,
): Promise<readonly StoredObject[]> {
  const found: StoredObject[] = [];
  for (const item of items) {
    if (selects(selection, item)) found.push(item);
    if (timeBudget.isSpent) await timeBudget.yieldNow();
  }
  return found;
}

/**
 * The continue token: the revision of all pages, and the position.
 */
function encodeContinue(position: Position): string {
  const { revision = -1, after, sinceMs: since } = position;
  const token = JSON.stringify({ v: TOKEN_VERSION, rv: revision, after, since });
  return Buffer.from(token).toString('base64url');
}

/** Decodes a token; a damaged one, or one of another list, is a 400. */
function decodeContinue(token: string, prefix: string): Position {
  const wrong = (why: string) =>
    badRequest(`invalid continue token: continue key is not valid: ${why}`);
  if (token.length > TOKEN_LENGTH_MAX) throw wrong('too long');
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(token, 'base64url').toString('utf8'));
  } catch {
    throw wrong('not a token of this server');
  }
  const { v, rv, after, since } = (value ?? {}) as Readonly<Record<string, unknown>>;
  if (v !== TOKEN_VERSION) throw wrong(`server does not recognize this encoded version ${v ?? ''}`);
  if (typeof rv !== 'number' || !Number.isSafeInteger(rv) || rv === 0) throw wrong('bad revision');
  if (typeof after !== 'string' || !after.startsWith(prefix))
    throw wrong('it belongs to another list');
  const sinceMs = typeof since === 'number' ? since : undefined;
  return { revision: rv < 0 ? undefined : (rv as Revision), after, sinceMs };
}
