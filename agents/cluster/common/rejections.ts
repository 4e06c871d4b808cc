/**
 * Backoff for pods that their node rejects at admission. The scheduler does not know every reason
 * for a rejection, and would send each replacement pod to the same node, many times a second.
 *
 * An annotation on a replacement pod (a successor) counts its rejected predecessors. If the
 * successor is rejected too, it is not replaced until its backoff ends; the owner's other pods are
 * not affected. The backoff is read from the pod, so a new leader continues it. Deleting the pod or
 * changing the template ends the backoff.
 */

import { formatKey } from '../../../src/client/keys.ts';
import type { ObjectKey } from '../../../src/client/types.ts';
import { backoffMs } from '../../../src/lib/backoff.ts';
import type { Pod } from '../../common/kinds.ts';
import { isPodRejected } from '../../common/rejected-pods.ts';
import { sinceMs } from '../../common/times.ts';

type Streak = { readonly count: number; readonly endsMs: number };

/** `<rejected predecessors>/<revision of the template>`. */
const REJECTIONS = 'skein.io/rejections';
/** The backoff starts with the second rejection in a row. The first is retried at once. */
const BACKOFF = { initialMs: 1000, maxMs: 10_000 };
/**
 * Rejection reasons that last until a person acts, and so get a longer backoff. Other reasons, such
 * as a shortage, a taken port or a missing device, may pass at any time.
 */
const LASTING = /^(SysctlForbidden|AppArmor|PodOS)/;
const LASTING_BACKOFF = { ...BACKOFF, maxMs: 300_000 };
/** A pod created more than this long after the end of a backoff starts a new count. */
const STREAK_MS = 120_000;

/**
 * How much longer the replacement of a rejected pod must wait, if the replacement would have the
 * template `revision`. 0 for any other pod. `nowMs` is wall time.
 */
export function rejectionBackoffMs(pod: Pod, revision: string, nowMs: number): number {
  if (!isPodRejected(pod) || pod.metadata.deletionTimestamp !== undefined) return 0;
  if (predecessorsOf(pod).revision !== revision) return 0;
  return Math.max(0, backoffEndMs(pod, nowMs) - nowMs);
}

/**
 * Carries the rejection count from a rejected pod to its successor, which may be created after the
 * rejected pod is gone. The count is in memory, so a change of leader in between resets it.
 */
export class RejectionStreaks {
  readonly #placeOf: (pod: Pod) => string;
  /** By owner, then by place and revision. */
  readonly #streaks = new Map<string, Map<string, Streak>>();

  /**
   * `placeOf` returns what a pod and its successor have in common, such as a DaemonSet pod's node.
   * By default all pods of an owner share one count.
   */
  constructor(placeOf: (pod: Pod) => string = () => '') {
    this.#placeOf = placeOf;
  }

  /** Notes the rejected ones among an owner's pods. */
  observe(owner: ObjectKey, pods: readonly Pod[], nowMs: number): void {
    const key = formatKey(owner);
    const known = [...(this.#streaks.get(key) ?? [])];
    const streaks = new Map(known.filter(([, { endsMs }]) => endsMs > nowMs));
    for (const pod of pods.filter(isPodRejected)) {
      const { count, revision } = predecessorsOf(pod);
      const place = `${this.#placeOf(pod)}/${revision}`;
      const dueMs = backoffEndMs(pod, nowMs);
      // Increase the count only once the backoff has ended. Otherwise the count would grow with
      // each further replica.
      const streak = { count: dueMs <= nowMs ? count + 1 : count, endsMs: dueMs + STREAK_MS };
      if (streak.endsMs > nowMs && streak.count >= (streaks.get(place)?.count ?? 0))
        streaks.set(place, streak);
    }
    if (streaks.size > 0) this.#streaks.set(key, streaks);
    else this.#streaks.delete(key);
  }

  /** A new pod of `revision`, annotated if it succeeds a rejected one. */
  annotate(owner: ObjectKey, pod: Pod, revision: string): Pod {
    const streaks = this.#streaks.get(formatKey(owner));
    const place = this.#placeOf(pod);
    // The first pod of a streak has no annotation, and so no revision.
    const streak = streaks?.get(`${place}/${revision}`) ?? streaks?.get(`${place}/`);
    if (!streak) return pod;
    const annotations = {
      ...pod.metadata.annotations,
      [REJECTIONS]: `${streak.count}/${revision}`,
    };
    return { ...pod, metadata: { ...pod.metadata, annotations } };
  }

  /** Drops what is known of a deleted owner. */
  forget(owner: ObjectKey): void {
    this.#streaks.delete(formatKey(owner));
  }
}

function predecessorsOf({ metadata }: Pod): { count: number; revision: string } {
  const [, count = 0, revision = ''] =
    /^(\d{1,9})\/(.+)$/.exec(metadata.annotations?.[REJECTIONS] ?? '') ?? [];
  return { count: Number(count), revision };
}

/**
 * When a rejected pod's backoff ends. The backoff counts from the pod's creation, so a pod that ran
 * for a long time before its node rejected it is replaced at once.
 */
function backoffEndMs(pod: Pod, nowMs: number): number {
  const { count } = predecessorsOf(pod);
  const createdMs = sinceMs(pod, pod.metadata.creationTimestamp, nowMs) || 0;
  const backoff = LASTING.test(pod.status?.reason ?? '') ? LASTING_BACKOFF : BACKOFF;
  return createdMs + (count === 0 ? 0 : backoffMs(count - 1, backoff));
}
