/** Asks Docker for the facts that the message of a failed pull lacks. */

import type Docker from 'dockerode';
import { withDeadline } from '../../../../../src/lib/async.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { parseImageName } from '../../../../../src/resources/core/pod/image-name.ts';
import type { PullOutcome, RegistryAuth } from '../../ports.ts';
import {
  type FailedPull,
  isIncomplete,
  isServerError,
  outcomeOfFailedPull,
  proxyOfPull,
  viaProxy,
} from '../pull-failure.ts';
import { dockerInfo } from './containerd-store.ts';
import { dockerMessage, statusCodeOf } from './docker-errors.ts';

type Failure = Omit<FailedPull, 'proxy'> & {
  readonly name: string;
  readonly auth: RegistryAuth | undefined;
};
type Bounds = { readonly clock: Clock; readonly signal: AbortSignal };

const ASK_MS = 20_000;
/** Short, because the reason changes no outcome, and Skein may have no way to the registry. */
const REASON_MS = 5_000;

/** Rejects only when the signal fires. */
export async function explainPull(
  docker: Docker,
  failure: Failure,
  bounds: Bounds,
): Promise<PullOutcome> {
  const proxy = await dockerProxyFor(docker, failure.name, bounds);
  const first = outcomeOfFailedPull({ ...failure, proxy });
  const isSettled = first.kind === 'unreachable' && failure.answered;
  if (isSettled || !isIncomplete(failure.message)) {
    return withLoginChecked(docker, failure, first, bounds);
  }
  // The second message is never quoted. A pod's registry may redirect Docker to an internal server,
  // and Docker words that server's body like a registry's reason.
  const message = await askAgain(docker, failure, bounds);
  if (message === undefined) return first;
  const second = outcomeOfFailedPull({ message, proxy, answered: false });
  if (second.kind === 'refused') {
    const reason = await askForReason(failure, bounds);
    return {
      ...second,
      message: reason ? `${first.message}; asked again: ${reason}` : first.message,
    };
  }
  // The first answer has come, so silence or a rate limit now does not explain that answer.
  if (!second.answered || second.limited) return first;
  const via = viaProxy('Docker', proxy);
  const said = `${first.message}; asked again, Docker got a web page or a server error${via}`;
  return withLoginChecked(docker, { ...failure, message }, { ...second, message: said }, bounds);
}

/** The `host:port` of the proxy that Docker uses for an image's registry, if Docker tells one. */
export function dockerProxyFor(
  docker: Docker,
  name: string,
  bounds: Bounds,
): Promise<string | undefined> {
  return attempt(bounds, ASK_MS, async (signal) => {
    const { HttpsProxy, NoProxy } = await dockerInfo(docker, signal);
    return proxyOfPull(name, { httpsProxy: HttpsProxy, noProxy: NoProxy });
  });
}

/** If the registry accepts the login, its own server error is not caused by the credentials. */
async function withLoginChecked(
  docker: Docker,
  { name, auth, message }: Failure,
  outcome: PullOutcome,
  bounds: Bounds,
): Promise<PullOutcome> {
  if (outcome.kind !== 'unreachable' || !outcome.mayBeProvoked) return outcome;
  if (auth === undefined || !isServerError(message)) return outcome;
  const login = { ...auth, serveraddress: parseImageName(name)?.registry };
  const accepted = await attempt(bounds, ASK_MS, (abortSignal) =>
    docker.checkAuth({ ...login, abortSignal }),
  );
  return { ...outcome, mayBeProvoked: accepted === undefined };
}

function askForReason({ name, auth }: Failure, bounds: Bounds): Promise<string | undefined> {
  return attempt(bounds, REASON_MS, async (signal) => {
    const { askRegistry } = await import('../../images/registries/refusal-reason.ts');
    const { error } = await askRegistry(name, auth, signal);
    return error?.verdict === 'refusal' ? error.detail : undefined;
  });
}

/**
 * Resolves with Docker's message if it cannot inspect the image at its registry. Unlike a pull into
 * the containerd store, that call quotes the body of the answer.
 */
function askAgain(
  docker: Docker,
  { name, auth }: Failure,
  bounds: Bounds,
): Promise<string | undefined> {
  const ask = (abortSignal: AbortSignal) =>
    new Promise<string | undefined>((resolve) => {
      // Not the library's own call, which takes no signal.
      const call = {
        path: `/distribution/${name}/json`,
        method: 'GET',
        statusCodes: { 200: true },
      };
      docker.modem.dial({ ...call, authconfig: auth, abortSignal }, (error: unknown) =>
        resolve(statusCodeOf(error) === undefined ? undefined : dockerMessage(error)),
      );
    });
  return attempt(bounds, ASK_MS, ask);
}

/** Resolves with undefined if `ask` fails or is late. Rejects only when the signal fires. */
function attempt<T>(
  bounds: Bounds,
  deadlineMs: number,
  ask: (signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const what = 'explaining a failed pull';
  return withDeadline(ask, { ...bounds, deadlineMs, what }).catch(() => {
    bounds.signal.throwIfAborted();
    return undefined;
  });
}
