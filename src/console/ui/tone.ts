/** How good or bad the status words of Kubernetes are. */

export type Tone = 'ok' | 'warning' | 'error' | 'critical' | 'neutral' | 'progress';

/** The first match counts. */
const TONES: readonly (readonly [RegExp, Tone])[] = [
  [/Err|BackOff|Fail|Invalid|OOMKilled|Evicted|NotReady|Lost|Denied|Exceeded|Cannot/, 'error'],
  [/ExitCode|Signal/, 'error'],
  [
    /Unknown|Warning|SchedulingDisabled|Unschedulable|Released|Suspended|Gated|Degraded|Undone/,
    'warning',
  ],
  [/^(Pending|Terminating|Init:|Progressing)|Creating|Initializing/, 'progress'],
  [/^(Running|Ready|Active|Bound|Available|Established|Applied|Approved|Healthy)\b/, 'ok'],
];

/** The tone of a status as kubectl prints it; `neutral` for an unknown word. */
export function toneOf(status: string): Tone {
  return TONES.find(([pattern]) => pattern.test(status))?.[1] ?? 'neutral';
}
