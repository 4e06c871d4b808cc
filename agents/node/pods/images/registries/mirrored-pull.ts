/** Pulls an image from the first endpoint that has it, by `registries.yaml` and the proxy. */

import { existsSync } from 'node:fs';
import { withDeadline } from '../../../../../src/lib/async.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { readTextFile } from '../../../../../src/lib/decode-text.ts';
import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';
import { OutboundError } from '../../../../../src/lib/outbound/outbound-error.ts';
import { proxyFor } from '../../../../../src/lib/outbound/routes.ts';
import {
  DEFAULT_REGISTRY,
  type ImageName,
  parseImageName,
} from '../../../../../src/resources/core/pod/image-name.ts';
import type { ContainerRuntime, PullOutcome, RegistryAuth } from '../../ports.ts';
import { outcomeOfError, type PullAttempt, tryCredentials } from '../attempts.ts';
import { digestTag, pullName } from '../names.ts';
import type { ImageStore } from '../store.ts';
import { EndpointClient, MANIFEST_TYPES, readTls, unusable } from './endpoint-client.ts';
import { type Endpoint, endpointsOf } from './endpoints.ts';
import { parseRegistries, type Registries } from './registries-file.ts';
import { startRelay } from './relay.ts';

export type MirrorDeps = {
  readonly runtime: Pick<ContainerRuntime, 'name' | 'pull' | 'info'>;
  readonly store: Pick<ImageStore, 'find' | 'rename'>;
  readonly clock: Clock;
  /** The path of `registries.yaml`, which may be absent. */
  readonly path: string;
};

type Pull = MirrorDeps & PullAttempt & { readonly name: string; readonly image: ImageName };

/** A pull-through cache may have to ask its own upstream first. */
const ANSWER_MS = 60_000;
const INFO_MS = 10_000;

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
  const registries = existsSync(deps.path) ? await readRegistries(deps.path) : parseRegistries('');
  const pull = { ...deps, ...attempt, name, image };
  const messages: string[] = [];
  let isRefused = false;
  let answered = false;
  for (const endpoint of endpointsOf(registries, image, attempt.auths)) {
    const outcome = await (endpoint.isDirect ? pullDefault : pullRelayed)(pull, endpoint);
    if (outcome.kind === 'pulled') return outcome;
    const place = endpoint.isDirect ? '' : `${endpoint.url.href}/${endpoint.repository}: `;
    messages.push(place + outcome.message);
    isRefused ||= outcome.kind === 'refused' && endpoint.mirrorOf === undefined;
    answered ||= outcome.kind === 'refused' || outcome.answered === true;
  }
  const message = messages.join('; ');
  return isRefused ? { kind: 'refused', message } : { kind: 'unreachable', message, answered };
}

/**
 * The runtime pulls from the image's own registry. If Skein has a proxy for that registry, the relay is
 * a second way there. The way that is more likely to work goes first, and the other one is tried
 * after an outage.
 */
async function pullDefault(pull: Pull, endpoint: Endpoint): Promise<PullOutcome> {
  const { runtime, name, image, clock, signal, onProgress } = pull;
  const once = (auth: RegistryAuth | undefined) =>
    runtime.pull(pullName(name), auth, signal, onProgress);
  if (proxyFor(endpoint.url) === undefined) return tryCredentials(endpoint.auths, once);
  // Where a proxy is the way out, a firewall may answer the direct attempt with a block page.
  const byRuntime = () =>
    tryCredentials(endpoint.auths, async (auth) => {
      const outcome = await once(auth);
      return outcome.kind === 'refused' && outcome.isPage
        ? { kind: 'unreachable', message: outcome.message, mayBeProvoked: true }
        : outcome;
    });
  const title = runtime.name === 'containerd' ? 'containerd' : 'Docker';
  const bounds = { deadlineMs: INFO_MS, clock, what: `reading ${title}'s settings`, signal };
  const { hasProxy, hasMirrors } = await withDeadline((inner) => runtime.info(inner), bounds);
  const isRuntimeFirst = hasProxy || (hasMirrors && image.registry === DEFAULT_REGISTRY);
  const first = await (isRuntimeFirst ? byRuntime() : pullRelayed(pull, endpoint));
  if (first.kind !== 'unreachable' || first.limited) return first;
  const second = await (isRuntimeFirst ? pullRelayed(pull, endpoint) : byRuntime());
  if (second.kind !== 'unreachable') return second;
  const [relayed, own] = isRuntimeFirst ? [second, first] : [first, second];
  const message = `${relayed.message}; ${title}'s own attempt: ${own.message}`;
  return { kind: 'unreachable', message, answered: Boolean(first.answered || second.answered) };
}

function pullRelayed(pull: Pull, endpoint: Endpoint): Promise<PullOutcome> {
  return tryCredentials(endpoint.auths, async (auth) => {
    let client: EndpointClient | undefined;
    try {
      client = new EndpointClient(endpoint, auth, await readTls(endpoint.tls));
      await checkManifest(pull, client);
      return await pullThroughRelay(pull, client);
    } catch (error) {
      pull.signal.throwIfAborted();
      if (client && error instanceof OutboundError) return await outcomeOf(pull, client, error);
      return { kind: 'unreachable', message: messageOf(error), answered: true };
    } finally {
      client?.close();
    }
  });
}

/** If the registry accepts the login, its own server error is not caused by the credentials. */
async function outcomeOf(
  { signal }: Pull,
  client: EndpointClient,
  error: OutboundError,
): Promise<PullOutcome> {
  const outcome = outcomeOfError(error);
  if (outcome.kind === 'refused' || !outcome.mayBeProvoked) return outcome;
  const isServerError = error.hop === 'server' && (error.status ?? 0) >= 500;
  const isCleared = isServerError && (await client.isLoggedIn({ timeoutMs: ANSWER_MS, signal }));
  return { ...outcome, mayBeProvoked: !isCleared };
}

/**
 * Asks for the manifest before the runtime does, whose message would name the relay and not the cause.
 * Rejects with an OutboundError.
 */
async function checkManifest({ image, signal }: Pull, client: EndpointClient): Promise<void> {
  const path = `manifests/${image.digest ?? image.tag}`;
  const request = { headers: { accept: MANIFEST_TYPES }, timeoutMs: ANSWER_MS, signal };
  // Registries count only GET toward their rate limits.
  const head = await client.request(path, { ...request, method: 'HEAD' });
  if (head.status === 200) {
    head.body.resume();
    if (!/^text\/html/i.test(head.headers['content-type'] ?? '')) return;
    throw unusable(head, 'a web page came in place of the manifest');
  }
  const error = await client.errorOf(head);
  // The registry's reason is in the body, which an answer to HEAD lacks.
  const whole = await client.request(path, request).catch(() => undefined);
  if (whole?.status === head.status) throw await client.errorOf(whole);
  whole?.body.destroy();
  throw error;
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
