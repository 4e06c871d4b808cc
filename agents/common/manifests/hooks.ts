/** Reads the annotations with which Argo CD and Helm put an object before or after others. Pure. */

/** Objects are applied by phase, and within a phase by wave. */
export type Stage = { readonly phase: -1 | 0 | 1; readonly wave: number };

export type Hook = {
  /** Whether the hook runs again after a change. False for Helm hooks that run only on install. */
  readonly repeats: boolean;
  /**
   * True for a Helm hook that has `pre-upgrade` but not `pre-install`. Such a hook may need objects
   * of later stages, which a first installation has not created yet.
   */
  readonly needsInstallation: boolean;
  /** The name of the annotation that asks to delete the hook when it has ended, if there is one. */
  readonly deletePolicy?: string;
};

export type Placement = {
  /** Default: wave 0 of the main phase. */
  readonly stage?: Stage;
  readonly hook?: Hook;
  /**
   * Set for a hook of an event other than install or upgrade, such as a test or a deletion: the
   * annotation with its value.
   */
  readonly otherHook?: string;
};

export const MAIN_STAGE: Stage = { phase: 0, wave: 0 };
export const ARGO_HOOK = 'argocd.argoproj.io/hook';
export const ARGO_WAVE = 'argocd.argoproj.io/sync-wave';
export const HELM_HOOK = 'helm.sh/hook';

const PHASES = new Map<string, Stage['phase']>([
  ['presync', -1],
  ['sync', 0],
  ['postsync', 1],
  ['pre-install', -1],
  ['pre-upgrade', -1],
  ['post-install', 1],
  ['post-upgrade', 1],
]);
const OTHER_EVENT =
  /^((pre|post)-(delete|rollback)|test(-success|-failure)?|(pre|post)delete|syncfail|skip)$/;

/** True for the kinds whose objects end, and so can be run again. */
export const isRun = (apiVersion: string, kind: string): boolean =>
  (apiVersion === 'batch/v1' && kind === 'Job') || (apiVersion === 'v1' && kind === 'Pod');

export const compareStages = (one: Stage, other: Stage): number =>
  one.phase - other.phase || one.wave - other.wave;

/**
 * Returns an object's stage and hook settings. Argo CD's annotations take precedence over Helm's,
 * as they do in Argo CD. Throws for annotations that cannot be honoured.
 */
export function placementOf(
  { apiVersion, kind }: { readonly apiVersion: string; readonly kind: string },
  annotations: Readonly<Record<string, unknown>>,
): Placement {
  const name = annotations[ARGO_HOOK] ? ARGO_HOOK : HELM_HOOK;
  const written = String(annotations[name] ?? '').match(/[^\s,]+/g) ?? [];
  const events = written.map((one) => one.toLowerCase()).filter((one) => !OTHER_EVENT.test(one));
  if (written.length > 0 && events.length === 0) return { otherHook: `${name}: ${written.join()}` };
  const phases = new Set(events.flatMap((event) => PHASES.get(event) ?? []));
  if (name === ARGO_HOOK) {
    const annotation = `${name}: ${written.join()}`;
    if (!events.every((event) => PHASES.has(event)))
      throw new Error(`${annotation} names no phase; write PreSync, Sync or PostSync`);
    if (apiVersion.startsWith('argoproj.io/'))
      throw new Error(`${annotation}: the end of a ${kind} cannot be awaited; write a Job`);
    if (phases.size > 1 && isRun(apiVersion, kind))
      throw new Error(`${annotation} would run it twice; write one ${kind} for each phase`);
  }
  if (phases.size === 0) {
    const wave = integerAt(annotations, ARGO_WAVE) ?? 0;
    return wave === 0 ? {} : { stage: { phase: 0, wave } };
  }
  const wave =
    integerAt(annotations, ARGO_WAVE) ?? (Number(annotations[`${HELM_HOOK}-weight`]) || 0);
  const policy = `${name}-delete-policy`;
  const asksForDeletion = /succeeded|failed/i.test(String(annotations[policy]));
  return {
    stage: { phase: Math.min(...phases) as Stage['phase'], wave },
    hook: {
      repeats: !events.every((event) => event.endsWith('-install')),
      needsInstallation: events.includes('pre-upgrade') && !events.includes('pre-install'),
      ...(asksForDeletion && { deletePolicy: policy }),
    },
  };
}

function integerAt(
  annotations: Readonly<Record<string, unknown>>,
  name: string,
): number | undefined {
  const text = String(annotations[name] ?? '').trim();
  if (text === '') return undefined;
  if (/^[-+]?\d{1,9}$/.test(text)) return Number(text);
  throw new Error(`${name}: ${JSON.stringify(text)} is no whole number; write one, such as "-1"`);
}
