/**
 * Turns helm's standard error into the message of a condition. Secret values are redacted, because
 * more people may read the condition than the Secrets. Pure.
 */

import { SandboxError } from '../../../../extension/sandbox.ts';
import { type Redactor, redactorOf } from '../../../../extension/secrecy/redactor.ts';
import { secretValuesOf } from '../../../../extension/secrecy/secret-words.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { atOnce } from '../../../../lib/event-loop/time-budget.ts';
import { inspectionRemedy } from '../../../../lib/outbound/programs.ts';
import type { Desired } from '../desired.ts';

const READ_CHARACTERS_MAX = 8_000;
const SHOWN_CHARACTERS_MAX = 700;
/**
 * Finds where the cause begins, after warnings and progress lines. `helm repo update` prints the
 * cause before its `Error:` line.
 */
const CAUSE = /Unable to get an update|(?<=^Error: )/m;
/**
 * Matches the names that `releaseRun` gives to values files. A file of the chart with such a name
 * does not match, since helm prints its folder before it.
 */
const VALUES_FILE = /(?<= )values-(\d+)\.yaml/g;

/**
 * One line of limited length, without secret words and without passwords in URLs. The default of
 * `redact` collects its words without a pause, which suits only a command.
 */
export function errorText(
  stderr: string,
  desired: Desired,
  redact: Redactor = redactorOf(atOnce(secretValuesOf(givenSecretsOf(desired)))),
): string {
  const line = redact(stderr.slice(Math.max(0, stderr.search(CAUSE))))
    .slice(0, READ_CHARACTERS_MAX)
    .replace(VALUES_FILE, (file, number) => desired.values[number - 1]?.origin ?? file)
    .replace(/:\/\/[^\s/]+@/g, '://***@')
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim();
  return line.length > SHOWN_CHARACTERS_MAX ? `${line.slice(0, SHOWN_CHARACTERS_MAX)}...` : line;
}

/**
 * Throws `error`. If helm has failed on its way to a server, the message names the hop: helm itself
 * knows only the proxy on loopback.
 */
export function withNetworkCause(error: unknown): never {
  if (!(error instanceof SandboxError)) throw error;
  const { outage, proxy } = error.network;
  if (outage) throw new SkeinError('command-failed', outage.message, { cause: outage });
  const untrusted = /x509: certificate signed by unknown authority/.exec(error.message)?.[0];
  if (!untrusted || !proxy) throw error;
  const remedy = `${inspectionRemedy(proxy)}, and to repoCA if that is set`;
  throw new SkeinError('command-failed', `${untrusted} (${remedy})`, { cause: error });
}

/** The secret values and the password that helm is given, as one text of YAML. */
export function givenSecretsOf({ values, access, spec, secrecy }: Desired): string {
  const others = [access.auth['password'], secrecy.isSetSecret && spec.set];
  const files = values.filter(({ isSecret }) => isSecret).map(({ text }) => text);
  return [JSON.stringify(others), ...files].join('\n---\n');
}
