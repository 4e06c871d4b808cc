/** Ensures a container's image, and records the kubelet's events about it. */

import type { Clock } from '../../../../src/lib/clock.ts';
import { nameProblem } from '../../../../src/resources/core/pod/image-name.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { EventText } from '../common/events.ts';
import type { PullProgress } from '../ports.ts';
import type { ImageOutcome, Images, UsableImage } from './images.ts';

export type ImageForContainer =
  | { readonly kind: 'ready'; readonly image: UsableImage }
  /** A retry will not help. */
  | { readonly kind: 'waits'; readonly reason: string; readonly message: string }
  /** Retry with backoff. */
  | { readonly kind: 'pull-failed'; readonly image: string; readonly message: string };

type RecordEvent = (event: EventText) => void;

/** Interval of progress events. */
const PROGRESS_MS = 30_000;

/** Rejects when the runtime does not answer, or the signal fires. */
export async function imageFor(
  { images, clock }: { readonly images: Images; readonly clock: Clock },
  wanted: {
    readonly pod: Pod;
    readonly image: string;
    readonly policy: string | undefined;
  },
  recordEvent: RecordEvent,
  signal: AbortSignal,
): Promise<ImageForContainer> {
  const { pod, image: name } = wanted;
  let reportedMs = clock.monotonicMs();
  const outcome = await images.ensure(pod, wanted, {
    onPull: () =>
      recordEvent({ type: 'Normal', reason: 'Pulling', message: `Pulling image "${name}"` }),
    onProgress: ({ doneBytes, totalBytes }: PullProgress) => {
      if (clock.monotonicMs() - reportedMs < PROGRESS_MS) return;
      reportedMs = clock.monotonicMs();
      const message = `Pulling image "${name}": ${doneBytes} of ${totalBytes} bytes`;
      recordEvent({ type: 'Normal', reason: 'Pulling', message });
    },
    onMissingSecrets: (names) => {
      const message = `Unable to retrieve some image pull secrets (${names.join(', ')}); attempting to pull the image may not succeed.`;
      recordEvent({ type: 'Warning', reason: 'FailedToRetrieveImagePullSecret', message });
    },
    signal,
  });
  return reportOutcome(name, outcome, recordEvent);
}

function reportOutcome(
  name: string,
  outcome: ImageOutcome,
  recordEvent: RecordEvent,
): ImageForContainer {
  const present = `Container image "${name}" already present on machine`;
  const waits = (reason: string, event: string, message: string): ImageForContainer => {
    recordEvent({ type: 'Warning', reason: event, message });
    recordEvent({ type: 'Warning', reason: 'Failed', message: `Error: ${reason}` });
    return { kind: 'waits', reason, message };
  };
  switch (outcome.kind) {
    case 'present':
      recordEvent({ type: 'Normal', reason: 'Pulled', message: present });
      return { kind: 'ready', image: outcome.image };
    case 'fallback':
      recordEvent({
        type: 'Warning',
        reason: 'RegistryUnreachable',
        message: `No registry answered for image "${name}", using the one on this machine: ${outcome.message}`,
      });
      recordEvent({ type: 'Normal', reason: 'Pulled', message: present });
      return { kind: 'ready', image: outcome.image };
    case 'pulled': {
      const { image, tookMs, waitedMs, from } = outcome;
      const took = `${duration(tookMs)} (${duration(waitedMs)} including waiting)`;
      const source = from === undefined ? '' : ` It came from ${from}.`;
      const message = `Successfully pulled image "${name}" in ${took}. Image size: ${image.sizeBytes} bytes.${source}`;
      recordEvent({ type: 'Normal', reason: 'Pulled', message });
      return { kind: 'ready', image };
    }
    case 'foreign': {
      const message = `Trying image "${name}", although ${outcome.message}`;
      recordEvent({ type: 'Warning', reason: 'WrongArchitecture', message });
      return { kind: 'ready', image: outcome.image };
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
      recordEvent({ type: 'Warning', reason: 'Failed', message: text });
      recordEvent({ type: 'Warning', reason: 'Failed', message: 'Error: ErrImagePull' });
      return { kind: 'pull-failed', image: name, message };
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
