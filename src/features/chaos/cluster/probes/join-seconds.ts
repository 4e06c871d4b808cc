/**
 * Sums the samples from all probers of a probe, and marks the seconds in which a pod has no sample.
 * Pure.
 */

import { addSeconds, type ProbeSecond } from '../../kinds/probes.ts';

/** A pod in which the probe should run. */
export type ExpectedPod = {
  readonly id: string;
  readonly seconds: readonly ProbeSecond[];
  /** Since when the pod has been ready on a healthy node; undefined if it is not now. */
  readonly ableSinceMs: number | undefined;
  /** Why no prober runs in the pod. */
  readonly obstacle?: string | undefined;
};

export type JoinedSecond = ProbeSecond & {
  /**
   * A pod that had no sample in the last interval. `isGap` is true if the pod was ready on a
   * healthy node, and so should have had one.
   */
  readonly unseen?: { readonly pod: string; readonly isGap: boolean };
};

/**
 * Returns one sum for each second in `all`, in order of time. `all` includes the seconds of `pods`.
 */
export function joinSeconds(
  all: readonly ProbeSecond[],
  pods: readonly ExpectedPod[],
  intervalMs: number,
): JoinedSecond[] {
  const podOf = new Map(pods.flatMap(({ id, seconds }) => seconds.map((one) => [one, id])));
  return [...Map.groupBy(all, ({ atMs }) => atMs)]
    .sort(([a], [b]) => a - b)
    .map(([atMs, parts]) => {
      const sum = parts.map((part) => withPodNamed(part, podOf.get(part))).reduce(addSeconds);
      const isRecent = (one: ProbeSecond) => one.atMs <= atMs && one.atMs > atMs - intervalMs;
      const lacking = pods.filter(({ seconds }) => !seconds.some(isRecent));
      const able = lacking.find(({ ableSinceMs = Infinity }) => ableSinceMs <= atMs);
      const { id, obstacle } = able ?? lacking[0] ?? {};
      if (id === undefined) return sum;
      const pod = obstacle ? `${id} (${obstacle})` : id;
      return { ...sum, unseen: { pod, isGap: able !== undefined } };
    });
}

function withPodNamed(second: ProbeSecond, id: string | undefined): ProbeSecond {
  const { message } = second;
  return message && id && !message.includes(id)
    ? { ...second, message: `${message} in ${id}` }
    : second;
}
