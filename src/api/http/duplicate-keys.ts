/**
 * Finds duplicate keys in a JSON text, which JSON.parse silently merges. Only called on texts that
 * have been parsed already, so the scanner relies on their being well-formed.
 */

/** Most duplicates reported; the rest adds nothing. */
export const DUPLICATES_MAX = 100;

type Frame = {
  /** Keys of an object so far; undefined for arrays. */
  readonly keys: Set<string> | undefined;
  /** Current key or index. */
  at: string | number;
  /** The paths of unknown fields that lie below this object or array, without its own path. */
  readonly unknown: readonly string[];
  /** True within an unknown field, which Go skips. */
  readonly isSkipped: boolean;
};

export type BadField = { readonly kind: 'duplicate' | 'unknown'; readonly path: string };

/** Paths of duplicate fields in upstream's form: `metadata.labels`, `spec.containers[0].image`. */
export const duplicateKeys = (text: string): readonly string[] =>
  badFields(text, []).map(({ path }) => path);

/** The duplicate fields and those at the paths `unknown`, each once, in the order of the text. */
export function badFields(text: string, unknown: readonly string[]): readonly BadField[] {
  const found = new Map<string, BadField>();
  let reports = 0;
  const stack: Frame[] = [];
  const root = unknown.map((path) => `.${path}`);
  let expectKey = false;
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    if (code === 0x22) {
      const end = endOfString(text, index);
      const top = stack[stack.length - 1];
      if (expectKey && top?.keys !== undefined && !top.isSkipped) {
        top.at = keyOf(text, index, end);
        const kind = below(top).includes('') ? 'unknown' : top.keys.has(top.at) && 'duplicate';
        if (kind && reports++ < DUPLICATES_MAX) {
          const path = pathOf(stack);
          found.set(path, { kind, path });
        }
        top.keys.add(top.at);
      }
      expectKey = false;
      index = end;
    } else if (code === 0x7b || code === 0x5b) {
      const top = stack[stack.length - 1];
      const rest = top === undefined ? root : below(top);
      const isSkipped = top?.isSkipped === true || rest.includes('');
      expectKey = code === 0x7b;
      stack.push({ keys: expectKey ? new Set() : undefined, at: 0, unknown: rest, isSkipped });
    } else if (code === 0x7d || code === 0x5d) {
      stack.pop();
      expectKey = false;
    } else if (code === 0x2c) {
      const top = stack[stack.length - 1];
      if (top === undefined) continue;
      expectKey = top.keys !== undefined;
      if (typeof top.at === 'number') top.at++;
    }
  }
  return [...found.values()];
}

/** What is left of the unknown paths that lead through the frame's current member. */
function below({ unknown, at }: Frame): readonly string[] {
  if (unknown.length === 0) return unknown;
  const step = typeof at === 'number' ? `[${at}]` : `.${at}`;
  return unknown.flatMap((rest) => (rest.startsWith(step) ? rest.slice(step.length) : []));
}

/** Index of the closing quote of the string that opens at `start`. */
function endOfString(text: string, start: number): number {
  let end = text.indexOf('"', start + 1);
  while (end > 0 && isEscaped(text, end)) end = text.indexOf('"', end + 1);
  return end < 0 ? text.length : end;
}

function isEscaped(text: string, index: number): boolean {
  let slashes = 0;
  while (text.charCodeAt(index - 1 - slashes) === 0x5c) slashes++;
  return slashes % 2 === 1;
}

function keyOf(text: string, start: number, end: number): string {
  const raw = text.slice(start + 1, end);
  return raw.includes('\\') ? String(JSON.parse(`"${raw}"`)) : raw;
}

function pathOf(stack: readonly Frame[]): string {
  let path = '';
  for (const { at } of stack) {
    if (typeof at === 'number') path += `[${at}]`;
    else path += path === '' ? at : `.${at}`;
  }
  return path;
}
