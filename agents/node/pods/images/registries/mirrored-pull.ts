/** Pulls an image from the first endpoint of `registries.yaml` that has it. */

import { withDeadline } from '../../../../../src/lib/async.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { readTextFile } from '../../../../../src/lib/decode-text.ts';
import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';
import {
  type ImageName,
  parseImageName,
} from '../../../../../src/resources/core/pod/image-name.ts';
import type { ContainerRuntime, PullOutcome, RegistryAuth } from '../../ports.ts';
import { outcomeOfStatus, type PullAttempt, tryCredentials } from '../credentials.ts';
import { digestTag, pullName } from '../names.ts';
import type { ImageStore } from '../store.ts';
import { EndpointClient, statusOf, TokenError } from './endpoint-client.ts';
import { type Endpoint, endpointsOf } from './endpoints.ts';
import { parseRegistries, type Registries } from './registries-file.ts';
import { startRelay } from './relay.ts';

export type MirrorDeps = {
  readonly runtime: Pick<ContainerRuntime, 'pull'>;
  readonly store: Pick<ImageStore, 'find' | 'rename'>;
  readonly clock: Clock;
  /** The path of `registries.yaml`. */
  readonly path: string;
};

type Pull = MirrorDeps & PullAttempt & { readonly image: ImageName };

const MANIFEST_TYPES = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.docker.distribution.manifest.v2+json',
].join(', ');
/** A pull-through cache may have to ask its own upstream first. */
const ANSWER_MS = 60_000;
/** Error codes that mean the endpoint did not answer. TLS and HTTP errors are not among them. */
const NO_ANSWER = /^(?:ECONN|EHOST|ENET|EADDR|EAI_|ENOTFOUND|ETIMEDOUT|deadline-exceeded)/;

/** Rejects with config-invalid, which names the file. */
export async function readRegistries(path: string): Promise<Registries> {
  try {
    return parseRegistries(await readTextFile(path));
  } catch (cause) {
    throw new SkeinError('config-invalid', `${path}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Tries each endpoint in turn. The outcome is `refused` only if the image's own registry refused; a
 * mirror's refusal counts as `unreachable`. Rejects with config-invalid, and when the signal fires.
 */
export async function pullMirrored(
  deps: MirrorDeps,
  name: string,
  attempt: PullAttempt,
): Promise<PullOutcome> {
  const image = parseImageName(name);
  if (image === undefined) return { kind: 'refused', message: `${name} is not an image name` };
  const { auths, signal, onProgress } = attempt;
  const messages: string[] = [];
  let isRefused = false;
  let answered = false;
  for (const endpoint of endpointsOf(await readRegistries(deps.path), image, auths)) {
    const outcome = await tryCredentials(endpoint.auths, (auth) =>
      endpoint.isDirect
        ? deps.runtime.pull(pullName(name), auth, signal, onProgress)
        : pullFrom({ ...deps, ...attempt, image }, endpoint, auth),
    );
    if (outcome.kind === 'pulled') return outcome;
    const place = endpoint.isDirect ? '' : `${endpoint.url.href}/${endpoint.repository}: `;
    messages.push(place + outcome.message);
    isRefused ||= outcome.kind === 'refused' && endpoint.mirrorOf === undefined;
    answered ||= outcome.kind === 'refused' || outcome.answered === true;
  }
  const message = messages.join('; ');
  return isRefused ? { kind: 'refused', message } : { kind: 'unreachable', message, answered };
}

async function pullFrom(
  pull: Pull,
  endpoint: Endpoint,
  auth: RegistryAuth | undefined,
): Promise<PullOutcome> {
  const { image, clock, signal } = pull;
  const client = new EndpointClient(endpoint, auth);
  const request = { method: 'HEAD', headers: { accept: MANIFEST_TYPES } };
  try {
    // Ask for the manifest before Docker does. Docker's error message would name the relay and not
    // the cause.
    const head = await withDeadline(
      (inner) =>
        client.request(`manifests/${image.digest ?? image.tag}`, { ...request, signal: inner }),
      { deadlineMs: ANSWER_MS, clock, what: 'asking for the manifest', signal },
    );
    head.resume();
    if (head.statusCode !== 200) return outcomeOfStatus(head.statusCode, statusOf(head));
    return await pullThroughRelay(pull, client);
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof TokenError) return outcomeOfStatus(error.status, error.message);
    const { code = '' } = error as NodeJS.ErrnoException;
    // The AggregateError of a host with several addresses has no message.
    const message = messageOf(error).trim() || code;
    return { kind: NO_ANSWER.test(code) ? 'unreachable' : 'refused', message };
  } finally {
    await client.close();
  }
}

async function pullThroughRelay(pull: Pull, client: EndpointClient): Promise<PullOutcome> {
  const { runtime, store, image, signal, onProgress } = pull;
  const relay = await startRelay(client);
  try {
    const reference = image.digest ? `@${image.digest}` : `:${image.tag}`;
    const relayed = relay.repository + reference;
    const outcome = await runtime.pull(relayed, relay.auth, signal, onProgress);
    if (outcome.kind !== 'pulled') {
      if (relay.failure() === undefined) return outcome;
      return { kind: 'unreachable', message: messageOf(relay.failure()), answered: true };
    }
    const repository = `${image.registry}/${image.repository}`;
    const digests = image.digest ? [relayed] : ((await store.find(relayed, signal))?.digests ?? []);
    // Add the tag that stands for the digest first. An image without that tag would look sideloaded
    // to peers.
    const tags = digests
      .filter((name) => name.startsWith(`${relay.repository}@`))
      .flatMap((name) => digestTag(name.replace(relay.repository, repository)) ?? []);
    await store.rename(relayed, image.digest ? tags : [...tags, repository + reference], signal);
    return outcome;
  } finally {
    relay.close();
  }
}
