/**
 * What a namespace can own on the shared ingress Service: a host, or a path of the rules without a
 * host. Rules without a host have no single owner, since sites without DNS put all their
 * applications there.
 */

import type { HostPattern, PathMatch } from '../model.ts';

export type Name =
  | { readonly kind: 'host'; readonly value: HostPattern }
  | {
      /**
       * A `path` of an Ingress is tried after longer ones. An `expression` of an Ingress may be
       * tried before them, and a `route` of a Gateway before or after.
       */
      readonly kind: 'path' | 'expression' | 'route';
      /**
       * In lower case. Every matching request path, with a slash appended, begins with this value.
       */
      readonly value: string;
    };

const START_CHARACTERS_MAX = 200;

/** `host shop.example.com`, `path /app/`. */
export const formatName = ({ kind, value }: Name): string => `${kind} ${value}`;

/** The line of the ledger for the namespace that owns the name. */
export const holdsFact = (name: Name): string => `holds ${formatName(name)}`;

export const hostName = (value: HostPattern): Name => ({ kind: 'host', value });

/** The name of a match without a host. Of a regular expression only its literal start counts. */
export function pathName(kind: 'path' | 'expression' | 'route', { type, value }: PathMatch): Name {
  const bySegments = value.endsWith('/') ? value : `${value}/`;
  const start = type === 'regex' ? sureStartOf(value) : type === 'begins' ? value : bySegments;
  // Proxies match the normal form of a path, which may be shorter than it is written.
  const [sure = ''] = start.slice(0, START_CHARACTERS_MAX).split(/[^!-~]|%|(?<=\/)\//, 1);
  const isOrdered = kind !== 'path' || sure === start;
  return { kind: isOrdered ? kind : 'expression', value: sure.toLowerCase() || '/' };
}

/** The name in a fact that begins with `holds` or `left`; undefined for other facts. */
export function nameIn(fact: string): Name | undefined {
  const [, kind, value] = /^(?:holds|left) (host|path|expression|route) (.+)$/.exec(fact) ?? [];
  return value === undefined ? undefined : ({ kind, value } as Name);
}

/** For messages. */
export function describeName({ kind, value }: Name): string {
  if (kind === 'host') return `host ${value.replace(/^\./, '*.')}`;
  return `path ${value.replace(/(?<=.)\/$/, '')} of any host`;
}

/**
 * Returns a text with which every match of the expression begins. When in doubt the text is
 * shorter, so that the expression claims more paths.
 */
function sureStartOf(expression: string): string {
  // With a `|` outside all groups, a match can begin with anything. Groups are stripped only if
  // there are no classes or escapes, in which parentheses may merely look like a group.
  const outer = /[[\\]/.test(expression) ? expression : expression.replace(/\([^()]*\)/g, '');
  if (outer.includes('|')) return '';
  const [literal = ''] = /^[^\\.+*?()|[\]{}^$]*/.exec(expression) ?? [];
  const isLastOptional = /^([?*{]|\(\?|\\Q)/.test(expression.slice(literal.length));
  return isLastOptional ? literal.slice(0, -1) : literal;
}
