/** The images of containerd, as far as the runtime port needs them. */

import { type Clock, holdingClock } from '../../../../../src/lib/clock.ts';
import { messageOf } from '../../../../../src/lib/errors.ts';
import { digestOfTag } from '../../images/names.ts';
import type {
  ImageInfo,
  ImageSummary,
  PullOutcome,
  PullProgress,
  RegistryAuth,
} from '../../ports.ts';
import { PULL_STALL_MS, REGISTRY_ANSWER_MS, type RuntimeOptions } from '../options.ts';
import { type Cri, call } from './cri.ts';
import { readDaemon } from './daemon.ts';
import { dumpSandboxImage, missingImageIn } from './images/configured-sandbox.ts';
import { isStandIn, listImages, STAND_IN_NAME } from './images/cri-view.ts';
import { findImage, inspectImage } from './images/inspect-image.ts';
import type { NativeApi } from './images/native-api.ts';
import type { RunnableImages } from './images/runnable-image.ts';

export class CriImages {
  readonly #cri: Cri;
  readonly #clock: Clock;
  readonly #answerMs: number;
  /** The sandbox image that containerd has lacked at the latest failure of a sandbox. */
  #missing: string | undefined;
  #runnable: RunnableImages | undefined;

  constructor(cri: Cri, options: RuntimeOptions) {
    this.#cri = cri;
    this.#clock = options.clock ?? holdingClock;
    this.#answerMs = options.registryAnswerMs ?? REGISTRY_ANSWER_MS;
  }

  /** Makes Skein's image `own`, and a stand-in for containerd's sandbox image, if they are absent. */
  ensureSandboxImage(own: string, signal: AbortSignal): Promise<void> {
    return call('making the sandbox image', signal, async () => {
      if (!(await inspectImage(this.#deps, own, signal))) {
        const { makeBusyboxImage } = await import('./images/pause-images.ts');
        await makeBusyboxImage(await this.#native(), own, signal);
      }
      const name = this.#missing ?? (await this.#configuredSandboxImage(signal));
      if (name !== undefined) await this.#provide(name, signal);
      this.#missing = undefined;
    });
  }

  /**
   * Takes note of a sandbox's failure, for the next `ensureSandboxImage`. containerd's message names
   * its sandbox image also if its settings cannot be read, or were edited since its start.
   */
  sandboxFailed(error: unknown): void {
    this.#missing = missingImageIn(messageOf(error)) ?? this.#missing;
  }

  /** See `RunnableImages.idOf`. */
  runnableId(name: string, signal: AbortSignal): Promise<string> {
    return call(`inspecting image ${name}`, signal, async () => {
      const { RunnableImages } = await import('./images/runnable-image.ts');
      const api = await this.#native();
      this.#runnable ??= new RunnableImages(api);
      return this.#runnable.idOf(name, signal);
    });
  }

  async removeSandboxStandIn(signal: AbortSignal): Promise<void> {
    const image = await inspectImage(this.#deps, STAND_IN_NAME, signal);
    if (image === undefined) return;
    await call('removing the sandbox image', signal, (options) =>
      this.#cri.images.removeImage({ image: { image: image.id } }, options),
    );
  }

  async image(name: string, signal: AbortSignal): Promise<ImageInfo | undefined> {
    const image = await findImage(this.#deps, name, signal);
    if (image === undefined) return undefined;
    const { id, sizeBytes, tags, digests, spec } = image;
    return {
      id,
      sizeBytes,
      user: spec.config?.User ?? '',
      architecture: spec.architecture,
      digests: [...tags.flatMap((tag) => digestOfTag(tag) ?? []), ...digests],
    };
  }

  async images(signal: AbortSignal): Promise<readonly ImageSummary[]> {
    const images = (await listImages(this.#cri, signal)).filter((image) => !isStandIn(image));
    return images.map(({ id, digests, tags, sizeBytes }) => ({
      id,
      names: [...new Set([...digests, ...tags].map((name) => digestOfTag(name) ?? name))],
      sizeBytes,
    }));
  }

  async pull(
    name: string,
    auth: RegistryAuth | undefined,
    signal: AbortSignal,
    onProgress?: (progress: PullProgress) => void,
  ): Promise<PullOutcome> {
    const { pullImage } = await import('./images/cri-pull.ts');
    const pull = { name, auth, onProgress, answerMs: this.#answerMs, stallMs: PULL_STALL_MS };
    return call(`pulling image ${name}`, signal, async () =>
      pullImage(await this.#native(), pull, signal),
    );
  }

  /** Undefined if containerd's settings cannot be read. `sandboxFailed` then learns the name. */
  async #configuredSandboxImage(signal: AbortSignal): Promise<string | undefined> {
    const { settings } = await readDaemon(this.#cri, signal);
    if (settings.sandboxImage) return settings.sandboxImage;
    return dumpSandboxImage(this.#cri, signal).catch(() => void signal.throwIfAborted());
  }

  async #provide(name: string, signal: AbortSignal): Promise<void> {
    const image = await inspectImage(this.#deps, name, signal);
    if (image?.isPinned) return;
    const { makeStandIn, pinImage } = await import('./images/pause-images.ts');
    const api = await this.#native();
    await (image ? pinImage(api, { id: image.id, name }, signal) : makeStandIn(api, name, signal));
  }

  get #deps() {
    return { cri: this.#cri, clock: this.#clock };
  }

  async #native(): Promise<NativeApi> {
    const { NativeApi } = await import('./images/native-api.ts');
    return new NativeApi(this.#cri, this.#clock);
  }
}
