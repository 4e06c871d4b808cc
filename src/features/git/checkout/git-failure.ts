/** Classifies the failures of git by its messages, since it has no error codes for them. Pure. */

import type { SandboxError } from '../../../extension/sandbox.ts';
import { inspectionRemedy } from '../../../lib/outbound/programs.ts';
import { CheckoutError, type CheckoutReason } from './checkout-error.ts';
import { type Limits, MIB } from './limits.ts';

/** A run that has used a server. */
type Online = {
  /** Replaces the usual remedy for a server that cannot be reached. */
  readonly linkRemedy?: string | undefined;
};

const LINK = "check the URL and this node's link to the server";
/** The first that matches counts. */
const KINDS: readonly (readonly [RegExp, CheckoutReason, problem: string, remedy: string])[] = [
  [
    /Host key verification failed/,
    'ServerUntrusted',
    "the server's host key is not in known_hosts",
    'find out whether it has changed, and only then update known_hosts in the Secret',
  ],
  [
    /Load key |(client|local) (cert|key)|X509 key|private key file|certificate (verify locations|file)|SSL CA cert/i,
    'InvalidSecret',
    'a key or certificate of the Secret cannot be read',
    'give certificates in PEM, and an SSH key as ssh-keygen writes it',
  ],
  [
    /certificate (verif|problem|subject)|server verification failed|no alternative certificate/i,
    'ServerUntrusted',
    "the server's certificate is not trusted",
    "put its CA into the Secret as ca.crt, and check the host name and this node's clock",
  ],
  [
    /could not read Username|Authentication failed|Permission denied|returned error: 40[13]|certificate (is )?required/i,
    'AccessDenied',
    'the server has refused access',
    'check the URL, and that the Secret has credentials that may read this repository',
  ],
  [
    /returned error: 30\d/,
    'RepositoryNotFound',
    'the server redirects to another URL',
    'give that URL; often it ends in .git',
  ],
  [
    /dumb http|is this a git repository/,
    'RepositoryNotFound',
    "the server does not speak git's smart protocol at this URL",
    'give the URL for cloning; a plain web server needs git-http-backend',
  ],
  [
    /repository.{0,2100} not found|not appear to be a git repo|could not be found/i,
    'RepositoryNotFound',
    'the server has no such repository, or hides it',
    'check the URL and the credentials',
  ],
  [
    /find remote ref|expected commit type/,
    'RefNotFound',
    'the ref is gone, or names no commit',
    'push it, or correct its name',
  ],
  [
    /unable to access|ssh: |Connection |timed out|Timeout|RPC failed|hung up|early EOF|unexpected disconnect/,
    'Unreachable',
    'the server cannot be reached',
    LINK,
  ],
];
const TOO_LARGE =
  /File size limit|File too large|No space left|over limit|Out of memory|exceeds maximum/i;
/**
 * Lines that are dropped from git's message. `remote:` lines quote the body of an HTTP error, which
 * could come from any service that the node can reach.
 */
const UNQUOTED = /^(remote:|hint:|warning:|Please make sure|and the repository exists)/i;
const COMPLAINT_LENGTH_MAX = 8192;

/** Turns a failed run of git into a CheckoutError. */
export function failureOf(error: SandboxError, limits: Limits, online?: Online): CheckoutError {
  const { outage, proxy } = error.network;
  if (outage !== undefined) {
    const remedy =
      outage.hop === 'proxy' ? 'check the proxy, and that it admits this server' : LINK;
    return new CheckoutError('Unreachable', outage.message, remedy);
  }
  const link = online?.linkRemedy ?? LINK;
  const lines = error.message
    .slice(-COMPLAINT_LENGTH_MAX)
    .split('\n')
    // If the text was cut, drop its first line, which may have lost its `remote:` prefix.
    .slice(error.message.length > COMPLAINT_LENGTH_MAX ? 1 : 0)
    .filter((line) => line.trim() && !UNQUOTED.test(line));
  const complaint = lines.join('\n');
  if (error.limit === 'time' && online) {
    const via = proxy ? ` through the proxy ${proxy}` : '';
    return new CheckoutError('Unreachable', `the server has not answered${via} in time`, link);
  }
  if (error.limit === 'time') return tooSlow('git has not unpacked the commit');
  if (error.limit === 'output' || TOO_LARGE.test(complaint)) return tooLarge(limits);
  const kind = online && KINDS.find(([pattern]) => pattern.test(complaint));
  if (kind?.[1] === 'ServerUntrusted' && proxy)
    return new CheckoutError(kind[1], kind[2], `${inspectionRemedy(proxy)}; otherwise ${kind[3]}`);
  if (kind && kind[1] !== 'Unreachable') return new CheckoutError(kind[1], kind[2], kind[3]);
  // Remove user names, and durations, which would change the status at each retry.
  const quoted = (lines[0] ?? '').replace(
    /[^\s/']+@| after \d+ m\w+|^(error|fatal): (unable to access '[^']*': )?/g,
    '',
  );
  if (kind) return new CheckoutError(kind[1], `${kind[2]}: ${quoted}`, link);
  return new CheckoutError('GitFailed', `git has failed: ${quoted}`, 'try to clone it by hand');
}

/** One error names all size limits, since git does not say which of them was exceeded. */
export function tooLarge({ packBytesMax, treeBytesMax, entriesMax }: Limits): CheckoutError {
  return new CheckoutError(
    'TooLarge',
    `a commit may have ${entriesMax} files and folders with ${treeBytesMax / MIB} MiB, or ${packBytesMax / MIB} MiB when compressed`,
    'keep the manifests in a repository or branch of their own',
  );
}

/** The error for a run without the network that has exceeded its deadline. */
export function tooSlow(what: string): CheckoutError {
  const remedy = "check the leader's load, or make the repository smaller";
  return new CheckoutError('TooSlow', `${what} in time`, remedy);
}

/** The error for a single file that is needed and is too large. */
export function fileTooLarge(path: string, bytesMax: number): CheckoutError {
  return new CheckoutError('TooLarge', `${path} has more than ${bytesMax / MIB} MiB`, 'split it');
}
