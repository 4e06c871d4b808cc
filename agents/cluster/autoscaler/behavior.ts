/**
 * `behavior` of HorizontalPodAutoscalers: scaling policies and stabilization windows. Pure; after
 * KEP 853.
 */

import type { HorizontalPodAutoscaler, HPAScalingRules } from '../../common/kinds.ts';

/**
 * Recent recommendations and scale events of one autoscaler. Only in memory: a new leader starts
 * with the current size as the only recommendation.
 */
export type History = {
  readonly wishes: readonly { readonly atMs: number; readonly replicas: number }[];
  /** Number of pods added; negative for removed ones. */
  readonly changes: readonly { readonly atMs: number; readonly pods: number }[];
};

export const NO_HISTORY: History = { wishes: [], changes: [] };

/** Default behavior. */
const GROW: HPAScalingRules = {
  stabilizationWindowSeconds: 0,
  policies: [
    { type: 'Pods', value: 4, periodSeconds: 15 },
    { type: 'Percent', value: 100, periodSeconds: 15 },
  ],
};
const SHRINK: HPAScalingRules = {
  stabilizationWindowSeconds: 300,
  policies: [{ type: 'Percent', value: 100, periodSeconds: 15 }],
};
/** Maximum of stabilization windows and policy periods. */
const MEMORY_MS = 3_600_000;

export type Bounded = {
  readonly replicas: number;
  /**
   * Why the recommendation was limited, by the behavior or by minReplicas and maxReplicas; absent
   * if it was not.
   */
  readonly limited?: { readonly reason: string; readonly message: string };
  readonly stabilized?: { readonly reason: string; readonly message: string };
  readonly history: History;
};

/** Applies behavior and bounds to the recommendation `wanted`. */
export function bound(
  { spec }: HorizontalPodAutoscaler,
  current: number,
  wanted: number,
  history: History,
  nowMs: number,
): Bounded {
  const up = { ...GROW, ...spec.behavior?.scaleUp };
  const down = { ...SHRINK, ...spec.behavior?.scaleDown };
  const recent = <T extends { readonly atMs: number }>(all: readonly T[], ms = MEMORY_MS) =>
    all.filter(({ atMs }) => atMs <= nowMs && nowMs - atMs < ms);
  const former = history.wishes.length > 0 ? history.wishes : [{ atMs: nowMs, replicas: current }];
  const wishes = [...recent(former), { atMs: nowMs, replicas: wanted }];
  const changes = recent(history.changes);
  const within = (seconds: number) => [
    ...recent(former, seconds * 1000).map(({ replicas }) => replicas),
    wanted,
  ];
  const lowest = Math.min(...within(up.stabilizationWindowSeconds ?? 0));
  const highest = Math.max(...within(down.stabilizationWindowSeconds ?? 300));
  const calm = Math.min(Math.max(current, lowest), highest);
  const stabilized = calm === wanted ? {} : { stabilized: stabilization(calm > wanted) };
  const added = (seconds: number) =>
    recent(changes, seconds * 1000).reduce((sum, { pods }) => sum + pods, 0);
  const ceiling = Math.max(current, scaleLimit(up, current, added, 1));
  const floor = Math.min(current, scaleLimit(down, current, added, -1));
  const { minReplicas = 1, maxReplicas } = spec;
  const replicas = Math.min(Math.max(calm, floor, minReplicas), ceiling, maxReplicas);
  const limited =
    replicas === calm
      ? {}
      : { limited: limitation(calm, { ceiling, floor, maxReplicas, minReplicas }) };
  return { replicas, ...stabilized, ...limited, history: { wishes, changes } };
}

/** Records a scale event in the history. */
export function changed(history: History, pods: number, atMs: number): History {
  return { ...history, changes: [...history.changes, { atMs, pods }] };
}

/** How far the policies allow scaling from `current`, up (1) or down (-1). */
function scaleLimit(
  { policies = [], selectPolicy = 'Max' }: HPAScalingRules,
  current: number,
  added: (seconds: number) => number,
  direction: 1 | -1,
): number {
  if (selectPolicy === 'Disabled' || policies.length === 0) return current;
  const ends = policies.map(({ type, value, periodSeconds }) => {
    const before = current - added(periodSeconds);
    if (type === 'Pods') return before + direction * value;
    const end = before * (1 + (direction * value) / 100);
    // Any percentage of zero pods is zero, so scaling up always allows at least one pod.
    return direction > 0 ? Math.max(1, Math.ceil(end - 1e-9)) : Math.trunc(end + 1e-9);
  });
  const farthest = (selectPolicy === 'Max') === direction > 0;
  return farthest ? Math.max(...ends) : Math.min(...ends);
}

function stabilization(higher: boolean) {
  return higher
    ? {
        reason: 'ScaleDownStabilized',
        message:
          'recent recommendations were higher than current one, applying the highest recent recommendation',
      }
    : {
        reason: 'ScaleUpStabilized',
        message:
          'recent recommendations were lower than current one, applying the lowest recent recommendation',
      };
}

function limitation(
  wanted: number,
  {
    ceiling,
    floor,
    maxReplicas,
    minReplicas,
  }: Record<'ceiling' | 'floor' | 'maxReplicas' | 'minReplicas', number>,
) {
  if (wanted > Math.min(ceiling, maxReplicas)) {
    return ceiling < maxReplicas
      ? {
          reason: 'ScaleUpLimit',
          message: 'the desired replica count is increasing faster than the maximum scale rate',
        }
      : {
          reason: 'TooManyReplicas',
          message: 'the desired replica count is more than the maximum replica count',
        };
  }
  return floor > minReplicas
    ? {
        reason: 'ScaleDownLimit',
        message: 'the desired replica count is decreasing faster than the maximum scale rate',
      }
    : {
        reason: 'TooFewReplicas',
        message: 'the desired replica count is less than the minimum replica count',
      };
}
