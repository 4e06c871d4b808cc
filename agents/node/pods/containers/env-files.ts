/**
 * Reads the variables of `fileKeyRef` (KEP 3721) from emptyDir volumes. A container wrote the files,
 * so they are not trusted, and no message quotes them.
 */

import { constants, open } from 'node:fs/promises';
import { decodeCharacters } from '../../../../src/lib/decode-text.ts';
import { pathOfOpened } from '../../../../src/lib/linux/open-entry.ts';
import type { EnvVar } from '../../../common/kinds.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import { openAsRoot } from '../volumes/safe-path.ts';
import type { EnvValue } from './env.ts';

type FileKeyRef = NonNullable<NonNullable<EnvVar['valueFrom']>['fileKeyRef']>;

/** `problem`: why a file is not valid. */
type Text = string | undefined | { readonly problem: string };

const FILE_BYTES_MAX = 64 * 1024;
/**
 * The limit for all of one container's values together. The kernel refuses to start a program with
 * a much larger environment.
 */
const VALUES_LENGTH_MAX = 1024 * 1024;
const BLANK_OR_COMMENT = /^[ \t]*(#|$)/;
/** What may follow a value on its line. */
const LINE_END = /^([ \t]*$|[ \t]+#)/;

/** The value of each variable with a `fileKeyRef`. `rootOf`: the path of a mounted emptyDir. */
export async function readEnvFiles(
  { env = [] }: AnyContainer,
  rootOf: (volume: string) => string | undefined,
): Promise<ReadonlyMap<EnvVar, EnvValue>> {
  const values = new Map<EnvVar, EnvValue>();
  let length = 0;
  for (const variable of env) {
    const ref = variable.valueFrom?.fileKeyRef;
    if (ref === undefined) continue;
    const found = await readValue(ref, rootOf(ref.volumeName));
    length += found && 'value' in found ? found.value.length : 0;
    const missing = `the values from env files are larger than ${VALUES_LENGTH_MAX} bytes together`;
    values.set(variable, length > VALUES_LENGTH_MAX ? { missing } : found);
  }
  return values;
}

/**
 * The first value of `key` in lines of `KEY='value'`; undefined if there is none. A value may span
 * lines. As upstream, the text after it is not checked. Pure.
 */
export function findEnvValue(text: string, key: string): Text {
  const lines = text.split(/\r?\n/);
  for (let index = 0; index < lines.length; index++) {
    const line = (lines[index] ?? '').replace(/^[ \t]+/, '');
    if (BLANK_OR_COMMENT.test(line)) continue;
    const refuse = (why: string) => ({ problem: `line ${index + 1}: ${why}` });
    const equals = line.indexOf('=');
    if (equals < 0) return refuse("missing '='");
    const name = line.slice(0, equals);
    if (name === '') return refuse('empty variable name');
    if (/[ \t]$/.test(name)) return refuse("whitespace before '=' is not allowed");
    let rest = line.slice(equals + 1);
    let value = '';
    if (rest.startsWith("'")) {
      for (rest = rest.slice(1); !rest.includes("'"); rest = lines[++index] ?? '') {
        if (index === lines.length - 1) return refuse('unclosed single quote');
        value += `${rest}\n`;
      }
      const end = rest.indexOf("'");
      value += rest.slice(0, end);
      if (!LINE_END.test(rest.slice(end + 1)))
        return refuse('unexpected content after closing quote');
    } else if (rest === '' || !LINE_END.test(rest)) {
      return refuse('value must be enclosed in single quotes');
    }
    if (name === key) return value.includes('\0') ? refuse('value contains a NUL byte') : value;
  }
  return undefined;
}

async function readValue(ref: FileKeyRef, root: string | undefined): Promise<EnvValue> {
  const { volumeName, path, key, optional } = ref;
  if (root === undefined) {
    return { missing: `cannot find the volume "${volumeName}" referenced by FileKeyRef` };
  }
  const text = await readText(root, path).catch(({ code }: NodeJS.ErrnoException) =>
    code === 'ENOENT' ? undefined : { problem: `it cannot be read (${code})` },
  );
  const value = typeof text === 'string' ? findEnvValue(text, key) : text;
  if (typeof value === 'string') return { value };
  if (value === undefined && optional) return undefined;
  const file = `file "${path}" of volume "${volumeName}"`;
  if (text === undefined) return { missing: `couldn't parse env ${file}: it does not exist` };
  if (value) return { missing: `couldn't parse env ${file}: ${value.problem}` };
  return { missing: `environment variable key "${key}" not found in ${file}` };
}

async function readText(root: string, path: string): Promise<Text> {
  await using entry = await openAsRoot(root, path);
  if (!(await entry.stat()).isFile()) return { problem: 'it is not a regular file' };
  // A container that holds a lease on the file would block an ordinary open.
  await using file = await open(pathOfOpened(entry), constants.O_RDONLY | constants.O_NONBLOCK);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(FILE_BYTES_MAX + 1));
  if (bytesRead > FILE_BYTES_MAX) return { problem: `it is larger than ${FILE_BYTES_MAX} bytes` };
  // Not decodeText, which would change a CR within a value.
  return decodeCharacters(buffer.subarray(0, bytesRead)).toWellFormed();
}
