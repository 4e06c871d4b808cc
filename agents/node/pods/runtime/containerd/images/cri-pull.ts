/**
 * Pulls an image through CRI. CRI reports no progress, so the call carries a lease: containerd adds
 * all that it stores for the pull to that lease, where it can be polled.
 */

import { sleep } from '../../../../../../src/lib/async.ts';
import { messageOf } from '../../../../../../src/lib/errors.ts';
import {
  DEFAULT_REGISTRY,
  parseImageName,
} from '../../../../../../src/resources/core/pod/image-name.ts';
import type { PullOutcome, PullProgress, RegistryAuth } from '../../../ports.ts';
import { fullName, imageStatus } from './cri-view.ts';
import { explainPull, explainSilence } from './explain-pull.ts';
import { nameImage } from './naming.ts';
import type { Lease, NativeApi } from './native-api.ts';
import { type PullLimits, type PullState, PullWatch } from './pull-watch.ts';
import { recordOf, unname } from './records.ts';
import { expandShortName } from './short-names.ts';

export type Pull = PullLimits & {
  readonly name: string;
  readonly auth: RegistryAuth | undefined;
  readonly onProgress?: ((progress: PullProgress) => void) | undefined;
};

const POLL_MS = 500;
/** The host that containerd asks for images of the default registry. */
const DEFAULT_REGISTRY_HOST = `registry-1.${DEFAULT_REGISTRY}`;
/** Begins the message of every failure that may be the registry's. */
const PULL_FAILED = /^(?:failed to pull and unpack image "[^"]*"|get image config descriptor): /;
const IMAGE_TYPE = /^application\/vnd\.(?:oci|docker)\./;

/** Rejects if containerd itself fails, and when the signal fires. */
export async function pullImage(
  api: NativeApi,
  pull: Pull,
  signal: AbortSignal,
): Promise<PullOutcome> {
  const { name, auth } = pull;
  // A short record would otherwise take the name back from the pulled image.
  await expandShortName(api, name, signal);
  const before = await recordOf(api, name, signal);
  const watch = new PullWatch(pull, api.clock.monotonicMs());
  const end = await api.withLease(signal, (lease) => watchedPull(api, { ...pull, watch }, lease));
  if (end.kind === 'pulled') return end;
  // containerd gives the name to whatever came as the manifest, even to a web page. CRI goes on
  // showing the earlier image, but only until containerd restarts.
  const after = await recordOf(api, name, signal);
  if (after?.target && !IMAGE_TYPE.test(after.target.mediaType)) {
    const id = (await imageStatus(api.cri, name, signal))?.id;
    if (before?.target && id)
      await nameImage(api, { id, target: before.target, names: [name] }, signal);
    else await unname(api, name, signal);
  }
  const failure = { name, auth, message: end.message, answered: watch.answered };
  return (end.kind === 'overdue' ? explainSilence : explainPull)(api, failure, signal);
}

async function watchedPull(
  api: NativeApi,
  { name, auth, watch, onProgress }: Pull & { readonly watch: PullWatch },
  lease: Lease,
): Promise<{ kind: 'pulled' } | { kind: 'failed' | 'overdue'; message: string }> {
  const { cri, clock } = api;
  const ended = new AbortController();
  const signal = AbortSignal.any([lease.signal, ended.signal]);
  const observe = async () => watch.observe(await stateOf(api, lease), clock.monotonicMs());
  const untilOverdue = async () => {
    for (;;) {
      await sleep(POLL_MS, clock, signal);
      // Only the pull's own call tells whether containerd has failed.
      const progress = await observe().catch(() => undefined);
      if (progress && !signal.aborted) onProgress?.(progress);
      const message = watch.overdue(clock.monotonicMs());
      if (message !== undefined) return { kind: 'overdue', message } as const;
    }
  };
  const request = { image: { image: fullName(name) }, ...(auth && { auth: authOf(name, auth) }) };
  try {
    const pulling = cri.images.pullImage(request, { ...lease, signal });
    return await Promise.race([pulling.then(() => ({ kind: 'pulled' }) as const), untilOverdue()]);
  } catch (error) {
    if (lease.signal.aborted || !PULL_FAILED.test(messageOf(error))) throw error;
    await observe();
    return { kind: 'failed', message: messageOf(error).replace(PULL_FAILED, '') };
  } finally {
    ended.abort();
  }
}

/** With `serverAddress`, containerd gives the credentials to no other host, such as its mirrors. */
function authOf(name: string, { username = '', password = '', identitytoken = '' }: RegistryAuth) {
  const registry = parseImageName(name)?.registry;
  const serverAddress = `https://${registry === DEFAULT_REGISTRY ? DEFAULT_REGISTRY_HOST : registry}`;
  // containerd ignores a token that comes with a user name, and Docker prefers the token.
  return identitytoken
    ? { serverAddress, identityToken: identitytoken }
    : { serverAddress, username, password };
}

async function stateOf(api: NativeApi, lease: Lease): Promise<PullState> {
  const [{ resources }, { statuses }] = await Promise.all([
    api.leases.listResources({ id: lease.id }, lease),
    api.content.listStatuses({}, lease),
  ]);
  const own = new Set(resources.filter(({ type }) => type === 'ingests').map(({ id }) => id));
  const all = statuses.map(({ ref, offset, total }) => ({
    ref,
    doneBytes: Number(offset),
    totalBytes: Number(total),
  }));
  return {
    resources: resources.length,
    downloads: all.filter(({ ref }) => own.has(ref)),
    otherBytes: all.reduce((sum, { ref, doneBytes }) => sum + (own.has(ref) ? 0 : doneBytes), 0),
  };
}
