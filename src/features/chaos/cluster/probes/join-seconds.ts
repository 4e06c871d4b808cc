/** Sums the samples of a probe's probers, and marks the seconds that say nothing of a pod. Pure. */

import { addSeconds, type ProbeSecond } from '../../kinds/probes.ts';

/** A pod in which the probe should run. */
export type ExpectedPod = {
  readonly id: string;
  readonly seconds: readonly ProbeSecond[];
  /** Since when it is ready on a healthy node; undefined if it is not. */
  readonly ableSinceMs: number | undefined;
  /** Why it has no prober. */
  readonly obstacle?: string | undefined;
};

export type JoinedSecond = ProbeSecond & {
  /** A pod without a sample in the last interval. `isGap`: it could have had one. */
  readonly unseen?: { readonly pod: string; readonly isGap: boolean };
};

/** One sum for each second of `all`, in order. The seconds of `pods` are among them. */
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
