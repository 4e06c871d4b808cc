/**
 * Finds the facts that containerd's message about a failed pull lacks. containerd asks for the
 * manifest with HEAD, and so has no body to quote. Skein therefore asks the registry itself.
 */

import { withDeadline } from '../../../../../../src/lib/async.ts';
import { outcomeOfError } from '../../../images/attempts.ts';
import type { RegistryAnswer } from '../../../images/registries/refusal-reason.ts';
import type { PullOutcome, RegistryAuth } from '../../../ports.ts';
import {
  isIncomplete,
  isServerError,
  outcomeOfFailedPull,
  proxyOfPull,
  viaProxy,
} from '../../pull-failure.ts';
import { daemonProxy } from '../daemon-process.ts';
import type { NativeApi } from './native-api.ts';

type Failure = {
  readonly name: string;
  readonly auth: RegistryAuth | undefined;
  readonly message: string;
  readonly answered: boolean;
};

const LOGIN_FAILED = 'failed to authorize: ';
const RUNTIME = 'containerd';
/** Short, because Skein may have no way to the registry. */
const ASK_MS = 5_000;

/** Rejects only when the signal fires. */
export async function explainPull(
  api: NativeApi,
  failure: Failure,
  signal: AbortSignal,
): Promise<PullOutcome> {
  const { name, auth, message, answered } = failure;
  const proxy = proxyOfPull(name, await daemonProxy(api.cri, signal));
  const first = outcomeOfFailedPull({ message, answered, proxy, runtime: RUNTIME });
  if (first.kind === 'unreachable') {
    // containerd posts the credentials to the token service, which may drop the connection for odd ones.
    if (auth !== undefined && !first.answered && message.includes(LOGIN_FAILED))
      return { ...first, mayBeProvoked: true };
    if (!first.mayBeProvoked || auth === undefined || !isServerError(message)) return first;
    // If the registry accepts the login, its own server error is not caused by the credentials.
    return { ...first, mayBeProvoked: !(await ask(api, failure, signal))?.isLoggedIn };
  }
  const error = isIncomplete(message) ? (await ask(api, failure, signal))?.error : undefined;
  if (error === undefined) return first;
  const second = outcomeOfError(error);
  if (second.kind === 'refused')
    return { ...first, message: `${first.message}; asked again: ${error.detail}` };
  // The first answer has come, so silence or a rate limit does not explain that answer. Of a proxy's
  // own answers, only a block by the proxy that containerd uses too explains it.
  const isBlocked = error.proxy === proxy && error.status === 403;
  if (error.kind !== 'answered' || second.limited || (error.hop !== 'server' && !isBlocked))
    return first;
  return { ...second, message: `${first.message}; asked again: ${second.message}` };
}

/** The outcome of a pull that was given up. */
export async function explainSilence(
  api: NativeApi,
  failure: Failure,
  signal: AbortSignal,
): Promise<PullOutcome> {
  const proxy = proxyOfPull(failure.name, await daemonProxy(api.cri, signal));
  return {
    kind: 'unreachable',
    message: failure.message + viaProxy(RUNTIME, proxy),
    answered: failure.answered,
  };
}

async function ask(
  { clock }: NativeApi,
  { name, auth }: Failure,
  signal: AbortSignal,
): Promise<RegistryAnswer | undefined> {
  const { askRegistry } = await import('../../../images/registries/refusal-reason.ts');
  const limits = { clock, signal, deadlineMs: ASK_MS, what: 'explaining a failed pull' };
  return withDeadline((inner) => askRegistry(name, auth, inner), limits).catch(
    () => void signal.throwIfAborted(),
  );
}
