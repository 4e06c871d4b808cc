/** Gets a container its image, and tells the pod's events about it in upstream's words. */

import type { Clock } from '../../../../src/lib/clock.ts';
import { nameProblem } from '../../../../src/resources/core/pod/image-name.ts';
import type { EventText } from '../common/events.ts';
import type { Pod } from '../kinds.ts';
import type { PullProgress } from '../ports.ts';
import type { ImageOutcome, Images, UsableImage } from './images.ts';

export type ImageForContainer =
  | { readonly kind: 'ready'; readonly image: UsableImage }
  /** It cannot be had as things stand. */
  | { readonly kind: 'waits'; readonly reason: string; readonly message: string }
  /** It may be had later: try again with growing delays. */
  | { readonly kind: 'pull-failed'; readonly message: string };

type Tell = (event: EventText) => void;

/** Between two words on a pull that takes long. */
const PROGRESS_MS = 30_000;

/** Rejects when the runtime does not answer, or the signal fires. */
export async function imageFor(
  { images, clock }: { readonly images: Images; readonly clock: Clock },
  wanted: {
    readonly pod: Pod;
    readonly image: string;
    readonly policy: string | undefined;
  },
  tell: Tell,
  signal: AbortSignal,
): Promise<ImageForContainer> {
  const { pod, image: name } = wanted;
  let toldMs = clock.monotonicMs();
  const outcome = await images.ensure(pod, wanted, {
    onPull: () => tell({ type: 'Normal', reason: 'Pulling', message: `Pulling image "${name}"` }),
    onProgress: ({ doneBytes, totalBytes }: PullProgress) => {
      if (clock.monotonicMs() - toldMs < PROGRESS_MS) return;
      toldMs = clock.monotonicMs();
      const message = `Pulling image "${name}": ${doneBytes} of ${totalBytes} bytes`;
      tell({ type: 'Normal', reason: 'Pulling', message });
    },
    onMissingSecrets: (names) => {
      const message = `Unable to retrieve some image pull secrets (${names.join(', ')}); attempting to pull the image may not succeed.`;
      tell({ type: 'Warning', reason: 'FailedToRetrieveImagePullSecret', message });
    },
    signal,
  });
  return told(name, outcome, tell);
}

function told(name: string, outcome: ImageOutcome, tell: Tell): ImageForContainer {
  const present = `Container image "${name}" already present on machine`;
  const waits = (reason: string, event: string, message: string): ImageForContainer => {
    tell({ type: 'Warning', reason: event, message });
    tell({ type: 'Warning', reason: 'Failed', message: `Error: ${reason}` });
    return { kind: 'waits', reason, message };
  };
  switch (outcome.kind) {
    case 'present':
      tell({ type: 'Normal', reason: 'Pulled', message: present });
      return { kind: 'ready', image: outcome.image };
    case 'fallback':
      tell({
        type: 'Warning',
        reason: 'RegistryUnreachable',
        message: `No registry answered for image "${name}", using the one on this machine: ${outcome.message}`,
      });
      tell({ type: 'Normal', reason: 'Pulled', message: present });
      return { kind: 'ready', image: outcome.image };
    case 'pulled': {
      const { image, tookMs, waitedMs, from } = outcome;
      const took = `${duration(tookMs)} (${duration(waitedMs)} including waiting)`;
      const source = from === undefined ? '' : ` It came from ${from}.`;
      const message = `Successfully pulled image "${name}" in ${took}. Image size: ${image.sizeBytes} bytes.${source}`;
      tell({ type: 'Normal', reason: 'Pulled', message });
      return { kind: 'ready', image };
    }
    case 'never': {
      const message = `Container image "${name}" is not present with pull policy of Never`;
      return waits('ErrImageNeverPull', 'ErrImageNeverPull', message);
    }
    case 'invalid-name': {
      const message = `Failed to apply default image tag "${name}": couldn't parse image name "${name}": ${nameProblem(name)}`;
      return waits('InvalidImageName', 'InspectFailed', message);
    }
    case 'failed': {
      const { message } = outcome;
      const text = `Failed to pull image "${name}": ${message}`;
      tell({ type: 'Warning', reason: 'Failed', message: text });
      tell({ type: 'Warning', reason: 'Failed', message: 'Error: ErrImagePull' });
      return { kind: 'pull-failed', message };
    }
  }
}

/** To the millisecond, as Go prints it: 523ms, 1.5s, 1m2.25s. */
function duration(ms: number): string {
  const whole = Math.round(ms);
  if (whole < 1_000) return `${whole}ms`;
  const minutes = Math.floor(whole / 60_000);
  const seconds = `${(whole % 60_000) / 1_000}s`;
  return minutes === 0 ? seconds : `${minutes}m${seconds}`;
}
