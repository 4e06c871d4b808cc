/** The ways in which reading a repository fails. */

import { SkeinError } from '../../../lib/errors.ts';

/** Each value can be used as the reason of a condition. */
export type CheckoutReason =
  /** The URL or the name of the ref is invalid. */
  | 'InvalidSource'
  | 'InvalidSecret'
  | 'ProgramMissing'
  | 'Unreachable'
  /** The server's certificate or host key is not the expected one. */
  | 'ServerUntrusted'
  | 'AccessDenied'
  | 'RepositoryNotFound'
  | 'RefNotFound'
  | 'Unsigned'
  | 'TooLarge'
  | 'TooSlow'
  /** A path is missing, or is a submodule, a pointer of LFS or a link that cannot be followed. */
  | 'InvalidContent'
  | 'DecryptionFailed'
  | 'BuildFailed'
  | 'GitFailed';

/** The reasons that are not retryable, because the same input would fail in the same way. */
const LASTING: ReadonlySet<CheckoutReason> = new Set([
  'InvalidSource',
  'InvalidSecret',
  'Unsigned',
  'TooLarge',
  'InvalidContent',
  'DecryptionFailed',
  'BuildFailed',
]);
const PROBLEM_LENGTH_MAX = 600;

/**
 * Its texts are one line each, and hold no secret. It is `retryable` if another try may succeed with
 * the same commit, settings and Secrets.
 */
export class CheckoutError extends SkeinError {
  override readonly name = 'CheckoutError';
  readonly reason: CheckoutReason;
  readonly problem: string;
  readonly remedy: string;

  constructor(reason: CheckoutReason, problem: string, remedy: string) {
    const line = printable(problem, PROBLEM_LENGTH_MAX);
    const retryable = !LASTING.has(reason);
    super(retryable ? 'command-failed' : 'config-invalid', `${line}; ${remedy}`, { retryable });
    this.reason = reason;
    this.problem = line;
    this.remedy = remedy;
  }
}

/** A repository's or a server's text in one line, without control characters. */
export function printable(text: string, lengthMax: number): string {
  return text
    .slice(0, lengthMax)
    .toWellFormed()
    .replace(/[\p{Cc}\p{Cf}\s]+/gu, ' ')
    .trim();
}
