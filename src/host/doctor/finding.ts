/** The result of a check of `skein doctor`. */

import { messageOf } from '../../lib/errors.ts';

export type Finding =
  /** `advice` is an improvement that the user is free to ignore. */
  | { readonly level: 'ok'; readonly detail: string; readonly advice?: string }
  | { readonly level: 'warning' | 'error'; readonly detail: string; readonly remedy: string };

/** A finding for a problem that costs a feature or speed. */
export const warning = (detail: string, remedy: string): Finding => ({
  level: 'warning',
  detail,
  remedy,
});

/** A finding for a problem that keeps the node from starting or working. */
export const failure = (detail: string, remedy: string): Finding => ({
  level: 'error',
  detail,
  remedy,
});

/** Returns the entries of `problems` that are not false, or else one `ok` finding with `detail`. */
export function orElse(problems: readonly (Finding | false)[], detail: string): Finding[] {
  const found = problems.filter((problem) => problem !== false);
  return found.length > 0 ? found : [{ level: 'ok', detail }];
}

/** Splits a message of the form `problem; remedy`, as errors and health checks have them. */
export function fromMessage(level: 'warning' | 'error', message: string, remedy: string): Finding {
  const [, detail = message, own = remedy] = /^(.*); (.*)$/s.exec(message) ?? [];
  return { level, detail, remedy: own };
}

export const isRoot = (): boolean => process.geteuid?.() === 0;

/** The warning for a check that was skipped because it needs root. */
export const notTried = (what: string): Finding =>
  warning(`not tried without root: ${what}`, 'run this again with sudo');

/** The message of a failed command that had these arguments, without the command. */
export function complaintOf(error: unknown, args: readonly string[]): string {
  const [message, end] = [messageOf(error), ` ${args.join(' ')}: `];
  return message.includes(end) ? message.slice(message.indexOf(end) + end.length) : message;
}
