/** Bundle (`skein.io/v1`): what a hub rolls out. `bundle-definition.ts` describes the fields. Pure. */

import { isRecord } from '../../../lib/is-record.ts';
import { matchesLabelSelector } from '../../../resources/common/labels.ts';
import type { Condition, LabelSelector } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { BundleContent } from './bundle-content.ts';
import type { RevisionSource } from './bundle-revision.ts';
import type { ReplicaShare } from './bundle-sections.ts';

export type Labels = Readonly<Record<string, string>>;
export type Values = Readonly<Record<string, unknown>>;
export type Wave = { readonly selector?: LabelSelector; readonly sites?: number | string };

export type RolloutPolicy = {
  readonly waves: readonly Wave[];
  readonly soakSeconds: number;
  readonly deadlineSeconds: number;
  readonly toleratedFailures: number | string;
  readonly onFailure: 'Undo' | 'Stop';
};

export type Division = {
  /** Each with its replicas at all sites together. */
  readonly workloads: readonly ReplicaShare[];
  readonly weights?: readonly { readonly selector: LabelSelector; readonly weight: number }[];
  readonly moveAfterSeconds?: number;
};

/** What belongs to a revision besides its content. */
export type RevisionSettings = {
  readonly values?: Values;
  readonly valuesByLabel?: readonly { readonly selector: LabelSelector; readonly values: Values }[];
  readonly divide?: Division;
};

/** What a user may give of a spec, besides the content. */
export type Settings = RevisionSettings & {
  readonly selector?: LabelSelector;
  readonly rollout?: Partial<RolloutPolicy>;
};

export type BundleSpec = RevisionSettings & {
  readonly content: BundleContent;
  readonly selector: LabelSelector;
  readonly rollout: RolloutPolicy;
  readonly paused?: boolean;
  readonly attempt?: number;
};

/** The open wave of a roll-out. */
export type WaveState = {
  readonly index: number;
  readonly readyBefore: number;
  readonly admitted: readonly string[];
  readonly trimmed?: boolean;
};

/** The confirmed removal from sites that the selector no longer matches. */
export type Withdrawal = {
  readonly confirmed: readonly string[];
  readonly admitted: readonly string[];
  readonly nextWave: number;
  readonly reached: number;
};

/** All that a new leader needs to go on. */
export type RolloutState = {
  readonly phase: (typeof BUNDLE_PHASES)[number];
  readonly revision: string;
  readonly round: number;
  readonly request: {
    readonly revision: string;
    readonly attempt: number;
    readonly selector: string;
  };
  readonly goodRevisions: readonly string[];
  readonly recentRevisions?: readonly string[] | undefined;
  readonly formerSelector?: string | undefined;
  readonly wave?: WaveState | undefined;
  readonly isUndo?: boolean | undefined;
  readonly failure?: string | undefined;
  readonly lostUntil?: string | undefined;
};

export type SiteCounts = Record<(typeof SITE_COUNTS)[number], number>;

export type BundleStatus = Partial<RolloutState> & {
  readonly observedGeneration?: number;
  readonly withdrawal?: Withdrawal | undefined;
  readonly progress?: string;
  readonly waveProgress?: string | undefined;
  readonly sites?: Readonly<SiteCounts>;
  readonly failures?: readonly { readonly site: string; readonly message: string }[];
  readonly conditions?: readonly Condition[];
};

export type Bundle = KubeObject & { readonly spec: BundleSpec; readonly status?: BundleStatus };

/** The name of the definition. */
export const BUNDLES = 'bundles.skein.io';

export const BUNDLE_PHASES = [
  'Progressing',
  'Waiting',
  'Paused',
  'Complete',
  'Undone',
  'Failed',
] as const;
export const SITE_COUNTS = [
  'selected',
  'ready',
  'updating',
  'pending',
  'failed',
  'ahead',
  'removing',
] as const;

export const DEFAULT_POLICY: RolloutPolicy = {
  waves: [{ sites: 1 }, { sites: '10%' }, { sites: '50%' }],
  soakSeconds: 60,
  deadlineSeconds: 600,
  toleratedFailures: '10%',
  onFailure: 'Undo',
};

/** The part of a spec whose change makes a new revision. */
export function sourceOf(bundle: string, spec: BundleSpec): RevisionSource {
  const { content, values, valuesByLabel, divide } = spec;
  return { bundle, content, settings: { values, valuesByLabel, divide } };
}

/** The values of a site with these labels. */
export function valuesFor(
  { values, valuesByLabel = [] }: RevisionSettings,
  labels: Labels,
): Values {
  return valuesByLabel
    .filter(({ selector }) => matchesLabelSelector(selector, labels))
    .reduce((own, rule) => mergeValues(own, rule.values), values ?? {});
}

/** Unlike a merge patch it keeps a null, by which Helm drops a chart's default. */
export function mergeValues(base: Values, over: Values): Values {
  const merged = Object.entries(over).map(([key, value]) => [
    key,
    isRecord(value) && isRecord(base[key]) ? mergeValues(base[key], value) : value,
  ]);
  return { ...base, ...Object.fromEntries(merged) };
}
