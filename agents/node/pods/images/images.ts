/**
 * Ensures images by imagePullPolicy: local, from the registry, or from a peer. The fact that a
 * registry is unreachable is cached for a while, so that an offline node starts its pods without
 * delay.
 */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { ARCHITECTURE } from '../../../../src/lib/architecture.ts';
import { abortError, withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { hasCode, messageOf } from '../../../../src/lib/errors.ts';
import { proxySettings } from '../../../../src/lib/outbound/routes.ts';
import { Slots } from '../../../../src/lib/slots.ts';
import {
  canonicalName,
  defaultPullPolicy,
  parseImageName,
} from '../../../../src/resources/core/pod/image-name.ts';
import type { Pod } from '../../../common/kinds.ts';
import type {
  ContainerRuntime,
  ImageInfo,
  PullOutcome,
  PullProgress,
  RegistryAuth,
  RuntimeName,
} from '../ports.ts';
import { type PullAttempt, tryCredentials } from './attempts.ts';
import { withoutSecrets } from './credentials.ts';
import type { Keyring } from './keyring.ts';
import { digestTag, isOnlyMounted, platformTag, pullName } from './names.ts';
import type { PeerImages } from './peer-images.ts';
import { type Built, canRun, describeForeign, isNative } from './platforms.ts';
import type { ImageUser } from './spare-records.ts';
import type { ImageStore } from './store.ts';

/** Applies when the policy is Always, the image is present, and the registry is unreachable. */
export type ImagePullFallback = 'local' | 'never';

export type ImagesOptions = {
  /** Default local: use the image that is there, and say so in an event. */
  readonly imagePullFallback?: ImagePullFallback;
  /** Most pulls at once; 1: one after another. Default 3. */
  readonly pullsMax?: number;
};

/** An image on the machine, and the name or id under which the runtime finds it. */
export type UsableImage = ImageInfo & Built & { readonly reference: string };

export type ImageOutcome =
  | { readonly kind: 'present'; readonly image: UsableImage }
  | {
      readonly kind: 'pulled';
      readonly image: UsableImage;
      readonly tookMs: number;
      /** Including the time in the queue. */
      readonly waitedMs: number;
      /** The peers it came from; undefined for the registry. */
      readonly from: string | undefined;
    }
  /** The policy is Always, the registry is unreachable, and the local image is used. */
  | { readonly kind: 'fallback'; readonly image: UsableImage; readonly message: string }
  /**
   * No image for this machine is available, so one labelled with another architecture is tried. The
   * label may be wrong.
   */
  | { readonly kind: 'foreign'; readonly image: UsableImage; readonly message: string }
  | { readonly kind: 'never' }
  | { readonly kind: 'invalid-name' }
  | { readonly kind: 'failed'; readonly message: string };

export type EnsureOptions = {
  /** A pull begins. */
  readonly onPull: () => void;
  /** Called repeatedly during a pull. */
  readonly onProgress: (progress: PullProgress) => void;
  /** Called with the imagePullSecrets that do not exist. */
  readonly onMissingSecrets: (names: readonly string[]) => void;
  readonly signal: AbortSignal;
};

/** A registry that did not answer is not asked again for this long. */
const UNREACHABLE_CACHE_MS = 60_000;
/**
 * When an unreachable registry is tried again, a pod with a local image waits this long for
 * progress.
 */
const FIRST_PROGRESS_MS = 5_000;
const INSPECT_DEADLINE_MS = 10_000;
/** A pull may take long; this only ends one that hangs for ever. */
const PULL_DEADLINE_MS = 6 * 3_600_000;
const PULLS_MAX = 3;
const REGISTRIES_MAX = 256;

export type ImagesDeps = {
  readonly runtime: Pick<ContainerRuntime, 'name' | 'image' | 'pull' | 'info'>;
  readonly keyring: Keyring;
  /** Images of other nodes; undefined: this node asks registries only. */
  readonly nodes?: PeerImages;
  /** The path of `registries.yaml`, which may be absent. Default: no mirrors. */
  readonly registries?: { readonly path: string; readonly store: ImageStore };
  readonly clock: Clock;
};

type FetchOutcome =
  | { readonly kind: 'pulled'; readonly tookMs: number; readonly from: string | undefined }
  | Exclude<PullOutcome, { kind: 'pulled' }>;

/** A pull shared by all pods with the same image, policy and credentials. */
type SharedPull = {
  readonly name: string;
  readonly outcome: Promise<FetchOutcome>;
  readonly watchers: Set<(progress: PullProgress) => void>;
};

/**
 * The result of a local lookup: a usable image, or else an image of another architecture that has
 * the name.
 */
type Local = {
  readonly image?: UsableImage;
  readonly foreign?: Extract<ImageOutcome, { kind: 'foreign' }>;
  /** A spare copy that the pod may not use without asking the registry. */
  readonly withheld?: UsableImage | undefined;
};

type PullRequest = {
  readonly name: string;
  readonly isAlways: boolean;
  /** True if the image is only mounted as a volume, so that its architecture does not matter. */
  readonly anyArchitecture: boolean;
  readonly local: UsableImage | undefined;
  readonly auths: readonly RegistryAuth[];
};

export class Images {
  readonly #deps: ImagesDeps;
  readonly #fallback: ImagePullFallback;
  readonly #slots: Slots;
  readonly #pulls = new Map<string, SharedPull>();
  /**
   * Containers that wait for a pull but would also accept an image loaded meanwhile. `look` checks
   * again whether the image is present.
   */
  readonly #waiting = new Set<{ readonly name: string; readonly look: () => void }>();
  readonly #unreachable = new Map<string, { readonly untilMs: number; readonly message: string }>();

  constructor(deps: ImagesDeps, options: ImagesOptions = {}) {
    this.#deps = deps;
    this.#fallback = options.imagePullFallback ?? 'local';
    const { pullsMax = PULLS_MAX } = options;
    this.#slots = new Slots(deps.clock, { slotsMax: pullsMax, heldMsMax: PULL_DEADLINE_MS });
  }

  /** Makes the image available by the container's policy. Rejects with runtime-failed when the runtime does not answer. */
  async ensure(
    pod: Pod,
    wanted: { readonly image: string; readonly policy: string | undefined },
    how: EnsureOptions,
  ): Promise<ImageOutcome> {
    const outcome = await this.#provide(pod, wanted, how);
    if ('image' in outcome)
      await this.#deps.nodes?.markUsed(outcome.image.id, outcome.image.reference, how.signal);
    return outcome;
  }

  /** Pulls a spare image from its registry. The pull takes none of the slots that pods wait for. */
  async pullFor(user: ImageUser, name: string, signal: AbortSignal): Promise<PullOutcome> {
    const { keyring, clock } = this.#deps;
    const { auths } = await keyring.keysFor(user, name, signal);
    const options = { deadlineMs: PULL_DEADLINE_MS, clock, what: `pulling image ${name}`, signal };
    const pull = (inner: AbortSignal) =>
      this.#pull(name, { auths, onProgress: () => {}, signal: inner });
    return (
      this.#cachedUnreachable(name) ??
      withDeadline(pull, options).catch((error: unknown) => {
        return { kind: 'refused', message: withoutSecrets(messageOf(error), auths) };
      })
    );
  }

  /** Resolves when the pulls of this image that pods have begun so far have ended, in any way. */
  async whenPullsEnd(name: string, signal: AbortSignal): Promise<void> {
    for (const pull of [...this.#pulls.values()])
      if (canonicalName(pull.name) === canonicalName(name))
        await untilAborted(pull.outcome, signal);
  }

  async #provide(
    pod: Pod,
    wanted: { readonly image: string; readonly policy: string | undefined },
    how: EnsureOptions,
  ): Promise<ImageOutcome> {
    const { image: name } = wanted;
    const policy = wanted.policy || defaultPullPolicy(name);
    if (parseImageName(name) === undefined && !name.startsWith('sha256:')) {
      return { kind: 'invalid-name' };
    }
    const anyArchitecture = isOnlyMounted(pod, name);
    const look = () => this.#look(name, anyArchitecture, how.signal);
    const user = userOf(pod);
    const lookForPod = () => this.#lookFor(user, { name, anyArchitecture, policy }, how.signal);
    const { image: local, foreign, withheld } = await lookForPod();
    if (local && policy !== 'Always') return { kind: 'present', image: local };
    if (policy === 'Never') return foreign ?? { kind: 'never' };
    const startedMs = this.#deps.clock.monotonicMs();
    const { auths, missing } = await this.#deps.keyring.keysFor(user, name, how.signal);
    if (missing.length > 0) how.onMissingSecrets(missing);
    const isAlways = policy === 'Always';
    const pull = this.#joinPull({ name, isAlways, anyArchitecture, local, auths }, how);
    const outcome = await (isAlways ? pull : this.#unlessLoaded(name, pull, lookForPod));
    if (outcome.kind === 'present') return outcome;
    if (outcome.kind === 'pulled') {
      const { image, foreign: pulled } = await look();
      const waitedMs = this.#deps.clock.monotonicMs() - startedMs;
      if (image) return { ...outcome, image, waitedMs };
      return pulled ?? { kind: 'failed', message: `image "${name}" is absent after its pull` };
    }
    const mayFallBack = outcome.kind === 'unreachable' && this.#fallback === 'local';
    // During an outage a pod may use the image of any node, and so a spare copy of this node too.
    const image = local ?? withheld;
    if (mayFallBack && image) return { kind: 'fallback', image, message: outcome.message };
    if (foreign && (mayFallBack || !isAlways)) return foreign;
    return { kind: 'failed', message: outcome.message };
  }

  /** Call this when images were loaded on any node. Containers waiting for them check again. */
  arrived(names: readonly string[]): void {
    const arrived = new Set(names.map(canonicalName));
    for (const { name, look } of this.#waiting) if (arrived.has(canonicalName(name))) look();
  }

  /**
   * Resolves with the pull's outcome, or with the image if it is loaded before that. With a dead
   * uplink a pull takes a minute to fail.
   */
  #unlessLoaded(name: string, pull: Promise<FetchOutcome>, find: () => Promise<Local>) {
    const loaded = Promise.withResolvers<Extract<ImageOutcome, { kind: 'present' }>>();
    const look = () =>
      void find().then(
        ({ image }) => image && loaded.resolve({ kind: 'present', image }),
        loaded.reject,
      );
    const waiter = { name, look };
    this.#waiting.add(waiter);
    return Promise.race([pull, loaded.promise]).finally(() => this.#waiting.delete(waiter));
  }

  /** Joins or starts a pull. One pod's deletion does not abort it. */
  async #joinPull(request: PullRequest, how: EnsureOptions): Promise<FetchOutcome> {
    const unreachable = this.#cachedUnreachable(request.name);
    // With no registry and no peers there is nothing to try. A pod with a local image starts at
    // once, without a Pulling event.
    if (unreachable !== undefined && this.#deps.nodes === undefined) return unreachable;
    const key = keyOf(request);
    let shared = this.#pulls.get(key);
    if (shared === undefined) {
      const watchers: SharedPull['watchers'] = new Set();
      const onProgress = (progress: PullProgress) => {
        for (const watch of watchers) watch(progress);
      };
      const outcome = this.#begin(request, onProgress).finally(() => this.#pulls.delete(key));
      shared = { name: request.name, outcome, watchers };
      this.#pulls.set(key, shared);
    }
    if (unreachable === undefined || request.local === undefined) how.onPull();
    shared.watchers.add(how.onProgress);
    try {
      const before = this.#unreachable.get(registryOf(request.name));
      const canDoWithout = request.local !== undefined && this.#fallback === 'local';
      const outcome =
        before !== undefined && canDoWithout
          ? this.#orUnreachable(shared, before.message)
          : shared.outcome;
      return await untilAborted(outcome, how.signal);
    } finally {
      shared.watchers.delete(how.onProgress);
    }
  }

  /**
   * The pull's outcome, or `unreachable` if it shows no progress in time. The pull continues either
   * way.
   */
  #orUnreachable({ outcome, watchers }: SharedPull, message: string): Promise<FetchOutcome> {
    return new Promise((resolve, reject) => {
      const timer = this.#deps.clock.after(FIRST_PROGRESS_MS, () =>
        resolve({ kind: 'unreachable', message }),
      );
      const onProgress = () => timer.cancel();
      watchers.add(onProgress);
      outcome.then(resolve, reject).finally(() => {
        timer.cancel();
        watchers.delete(onProgress);
      });
    });
  }

  #begin(
    request: PullRequest,
    onProgress: (progress: PullProgress) => void,
  ): Promise<FetchOutcome> {
    const { clock } = this.#deps;
    const what = `pulling image ${request.name}`;
    return withDeadline(
      (signal) =>
        this.#slots.run(async () => {
          const startedMs = clock.monotonicMs();
          const fetched = await this.#fetch(request, onProgress, signal);
          const tookMs = clock.monotonicMs() - startedMs;
          return fetched.kind === 'pulled' ? { ...fetched, tookMs } : fetched;
        }, signal),
      { deadlineMs: PULL_DEADLINE_MS, clock, what },
    ).catch((error: unknown) => {
      return { kind: 'refused', message: withoutSecrets(messageOf(error), request.auths) };
    });
  }

  /** Sideloaded images come from peers; all others from their registry while it is reachable. */
  async #fetch(
    { name, isAlways, anyArchitecture, local, auths }: PullRequest,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
  ): Promise<
    | Omit<Extract<FetchOutcome, { kind: 'pulled' }>, 'tookMs'>
    | Exclude<FetchOutcome, { kind: 'pulled' }>
  > {
    const { nodes } = this.#deps;
    const how = { anyArchitecture, prefersNative: true, onProgress };
    const own = isAlways
      ? undefined
      : await nodes?.fetch(name, { ...how, which: 'sideloaded' }, signal);
    if (own?.kind === 'fetched') return { kind: 'pulled', from: own.from };
    const outcome =
      this.#cachedUnreachable(name) ?? (await this.#pull(name, { auths, onProgress, signal }));
    if (outcome.kind === 'pulled') return { kind: 'pulled', from: undefined };
    const mayAskNodes = outcome.kind === 'unreachable' && !(isAlways && this.#fallback === 'never');
    if (!mayAskNodes || nodes === undefined) {
      return own?.kind === 'foreign'
        ? { ...outcome, message: `${own.message}; ${outcome.message}` }
        : outcome;
    }
    const other = await nodes.fetch(name, { ...how, which: 'any', localId: local?.id }, signal);
    if (other.kind === 'fetched') return { kind: 'pulled', from: other.from };
    if (other.kind === 'none') return outcome;
    return { kind: 'unreachable', message: `${outcome.message}; ${other.message}` };
  }

  /** Pulls from the registry, by `registries.yaml` and Skein's proxy if the node has them. */
  async #pullFromEndpoints(name: string, how: PullAttempt): Promise<PullOutcome> {
    const { runtime, clock, registries } = this.#deps;
    if (registries !== undefined && (existsSync(registries.path) || proxySettings().httpsProxy)) {
      const { pullMirrored } = await import('./registries/mirrored-pull.ts');
      return pullMirrored({ ...registries, runtime, clock }, name, how).catch((error: unknown) => {
        if (!hasCode(error, 'config-invalid')) throw error;
        // No registry has refused, so an invalid file keeps no pod from the cluster's images.
        return { kind: 'unreachable', message: error.message, answered: true };
      });
    }
    const { auths, onProgress, signal } = how;
    return tryCredentials(auths, (auth) => runtime.pull(pullName(name), auth, signal, onProgress));
  }

  /** Pulls, and records whether the registry is reachable. */
  async #pull(name: string, how: PullAttempt): Promise<PullOutcome> {
    const { clock } = this.#deps;
    const last = await this.#pullFromEndpoints(name, how);
    const isUnreachable = last.kind === 'unreachable' && !last.answered;
    if (!isUnreachable) this.#unreachable.delete(registryOf(name));
    if (last.kind === 'pulled') return last;
    const { message } = last;
    if (isUnreachable) {
      if (this.#unreachable.size >= REGISTRIES_MAX) this.#unreachable.clear();
      const untilMs = clock.monotonicMs() + UNREACHABLE_CACHE_MS;
      this.#unreachable.set(registryOf(name), { untilMs, message });
    }
    return { kind: last.kind, message };
  }

  /** The cached outcome for a registry that was unreachable recently. */
  #cachedUnreachable(name: string): Extract<PullOutcome, { kind: 'unreachable' }> | undefined {
    const unreachable = this.#unreachable.get(registryOf(name));
    if (unreachable === undefined || this.#deps.clock.monotonicMs() >= unreachable.untilMs)
      return undefined;
    return { kind: 'unreachable', message: unreachable.message };
  }

  /** As `#look`, with the rules for a spare copy that no pod has used yet. */
  async #lookFor(
    user: ImageUser,
    { name, anyArchitecture, policy }: { name: string; anyArchitecture: boolean; policy: string },
    signal: AbortSignal,
  ): Promise<Local> {
    const { nodes } = this.#deps;
    const local = await this.#look(name, anyArchitecture, signal);
    const localId = (local.image ?? local.foreign?.image)?.id;
    if (nodes === undefined || localId === undefined) return local;
    const standing = await nodes.standingOf(localId, user, signal);
    if (standing === 'withheld') return { withheld: local.image };
    if (standing === 'usable' || policy === 'Never') return local;
    // Without the spare copy the pod would get the newest image of the name, so it still does.
    const options = { which: 'sideloaded', localId, anyArchitecture, prefersNative: true } as const;
    const newer = await nodes.fetch(name, options, signal);
    return newer.kind === 'fetched' ? this.#look(name, anyArchitecture, signal) : local;
  }

  async #look(name: string, anyArchitecture: boolean, signal: AbortSignal): Promise<Local> {
    const image = await this.#inspect(name, signal);
    if (image === undefined) return {};
    if (anyArchitecture || (await canRun(image))) return { image };
    return { foreign: { kind: 'foreign', image, message: describeForeign([image], 'this node') } };
  }

  /**
   * Finds the image under its name, the tag that stands for its digest, or this machine's platform
   * tag. Returns an image of another architecture only if no native one is found.
   */
  async #inspect(name: string, signal: AbortSignal): Promise<UsableImage | undefined> {
    const { runtime, clock } = this.#deps;
    const options = {
      deadlineMs: INSPECT_DEADLINE_MS,
      clock,
      what: `inspecting image ${name}`,
      signal,
    };
    let foreign: UsableImage | undefined;
    for (const reference of [name, digestTag(name), platformTag(name, ARCHITECTURE)]) {
      if (reference === undefined) continue;
      const image = await withDeadline((inner) => runtime.image(reference, inner), options);
      if (image === undefined) continue;
      const found: UsableImage = { ...image, reference };
      if (isNative(found)) return found;
      foreign ??= found;
    }
    return foreign;
  }
}

/** imageID as the status shows it: where it was pulled from, else its content id. */
export function imageIdOf(image: Pick<ImageInfo, 'id' | 'digests'>, runtime: RuntimeName): string {
  const [digest] = image.digests;
  if (runtime !== 'docker') return digest ?? image.id;
  return digest ? `docker-pullable://${digest}` : `docker://${image.id}`;
}

const userOf = ({ metadata, spec }: Pod): ImageUser => ({
  namespace: metadata.namespace ?? 'default',
  pullSecrets: (spec.imagePullSecrets ?? []).map(({ name = '' }) => name),
});

const registryOf = (name: string): string => parseImageName(name)?.registry ?? '';

/**
 * The key under which pods share a pull. It includes the credentials, so that a pod cannot get an
 * image through another pod's credentials.
 */
function keyOf({ name, isAlways, anyArchitecture, auths }: PullRequest): string {
  const keys = createHash('sha256').update(JSON.stringify(auths)).digest('base64');
  return `${name} ${isAlways} ${anyArchitecture} ${keys}`;
}

function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(abortError(signal));
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}
