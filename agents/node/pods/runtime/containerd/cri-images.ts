/** The images of containerd, as far as the runtime port needs them. */

import type {
  ImageInfo,
  ImageSummary,
  PullOutcome,
  PullProgress,
  RegistryAuth,
} from '../../ports.ts';
import type { RuntimeOptions } from '../options.ts';
import { type Cri, call } from './cri.ts';

export class CriImages {
  readonly #cri: Cri;

  constructor(cri: Cri, _options: RuntimeOptions) {
    this.#cri = cri;
  }

  async ensureSandboxImage(_image: string, _signal: AbortSignal): Promise<void> {}

  async image(name: string, signal: AbortSignal): Promise<ImageInfo | undefined> {
    const { image } = await call(`inspecting image ${name}`, signal, (options) =>
      this.#cri.images.imageStatus({ image: { image: name } }, options),
    );
    if (image === undefined) return undefined;
    const user = image.uid ? String(image.uid.value) : image.username;
    return { id: image.id, sizeBytes: Number(image.size), user, digests: image.repoDigests };
  }

  async images(signal: AbortSignal): Promise<readonly ImageSummary[]> {
    const { images } = await call('listing images', signal, (options) =>
      this.#cri.images.listImages({}, options),
    );
    return images.map(({ id, repoDigests, repoTags, size }) => ({
      id,
      names: [...repoDigests, ...repoTags],
      sizeBytes: Number(size),
    }));
  }

  async pull(
    name: string,
    _auth: RegistryAuth | undefined,
    signal: AbortSignal,
    _onProgress?: (progress: PullProgress) => void,
  ): Promise<PullOutcome> {
    return this.#cri.images.pullImage({ image: { image: name } }, { signal }).then(
      () => ({ kind: 'pulled' }),
      (error: unknown) => ({ kind: 'unreachable', message: String(error) }),
    );
  }
}
