/**
 * Redacts one file of the archive. JSON is parsed, redacted field by field and written again, so
 * that only decoded text is searched. Pure.
 */

import { parseJson } from '../../../lib/exact-json.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { credentialVariableOf, isCredentialFlag, isCredentialName } from './credential-names.ts';
import { credentialSpans, spansOfForms } from './credentials.ts';
import { type KnownValues, kindOfField, type TextKind } from './known-values.ts';
import { LEFT_OUT } from './outline.ts';

type Rules = {
  readonly known: KnownValues;
  /** The kind of all texts in the file. Default: the kind depends on the field. */
  readonly kind?: TextKind;
  /** The results for the file's facts and field names, most of which repeat in every line. */
  readonly facts: Map<string, string>;
};

const REDACTED = '[redacted]';
/** Anything that is nested deeper is redacted whole. A worker's files are not trusted. */
const DEPTH_MAX = 64;
/** The fields of Kubernetes' objects that refer to Secrets or tokens, and have none themselves. */
const REFERENCES = new Set(['secret', 'imagePullSecrets', 'serviceAccountToken']);
/** The entries of a ResourceQuota that count Secrets. */
const QUOTAS = new Set(['secrets', 'count/secrets']);
/** The files that quote no application's settings. Their addresses and paths must stay readable. */
const FACTS_FILE =
  /\/(settings\.json|(machine|network|nftables|docker|containerd)\.txt|kernel\.log)$/;
/** The time, host and program with which journalctl begins a line. */
const JOURNAL_PREFIX = /^\S+ \S+ [\w.@-]+\[\d+\]: /;

/**
 * Patterns for error messages that quote fields which `outline.ts` leaves out. Such messages appear
 * in events, and in the logs of Skein and the runtime. The text of the first group is kept. No pattern
 * reads past the start of its next match, so matching takes linear time.
 */
const QUOTATIONS: readonly RegExp[] = [
  // runc's errors for a command line written as one word, and for a variable with a binary value.
  /(\bexec: )\\*"(?:(?!exec: \\*").){1,16384}?(?=: (?:executable file not found|no such file|permission denied|(?:is|not) a directory|file name too long))/g,
  /(contain null\(\\+x00\): )(?:(?!contain null).){1,16384}?(?=: unknown)/g,
  // crun's errors for such a command line.
  /(\bexecutable file `)(?:(?!executable file `).){1,16384}?(?=` not found)/g,
  /(\bopen `)(?:(?!open `).){1,16384}?(?=`: (?:Not a directory|File name too long))/g,
  /(\bSubPath `)[^`\n]+/g,
  // The errors of Go's HTTP client, which quote the URL. The errors of lifecycle hooks imitate
  // them.
  /(\b(?:Get|Head|Post|Put) \\*"https?:\/\/[^\s/"]+\/)(?:[^\s"\\]|\\+u)+/g,
  // The YAML error of Helm and kustomize for a password that begins with an asterisk.
  /(\bunknown anchor ')[^'\s"]+/g,
];

/** `path` is the file's path in the archive. A part that is no valid JSON is redacted as text. */
export function redactFile(path: string, text: string, known: KnownValues): string {
  const kind = FACTS_FILE.test(path) ? 'facts' : 'message';
  const rules: Rules = { known, facts: new Map(), ...(!path.startsWith('objects/') && { kind }) };
  const whole = path.endsWith('.json') ? parsed(text) : undefined;
  if (whole !== undefined) return JSON.stringify(redactValue(whole, rules), null, 2);
  const parts: string[] = [];
  // Lines of free text are redacted together, since a private key spans several.
  let free: string[] = [];
  const endFreeText = (): void => {
    if (free.length > 0) parts.push(redactText(free.join('\n'), known, kind));
    free = [];
  };
  for (const line of text.split('\n')) {
    const prefix = line.startsWith('{') ? '' : (JOURNAL_PREFIX.exec(line)?.[0] ?? '');
    const record = parsed(line.slice(prefix.length));
    if (record === undefined) {
      free.push(line);
      continue;
    }
    endFreeText();
    parts.push(redactText(prefix, known, 'facts') + JSON.stringify(redactValue(record, rules)));
  }
  endFreeText();
  return parts.join('\n');
}

function parsed(text: string): unknown {
  try {
    return /^[{[]/.test(text) ? parseJson(text) : undefined;
  } catch {
    return undefined;
  }
}

function redactValue(value: unknown, rules: Rules, { field = '', depth = 0 } = {}): unknown {
  const { known } = rules;
  if (isCredential(value, field, rules)) return REDACTED;
  if (typeof value === 'string') return redactString(value, field, rules);
  if (typeof value === 'number' || typeof value === 'bigint')
    return redactFact(String(value), rules) === String(value) ? value : REDACTED;
  if (typeof value !== 'object' || value === null) return value;
  if (depth > DEPTH_MAX) return REDACTED;
  // A Secret's JSON may have been logged as fields, each of which is too short to be known.
  if (rules.kind === 'message' && isFlat(value) && known.isSecret(JSON.stringify(value)))
    return REDACTED;
  const inner = (item: unknown, name: string) =>
    redactValue(item, rules, { field: name, depth: depth + 1 });
  if (!isRecord(value))
    return (value as unknown[]).map((item, at, items) => {
      // A list may be a command line or an environment, whose items are whole values.
      if (isCredentialFlag(items[at - 1])) return REDACTED;
      const variable = credentialVariableOf(item);
      return inner(variable === undefined ? item : variable + REDACTED, field);
    });
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [
      redactFact(name, rules),
      // The value of a variable is as secret as its name suggests.
      inner(item, name === 'value' && typeof value['name'] === 'string' ? value['name'] : name),
    ]),
  );
}

/** A switch, an empty value and a value that is left out have nothing to hide. */
function isCredential(value: unknown, field: string, { kind }: Rules): boolean {
  if (typeof value === 'boolean' || value === null || value === '' || value === LEFT_OUT)
    return false;
  if (!isCredentialName(field)) return false;
  const isOutline = kind === undefined;
  if (typeof value === 'object') return !(isOutline && REFERENCES.has(field));
  return !(isOutline && QUOTAS.has(field) && /^\d+k?$/.test(String(value)));
}

const isFlat = (value: object): boolean =>
  Object.values(value).every((item) => typeof item !== 'object');

function redactString(text: string, field: string, rules: Rules): string {
  if (text === '' || text === LEFT_OUT) return text;
  const kind = rules.kind ?? kindOfField(field, text);
  return kind === 'facts' ? redactFact(text, rules) : redactText(text, rules.known, kind);
}

function redactFact(text: string, { known, facts }: Rules): string {
  const redacted = facts.get(text) ?? redactText(text, known, 'facts');
  facts.set(text, redacted);
  return redacted;
}

function redactText(text: string, known: KnownValues, kind: TextKind): string {
  // Search the original text for both values and patterns. Replacing the matches of one kind
  // first could break up a match of the other kind, and leave the rest of it visible.
  const spans = [
    ...known.spansIn(text, kind),
    ...credentialSpans(text),
    ...spansOfForms(text, QUOTATIONS),
  ];
  const parts: string[] = [];
  let done = 0;
  for (const [start, end] of spans.sort(([one], [other]) => one - other)) {
    if (start >= done) parts.push(text.slice(done, start), REDACTED);
    done = Math.max(done, end);
  }
  return parts.join('') + text.slice(done);
}
