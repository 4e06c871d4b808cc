/**
 * Shortcuts: the outcome of a rules file, worked out in advance for the requests that HAProxy can
 * handle without the script, which would double their cost. They cover one backend, a rewrite that
 * replaces the start of the path, a timeout and a body limit. In any doubt the script decides.
 */

import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type {
  Backend,
  PathChange,
  PathMatch,
  Rule,
  Template,
} from '../../../common/routing/model.ts';
import { base64, hex, ROUTES_MAP } from './names.ts';
import { formsOf, type PathForm } from './path-forms.ts';

/**
 * The path becomes `put`. If `strip` is given, the rest of the path after that prefix is appended.
 */
type Rewrite = { readonly put: string; readonly strip?: string };

/** The map value that means "no shortcut": the request goes to the Lua script. */
const SCRIPT = '|';
/**
 * The texts that a shortcut may contain. The script escapes other characters, and refuses some
 * paths with `..`, which a shortcut cannot do.
 */
const PLAIN_TEXT = /^(?!.*\.\.|.*\.$)[\w/.~:@=,&-]{0,128}$/;
const TIMEOUT_MS_MAX = 24 * 3600 * 1000;

/**
 * For a request with `txn.rules`: if it has a shortcut, these lines set `txn.backend` and unset
 * `txn.rules`, so that the script is skipped.
 */
export const SHORTCUT_LINES = [
  'acl odd var(req.unusual) -m found',
  'acl odd path -m sub ..',
  'http-request set-var(req.key) path,lower,hex if scripted',
  `http-request set-var(req.shortcut) var(req.table),concat(:,txn.rules),concat(:,req.key,$),map_beg(${ROUTES_MAP}) if scripted !odd`,
  'http-request set-var(req.limit,ifnotempty) var(req.shortcut),field(5,|)',
  'acl limited var(req.limit) -m found',
  'acl measured internal.htx.has_eom -m bool',
  'acl measured req.fhdr(content-length) -m found',
  'http-request set-var(txn.backend,ifnotempty) var(req.shortcut),field(1,|) if !limited || measured { req.body_size,sub(req.limit) le 0 }',
  'acl direct var(txn.backend) -m found',
  'http-request set-var(txn.source) var(req.shortcut),field(2,|),b64dec if direct',
  'http-request set-var(req.rewrite,ifnotempty) var(req.shortcut),field(3,|),b64dec if direct',
  'http-request set-var(txn.timeout,ifnotempty) var(req.shortcut),field(4,|) if direct',
  'acl rewritten var(req.rewrite) -m found',
  'http-request set-var(req.path) path if rewritten',
  // HAProxy 2.6 cannot cut a variable number of bytes, so a regex removes the prefix. The regex is
  // applied to the text `put [strip ]path`.
  String.raw`http-request set-path '%[var(req.rewrite),concat(,req.path),regsub("^(\S*+) (?:(\S*+) \2|.*)","\1",i)]' if rewritten`,
  'http-request unset-var(txn.rules) if direct',
];

/**
 * Returns the shortcuts by key prefix. A request's key is its lower-case path in hexadecimal,
 * followed by `$`. A value is `slot|source|rewrite|timeout|body limit`, with its texts in base64.
 * The caller must ensure that every path in `candidates` that is not a regex matches the request.
 */
export function* shortcutsOf(
  candidates: readonly Rule[],
  slotOf: (backend: Backend) => string,
): Steps<Map<string, string>> {
  const shortcuts = new Map<string, string>();
  const lengths = new Set<number>();
  const add = (key: string, value = SCRIPT): void => {
    // The longest key wins, so none may extend the key of an earlier rule.
    if ([...lengths].some((length) => shortcuts.has(key.slice(0, length)))) return;
    shortcuts.set(key, value);
    lengths.add(key.length);
  };
  for (const rule of candidates) {
    for (const form of formsOfPath(rule.path)) {
      if (PLAIN_TEXT.test(form.text)) add(keyOf(form), shortcutOf(rule, form, slotOf));
      else add('');
    }
    yield;
  }
  add('');
  return shortcuts;
}

/** The backend that gets every request of a rule, if it needs no server name from the script. */
export function soleBackendOf({ conditions, action }: Rule): Backend | undefined {
  if (action.type !== 'forward' || conditions.length > 0) return undefined;
  const [target, ...others] = action.targets.filter(({ weight }) => weight > 0);
  if (others.length > 0 || target?.filters?.length) return undefined;
  return target?.backend?.tls?.serverName === undefined ? target?.backend : undefined;
}

const keyOf = ({ text, isWhole }: PathForm): string =>
  hex(text.toLowerCase()) + (isWhole ? '$' : '');

function formsOfPath({ type, value }: PathMatch): readonly PathForm[] {
  if (type === 'regex') return formsOf(value);
  if (type !== 'prefix' || value === '/') return [{ text: '/', groups: [] }];
  return [
    { text: value, isWhole: true, groups: [] },
    { text: `${value}/`, groups: [] },
  ];
}

function shortcutOf(rule: Rule, form: PathForm, slotOf: (backend: Backend) => string) {
  const backend = soleBackendOf(rule);
  if (backend === undefined || form.groups === undefined) return undefined;
  let [rewrite, timeoutMs, bodyBytes] = ['', '', ''];
  for (const filter of rule.filters) {
    if (filter.type === 'rewrite-path' && rewrite === '') {
      const { put, strip } = rewriteOf(filter.path, rule.path, form) ?? {};
      if (put === undefined || !PLAIN_TEXT.test(put)) return undefined;
      rewrite = strip === undefined ? `${put} ` : `${put} ${strip} `;
    } else if (filter.type === 'timeout' && filter.ms > 0 && filter.ms <= TIMEOUT_MS_MAX) {
      timeoutMs = `${Math.ceil(filter.ms)}`;
    } else if (
      filter.type === 'body-limit' &&
      bodyBytes === '' &&
      Number.isSafeInteger(filter.bytes)
    ) {
      bodyBytes = `${filter.bytes}`;
    } else {
      return undefined;
    }
  }
  return [slotOf(backend), base64(rule.source), base64(rewrite), timeoutMs, bodyBytes].join('|');
}

/**
 * Computes the rewrite of a path in the same way as `path_of` in changes.lua. Undefined if it has
 * to be left to the script.
 */
function rewriteOf(change: PathChange, path: PathMatch, form: PathForm): Rewrite | undefined {
  if (change.type === 'prefix' && path.type !== 'prefix') return undefined;
  const { put, strip } =
    (change.type === 'full'
      ? expand(change.value, form)
      : replacePrefix(change.value.replace(/\/$/, ''), form)) ?? {};
  if (put === undefined) return undefined;
  // The result gets a leading slash if it lacks one. With an empty `put` that depends on the rest
  // of the path, which is known not to start with a slash only if `strip` ends with one.
  if (put === '' && strip?.endsWith('/') === false) return undefined;
  return { put: put.startsWith('/') ? put : `/${put}`, ...(strip !== undefined && { strip }) };
}

const replacePrefix = (put: string, { text, isWhole }: PathForm): Rewrite =>
  isWhole ? { put } : { put: `${put}/`, strip: text };

/** Undefined unless the template is a text, perhaps followed by the rest of the path. */
function expand(template: Template, { text, groups = [] }: PathForm): Rewrite | undefined {
  let put = '';
  for (const [index, part] of template.entries()) {
    if (typeof part === 'string') {
      put += part;
      continue;
    }
    if (!('group' in part) || part.group === 0) return undefined;
    const group = groups[part.group - 1];
    put += group?.text ?? '';
    if (group?.hasRest) return index === template.length - 1 ? { put, strip: text } : undefined;
  }
  return { put };
}
