/**
 * Output of commands: plain text tables like those of kubectl, secrets (kubeconfigs, tokens, keys),
 * and untrusted text, whose control characters are escaped.
 */

import { fchmodSync, fstatSync } from 'node:fs';
import type { ObjectRef } from '../contracts/diagnostics.ts';
import { messageOf } from '../lib/errors.ts';

/** How the commands of each program are rewritten in a message. */
export type Rewriters = Readonly<Record<'skein' | 'kubectl', (text: string) => string>>;

const STANDARD_OUTPUT = 1;
const FOR_OTHERS = 0o077;

/** Control characters, line separators, and the marks that reorder text. */
const UNPRINTABLE = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

let rewriters: Rewriters | undefined;

/** Returns the lines of a table; undefined cells show as `-`. */
export function formatTable(
  header: readonly string[],
  rows: readonly (readonly (string | number | undefined)[])[],
): string {
  const texts = [header, ...rows.map((row) => row.map((cell) => String(cell ?? '-')))];
  const widths = header.map((_, column) =>
    Math.max(...texts.map((row) => (row[column] ?? '').length)),
  );
  return texts
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

/**
 * Prints a secret. If standard output is a file (`skein kubeconfig > file`), which the shell has
 * created readable for all users, its mode is changed to 0600. If that fails, a warning goes to
 * standard error.
 */
export function printSecret(text: string): void {
  try {
    const stats = fstatSync(STANDARD_OUTPUT);
    if (stats.isFile() && (stats.mode & FOR_OTHERS) !== 0) {
      fchmodSync(STANDARD_OUTPUT, stats.mode & 0o700);
    }
  } catch (error) {
    process.stderr.write(`others may read this file, which holds a secret: ${messageOf(error)}\n`);
  }
  process.stdout.write(text);
}

/** Prints a line of the result to standard output. */
export function say(line: string): void {
  sayVerbatim(pasteable(line));
}

/** As `say`, for a result that quotes logs or manifests, whose commands must stay as they are. */
export function sayVerbatim(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Prints progress or a warning to standard error; standard output is for results. */
export function sayAside(line: string): void {
  process.stderr.write(`${pasteable(line)}\n`);
}

/**
 * Returns a message with its `skein` commands as this user has to type them: see pasteable.ts.
 * `say`, `sayAside` and errors do this by themselves.
 */
export function pasteable(text: string): string {
  return rewriters?.skein(text) ?? text;
}

/**
 * Adds the user's choice of the cluster to the kubectl commands in `advice`. Pass only Skein's own
 * words: a text that quotes a user's manifest or program would be misquoted.
 */
export function pasteableKubectl(advice: string): string {
  return rewriters?.kubectl(advice) ?? advice;
}

/** Until `main.ts` calls this, messages are printed as they are written. */
export function setPasteable(given: Rewriters | undefined): void {
  rewriters = given;
}

/**
 * How the user calls this program in a shell: `skein`, or a quoted path. The launcher script sets
 * SKEIN_COMMAND.
 */
export function programName(): string {
  return process.env['SKEIN_COMMAND'] || 'skein';
}

/** True after `sudo skein ...`, but not in a shell that sudo has started. */
export function isUnderSudo(): boolean {
  return /^\S*\bskein /.test(process.env['SUDO_COMMAND'] ?? '');
}

/** Escapes control characters, so that untrusted text is safe to print to a terminal. */
export function escapeControls(text: string): string {
  return text.replace(
    UNPRINTABLE,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** As `escapeControls`, but keeps tabs: a container's output uses them to indent stack traces. */
export function escapeAllButTabs(line: string): string {
  return line.split('\t').map(escapeControls).join('\t');
}

/**
 * Returns JSON that is safe to print to a terminal. `JSON.stringify` alone does not escape the C1
 * control characters.
 */
export function toJson(answer: object): string {
  return escapeControls(JSON.stringify(answer));
}

/** `Service shop/web`, `Node a`. */
export function describeObject({ kind, namespace, name }: ObjectRef): string {
  return `${kind} ${namespace ? `${namespace}/` : ''}${name}`;
}

/** `1 byte`, `2 bytes`. */
export const plural = (count: number, one: string, many = `${one}s`): string =>
  `${count} ${count === 1 ? one : many}`;

/** Formats a size in bytes with a unit. */
export function humanBytes(bytes: number): string {
  if (bytes < 1024) return plural(bytes, 'byte');
  if (bytes < 1024 ** 2) return `${(bytes / 1024).toFixed(1)} KiB`;
  if (bytes < 1024 ** 3) return `${(bytes / 1024 ** 2).toFixed(1)} MiB`;
  return `${(bytes / 1024 ** 3).toFixed(1)} GiB`;
}
