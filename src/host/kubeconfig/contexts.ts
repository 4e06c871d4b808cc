/** Edits the text of a kubeconfig. Other entries, comments and line endings are preserved. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { Document, isSeq } from 'yaml';
import { KUBERNETES_YAML } from '../../lib/kubernetes-yaml.ts';
import { readYaml, readYamlFile, type YamlFile } from '../../lib/read-yaml.ts';
import {
  CLIENT_CERTIFICATE,
  CLIENT_KEY,
  isPredecessor,
  isSameAuthority,
  ownIssuers,
} from './credentials.ts';

/** A context that Skein has added; `authority` is its `certificate-authority-data`. */
export type OwnContext = { readonly name: string; readonly authority: string };

export type AddedContext = OwnContext & { readonly text: string; readonly isCurrent: boolean };

/**
 * A newly issued kubeconfig. `links` are the cross-signed certificates (PEM), with which the
 * cluster's former CAs signed later CAs.
 */
export type FreshKubeconfig = { readonly text: string; readonly links: readonly string[] };

/** The context of a fleet's site. `user` is the user entry that the hub's context also uses. */
type SiteContext = { readonly name: string; readonly user: string; readonly cluster: Fields };

type Part = (typeof PARTS)[number];
type Fields = Record<string, unknown>;
type Entry = { name?: unknown } & { [P in Part]?: Fields };
type Kubeconfig = { [P in Part as `${P}s`]?: Entry[] | null } & Fields;

const PARTS = ['cluster', 'user', 'context'] as const;
const AUTHORITY = 'certificate-authority-data';
const SERVER_NAME = 'tls-server-name';
const CURRENT = 'current-context';
const EMPTY = 'apiVersion: v1\nkind: Config\n';

/**
 * Adds the only context of the kubeconfig `ours` to the kubeconfig `present`, or renews it there.
 * If other entries already use its name, the name gets a suffix. The context becomes the current
 * one if there is none, or if `use` is true. Throws an Error if `present` is not a kubeconfig.
 */
export function addContext(present: string, ours: string, use: boolean): AddedContext {
  const file = new KubeconfigText(present);
  const { clusters, users, [CURRENT]: wanted } = new KubeconfigText(ours).value;
  const cluster = clusters?.[0]?.cluster ?? {};
  const authority = String(cluster[AUTHORITY]);
  const name = chooseName(file, { name: String(wanted), authority });
  const user = userOf(name);
  // Keep the fields that the user has added, such as a namespace or a proxy.
  file.put('cluster', name, { ...file.find('cluster', name), ...cluster });
  file.put('user', user, users?.[0]?.user ?? {});
  file.put('context', name, { ...file.find('context', name), cluster: name, user });
  if (use || !file.value[CURRENT]) file.setCurrent(name);
  return { name, authority, text: file.toString(), isCurrent: file.value[CURRENT] === name };
}

/**
 * Replaces the certificates of the context `own` with those of `fresh`, and keeps its server and
 * all other fields. Returns undefined if the context is gone or now has other credentials. Throws
 * like `addContext`.
 */
export function renewContext(
  present: string,
  fresh: FreshKubeconfig,
  own: OwnContext,
): (OwnContext & { readonly text: string }) | undefined {
  const { name } = own;
  const file = new KubeconfigText(present);
  const { clusters, users } = new KubeconfigText(fresh.text).value;
  const authority = String(clusters?.[0]?.cluster?.[AUTHORITY]);
  const [user, next] = [file.find('user', userOf(name)) ?? {}, users?.[0]?.user ?? {}];
  if (!isOwn(file, own) && !isOwn(file, { name, authority })) return undefined;
  if (!isPredecessor(user, next, ownIssuers(authority, own.authority, fresh.links)))
    return undefined;
  file.put('cluster', name, { ...file.find('cluster', name), [AUTHORITY]: authority });
  const pair = { [CLIENT_CERTIFICATE]: next[CLIENT_CERTIFICATE], [CLIENT_KEY]: next[CLIENT_KEY] };
  file.put('user', userOf(name), { ...user, ...pair });
  return { name, authority, text: file.toString() };
}

/**
 * Removes the context if it is still ours, and its cluster and user unless another context needs
 * them. Returns an empty text if nothing else is left. Throws like `addContext`.
 */
export function removeContext(present: string, own: OwnContext): string {
  const file = new KubeconfigText(present);
  if (!isOwn(file, own)) return present;
  file.delete('context', own.name);
  for (const part of ['cluster', 'user'] as const) {
    const name = part === 'user' ? userOf(own.name) : own.name;
    const isNeeded = file.value.contexts?.some(({ context }) => context?.[part] === name);
    if (!isNeeded) file.delete(part, name);
  }
  if (file.value[CURRENT] === own.name) file.setCurrent('');
  const { apiVersion: _version, kind: _kind, ...rest } = file.value;
  const hasContent = Object.values(rest).some((value) => Object.keys(value ?? {}).length > 0);
  return hasContent || present.includes('#') ? file.toString() : '';
}

/**
 * Adds or renews the contexts of sites. If the kubeconfig uses a site's name for something else,
 * that name is returned as `taken` and the text is unchanged. Throws like `addContext`.
 */
export function putSiteContexts(
  present: string,
  sites: readonly SiteContext[],
): { readonly text: string; readonly taken?: string } {
  const file = new KubeconfigText(present);
  const taken = sites.find((site) => isTaken(file, site))?.name;
  if (taken !== undefined) return { text: present, taken };
  for (const { name, user, cluster } of sites) {
    file.put('cluster', name, cluster);
    file.put('context', name, { ...file.find('context', name), cluster: name, user });
  }
  return { text: file.toString() };
}

/** The first name of `sites` that the kubeconfig uses for something else. Throws like `addContext`. */
export function takenSiteName(present: string, sites: readonly SiteContext[]): string | undefined {
  const file = new KubeconfigText(present);
  return sites.find((site) => isTaken(file, site))?.name;
}

function isTaken(file: KubeconfigText, { name, user, cluster }: SiteContext): boolean {
  const [old, context] = [file.find('cluster', name), file.find('context', name)];
  if (context && (context['cluster'] !== name || context['user'] !== user)) return true;
  if (old === undefined) return false;
  // Either match identifies the hub: a hub that has moved keeps its CA, and a hub with a new CA
  // keeps its address.
  const isSameHub =
    old['server'] === cluster['server'] ||
    (AUTHORITY in old && isSameAuthority(old[AUTHORITY], cluster[AUTHORITY]));
  return !isSameHub || old[SERVER_NAME] !== cluster[SERVER_NAME];
}

const userOf = (context: string): string => `${context}-admin`;

/**
 * Returns the first of `name`, `name-2`, ... that already refers to this cluster, or else the first
 * that is unused.
 */
function chooseName(file: KubeconfigText, { name, authority }: OwnContext): string {
  const length = 2 + PARTS.flatMap((part) => file.value[`${part}s`] ?? []).length;
  const names = Array.from({ length }, (_, index) => (index > 0 ? `${name}-${index + 1}` : name));
  const isFree = (one: string) =>
    PARTS.every((part) => !file.find(part, part === 'user' ? userOf(one) : one));
  return names.find((one) => isOwn(file, { name: one, authority })) ?? names.find(isFree) ?? name;
}

function isOwn(file: KubeconfigText, { name, authority }: OwnContext): boolean {
  const context = file.find('context', name);
  const isRebound = context && (context['cluster'] !== name || context['user'] !== userOf(name));
  return isSameAuthority(file.find('cluster', name)?.[AUTHORITY], authority) && !isRebound;
}

/** Applies each edit to the plain value and to the YAML document, which has the comments. */
class KubeconfigText {
  readonly value: Kubeconfig;
  readonly #file: YamlFile;
  readonly #original: string;

  constructor(text: string) {
    this.#original = text;
    const isBlank = readYaml(text) === null;
    this.#file = readYamlFile(isBlank ? `${text.match(/#.*/g)?.join('\n') ?? ''}\n${EMPTY}` : text);
    this.value = this.#file.document.toJS();
    const { kind = 'Config' } = this.value;
    const lists = PARTS.map((part) => this.value[`${part}s`]);
    const isKnown = [this.value['kind'], ...lists].some((field) => field !== undefined);
    const areLists = lists.every((list) => !list || (Array.isArray(list) && list.every(Boolean)));
    if (kind !== 'Config' || !isKnown || !areLists) {
      throw new Error('expected kind Config, with lists of clusters, users and contexts');
    }
  }

  find(part: Part, name: string): Fields | undefined {
    const entry = this.value[`${part}s`]?.find((one) => one.name === name);
    return entry && (entry[part] ?? {});
  }

  put(part: Part, name: string, fields: Fields): void {
    if (isDeepStrictEqual(this.find(part, name), fields)) return;
    this.#replace(part, name, [{ name, [part]: fields }]);
  }

  delete(part: Part, name: string): void {
    this.#replace(part, name, []);
  }

  setCurrent(name: string): void {
    this.value[CURRENT] = name;
    this.#file.document.set(CURRENT, name);
  }

  toString(): string {
    const isJson = this.#original.trimStart().startsWith('{');
    const text = isJson ? `${JSON.stringify(this.value, null, 2)}\n` : this.#toYaml();
    return this.#original.includes('\r\n') ? text.replace(/\r?\n/g, '\r\n') : text;
  }

  #toYaml(): string {
    const style = { lineWidth: 0, indentSeq: /^clusters:\s*\n +-/m.test(this.#original) };
    try {
      const { before, document, after } = this.#file;
      const text = before + document.toString(style) + after;
      if (isDeepStrictEqual(readYaml(text), this.value)) return text;
    } catch {
      // An edit has removed the anchor of a YAML alias. Write the plain values instead, and accept
      // that the comments are lost.
    }
    return new Document(this.value, { schema: KUBERNETES_YAML }).toString(style);
  }

  #replace(part: Part, name: string, entries: readonly Entry[]): void {
    const key = `${part}s` as const;
    const before = this.value[key] ?? [];
    const found = before.findIndex((one) => one.name === name);
    const index = found < 0 ? before.length : found;
    this.value[key] = before.toSpliced(index, 1, ...entries);
    const { document } = this.#file;
    const list = document.get(key);
    if (isSeq(list) && before.length > 0) {
      list.items.splice(index, 1, ...entries.map((entry) => document.createNode(entry)));
    } else document.set(key, document.createNode(this.value[key]));
  }
}
