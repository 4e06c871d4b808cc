/**
 * Makes the image of a container available by its policy: the one on the machine, a pull from its
 * registry, or another node's. A registry that does not answer is remembered for a while, so that a
 * node without network starts its pods without stalling.
 */

import { createHash } from 'node:crypto';
import { abortError, withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import {
  defaultPullPolicy,
  parseImageName,
} from '../../../../src/resources/core/pod/image-name.ts';
import { Slots } from '../common/slots.ts';
import type { Pod } from '../kinds.ts';
import type {
  ContainerRuntime,
  ImageInfo,
  PullOutcome,
  PullProgress,
  RegistryAuth,
} from '../ports.ts';
import { withoutSecrets } from './credentials.ts';
import type { Keyring } from './keyring.ts';
import { digestTag, pullName } from './names.ts';
import type { NodesImages } from './nodes-images.ts';

/** What to do when an image is present, its policy says Always, and no registry answers. */
export type ImagePullFallback = 'local' | 'never';

export type ImagesOptions = {
  /** Default local: use the image that is there, and say so in an event. */
  readonly imagePullFallback?: ImagePullFallback;
  /** Most pulls at once; 1: one after another. Default 3. */
  readonly pullsMax?: number;
};

/** An image on the machine, and the name or id under which the runtime finds it. */
export type UsableImage = ImageInfo & { readonly reference: string };

export type ImageOutcome =
  | { readonly kind: 'present'; readonly image: UsableImage }
  | {
      readonly kind: 'pulled';
      readonly image: UsableImage;
      readonly tookMs: number;
      /** Waiting for its turn included. */
      readonly waitedMs: number;
      /** The nodes it came from; undefined: from its registry. */
      readonly from: string | undefined;
    }
  /** Always was asked for, nobody answered, and the image on the machine is used. */
  | { readonly kind: 'fallback'; readonly image: UsableImage; readonly message: string }
  | { readonly kind: 'never' }
  | { readonly kind: 'invalid-name' }
  | { readonly kind: 'failed'; readonly message: string };

export type EnsureHow = {
  /** A pull begins. */
  readonly onPull: () => void;
  /** Called now and then while one is under way. */
  readonly onProgress: (progress: PullProgress) => void;
  /** Secrets with credentials that the pod names and that do not exist. */
  readonly onMissingSecrets: (names: readonly string[]) => void;
  readonly signal: AbortSignal;
};

/** A registry that did not answer is not asked again for this long. */
const UNREACHABLE_MEMORY_MS = 60_000;
/** Once it is asked again, a pod that has its image waits only this long for a sign of it. */
const SIGN_MS = 5_000;
const INSPECT_DEADLINE_MS = 10_000;
/** A pull may take long; this only ends one that hangs for ever. */
const PULL_DEADLINE_MS = 6 * 3_600_000;
const PULLS_MAX = 3;
const REGISTRIES_MAX = 256;

export type ImagesDeps = {
  readonly runtime: Pick<ContainerRuntime, 'image' | 'pull'>;
  readonly keyring: Keyring;
  /** Images of other nodes; undefined: this node asks registries only. */
  readonly nodes?: NodesImages;
  readonly clock: Clock;
};

type Brought =
  | { readonly kind: 'pulled'; readonly tookMs: number; readonly from: string | undefined }
  | Exclude<PullOutcome, { kind: 'pulled' }>;

/** A pull that every pod with the same wish and the same keys waits for. */
type Shared = {
  readonly outcome: Promise<Brought>;
  readonly watchers: Set<(progress: PullProgress) => void>;
};

type Wish = {
  readonly name: string;
  readonly isAlways: boolean;
  readonly local: UsableImage | undefined;
  readonly auths: readonly RegistryAuth[];
};

export class Images {
  readonly #deps: ImagesDeps;
  readonly #fallback: ImagePullFallback;
  readonly #slots: Slots;
  readonly #pulls = new Map<string, Shared>();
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
    how: EnsureHow,
  ): Promise<ImageOutcome> {
    const { image: name } = wanted;
    const policy = wanted.policy || defaultPullPolicy(name);
    if (parseImageName(name) === undefined && !name.startsWith('sha256:')) {
      return { kind: 'invalid-name' };
    }
    const local = await this.#inspect(name, how.signal);
    if (local && policy !== 'Always') return { kind: 'present', image: local };
    if (policy === 'Never') return { kind: 'never' };
    const startedMs = this.#deps.clock.monotonicMs();
    const { auths, missing } = await this.#deps.keyring.keysFor(pod, name, how.signal);
    if (missing.length > 0) how.onMissingSecrets(missing);
    const outcome = await this.#shared({ name, isAlways: policy === 'Always', local, auths }, how);
    if (outcome.kind === 'pulled') {
      const image = await this.#inspect(name, how.signal);
      const waitedMs = this.#deps.clock.monotonicMs() - startedMs;
      if (image) return { ...outcome, image, waitedMs };
      return { kind: 'failed', message: `image "${name}" is absent after its pull` };
    }
    if (outcome.kind === 'unreachable' && local && this.#fallback === 'local') {
      return { kind: 'fallback', image: local, message: outcome.message };
    }
    return { kind: 'failed', message: outcome.message };
  }

  /** Joins a pull that is under way, or begins one. No single pod's end may abort it. */
  async #shared(wish: Wish, how: EnsureHow): Promise<Brought> {
    const silent = this.#silence(wish.name);
    // Nobody to ask: a pod that has its image starts at once and without a word of pulling.
    if (silent !== undefined && this.#deps.nodes === undefined) return silent;
    const key = keyOf(wish);
    let shared = this.#pulls.get(key);
    if (shared === undefined) {
      const watchers: Shared['watchers'] = new Set();
      const onProgress = (progress: PullProgress) => {
        for (const watch of watchers) watch(progress);
      };
      const outcome = this.#begin(wish, onProgress).finally(() => this.#pulls.delete(key));
      shared = { outcome, watchers };
      this.#pulls.set(key, shared);
    }
    if (silent === undefined || wish.local === undefined) how.onPull();
    shared.watchers.add(how.onProgress);
    try {
      const before = this.#unreachable.get(registryOf(wish.name));
      const canDoWithout = wish.local !== undefined && this.#fallback === 'local';
      const outcome =
        before !== undefined && canDoWithout
          ? this.#orSilent(shared, before.message)
          : shared.outcome;
      return await untilAborted(outcome, how.signal);
    } finally {
      shared.watchers.delete(how.onProgress);
    }
  }

  /** The pull's outcome, unless the registry goes on being silent. The pull itself goes on, and finds out when it is back. */
  #orSilent({ outcome, watchers }: Shared, message: string): Promise<Brought> {
    return new Promise((resolve, reject) => {
      const timer = this.#deps.clock.after(SIGN_MS, () =>
        resolve({ kind: 'unreachable', message }),
      );
      const onSign = () => timer.cancel();
      watchers.add(onSign);
      outcome.then(resolve, reject).finally(() => {
        timer.cancel();
        watchers.delete(onSign);
      });
    });
  }

  #begin(wish: Wish, onProgress: (progress: PullProgress) => void): Promise<Brought> {
    const { clock } = this.#deps;
    const what = `pulling image ${wish.name}`;
    return withDeadline(
      (signal) =>
        this.#slots.run(async () => {
          const startedMs = clock.monotonicMs();
          const brought = await this.#bring(wish, onProgress, signal);
          const tookMs = clock.monotonicMs() - startedMs;
          return brought.kind === 'pulled' ? { ...brought, tookMs } : brought;
        }, signal),
      { deadlineMs: PULL_DEADLINE_MS, clock, what },
    ).catch((error: unknown) => {
      return { kind: 'refused', message: withoutSecrets(messageOf(error), wish.auths) };
    });
  }

  /** An image that was made by hand is the cluster's own; any other comes from its registry while that answers. */
  async #bring(
    { name, isAlways, local, auths }: Wish,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
  ): Promise<
    Omit<Extract<Brought, { kind: 'pulled' }>, 'tookMs'> | Exclude<Brought, { kind: 'pulled' }>
  > {
    const { nodes } = this.#deps;
    if (!isAlways && nodes !== undefined) {
      const own = await nodes.bring(name, { which: 'handmade', onProgress }, signal);
      if (own.kind === 'brought') return { kind: 'pulled', from: own.from };
    }
    const outcome = this.#silence(name) ?? (await this.#pull(name, { auths, onProgress, signal }));
    if (outcome.kind === 'pulled') return { kind: 'pulled', from: undefined };
    const mayAskNodes = outcome.kind === 'unreachable' && !(isAlways && this.#fallback === 'never');
    if (!mayAskNodes || nodes === undefined) return outcome;
    const options = { which: 'any', localId: local?.id, onProgress } as const;
    const other = await nodes.bring(name, options, signal);
    if (other.kind === 'brought') return { kind: 'pulled', from: other.from };
    if (other.kind === 'nobody') return outcome;
    return { kind: 'unreachable', message: `${outcome.message}; ${other.message}` };
  }

  /** Asks the registry, with one key after the other until it says yes. */
  async #pull(
    name: string,
    how: {
      readonly auths: readonly RegistryAuth[];
      readonly onProgress: (progress: PullProgress) => void;
      readonly signal: AbortSignal;
    },
  ): Promise<PullOutcome> {
    const { runtime, clock } = this.#deps;
    const { auths, onProgress, signal } = how;
    let last: PullOutcome = { kind: 'refused', message: 'no pull was tried' };
    for (const auth of auths.length === 0 ? [undefined] : auths) {
      last = await runtime.pull(pullName(name), auth, signal, onProgress);
      if (last.kind !== 'refused') break;
    }
    const isSilent = last.kind === 'unreachable' && !last.answered;
    if (!isSilent) this.#unreachable.delete(registryOf(name));
    if (last.kind === 'pulled') return last;
    const message = withoutSecrets(last.message, auths);
    if (isSilent) {
      if (this.#unreachable.size >= REGISTRIES_MAX) this.#unreachable.clear();
      const untilMs = clock.monotonicMs() + UNREACHABLE_MEMORY_MS;
      this.#unreachable.set(registryOf(name), { untilMs, message });
    }
    return { kind: last.kind, message };
  }

  /** What a registry that lately did not answer counts as having said. */
  #silence(name: string): Extract<PullOutcome, { kind: 'unreachable' }> | undefined {
    const silent = this.#unreachable.get(registryOf(name));
    if (silent === undefined || this.#deps.clock.monotonicMs() >= silent.untilMs) return undefined;
    return { kind: 'unreachable', message: silent.message };
  }

  /** The image under its name, or under the tag that stands for its digest. */
  async #inspect(name: string, signal: AbortSignal): Promise<UsableImage | undefined> {
    const { runtime, clock } = this.#deps;
    const options = {
      deadlineMs: INSPECT_DEADLINE_MS,
      clock,
      what: `inspecting image ${name}`,
      signal,
    };
    for (const reference of [name, digestTag(name)]) {
      if (reference === undefined) continue;
      const image = await withDeadline((inner) => runtime.image(reference, inner), options);
      if (image !== undefined) return { ...image, reference };
    }
    return undefined;
  }
}

/** imageID as the status shows it: where it was pulled from, else its content id. */
export function imageIdOf(image: ImageInfo): string {
  const [digest] = image.digests;
  return digest ? `docker-pullable://${digest}` : `docker://${image.id}`;
}

const registryOf = (name: string): string => parseImageName(name)?.registry ?? '';

/** Who has other keys must show them to the registry himself. */
function keyOf({ name, isAlways, auths }: Wish): string {
  const keys = createHash('sha256').update(JSON.stringify(auths)).digest('base64');
  return `${name} ${isAlways} ${keys}`;
}

function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(abortError(signal));
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}
