/** What the decisions of this folder share. Pure. */

import { matchesLabelSelector, type Selector } from '../../../../resources/common/labels.ts';
import type { Artifacts } from '../../kinds/artifacts.ts';
import { type RevisionSettings, type Values, valuesFor } from '../../kinds/bundle.ts';
import type { BundleReport, ReplicaShare } from '../../kinds/bundle-sections.ts';
import type { Labels } from '../../kinds/messages.ts';

/** A BundleRevision without its files. */
export type Revision = {
  readonly name: string;
  readonly digest: string;
  readonly settings: RevisionSettings;
  readonly artifacts: Artifacts;
  valuesFor(labels: Labels): Values;
};

export type SiteFacts = {
  readonly name: string;
  readonly labels: Labels;
  readonly labelChanges: number;
  /** When they last changed, in seconds, as rounds are. Default: never. */
  readonly relabelledAt?: number;
  readonly reports: readonly BundleReport[];
  /** `unsure`: not connected, but its Site does not say so yet, as after a change of leader. */
  readonly link: 'up' | 'unsure' | 'down';
  readonly lastContactTime?: string | undefined;
};

/** What a Bundle's stored state means for its sites. */
export type RolloutPlan = {
  readonly kind: 'rollout';
  readonly round: number;
  readonly selector: Selector;
  readonly revision: Revision;
  readonly lastGood: Revision | undefined;
  /** The sites for which `lastGood` has passed its waves. */
  readonly goodAt: Selector;
  /** Who may apply it: all, the admitted sites, or also those which report that they do. */
  readonly gate: 'open' | 'listed' | 'trimmed';
  readonly admitted: ReadonlySet<string>;
  /** The sites that are no longer selected, and may remove the Bundle. */
  readonly withdrawn: ReadonlySet<string>;
  /** The Bundle's confirmations for its sites, and whether all that this revision drops is confirmed. */
  readonly confirmations: readonly string[];
  readonly isRevisionConfirmed: boolean;
  readonly shares: ReadonlyMap<string, readonly ReplicaShare[]>;
  /** Those of `lastGood`, while there are waves. */
  readonly goodShares: ReadonlyMap<string, readonly ReplicaShare[]>;
  readonly terms: {
    readonly deadlineSeconds: number;
    readonly keepFailed?: true;
    readonly isUndo?: true;
  };
};

export type Plan = RolloutPlan | { readonly kind: 'removal'; readonly round: number };

/** Where one site stands with one Bundle. */
export type Standing = {
  readonly site: SiteFacts;
  /** `preparing`: it fetches or has not answered. `staged`: it could apply the revision now. */
  readonly state:
    | 'preparing'
    | 'staged'
    | 'held'
    | 'outside-window'
    | 'applying'
    | 'ready'
    | 'failed'
    | 'ahead'
    | 'removing';
  /** It may apply the revision or, if it is `removing`, remove the Bundle. */
  readonly isAdmitted?: boolean;
  /** Why it does not carry out a removal. */
  readonly postponement?: 'held' | 'outside-window' | undefined;
  /** It got the Bundle with labels that the hub does not know. */
  readonly hasStaleLabels?: boolean;
  /** Confirms what its pruner holds. */
  readonly removalToken?: string | undefined;
  /** The revision differs there from the last good one. */
  readonly isAffected?: boolean;
  /** Its failure would say nothing about the revision. */
  readonly isExcused?: boolean;
  /** It has none of the divided replicas, so that its success says little. */
  readonly isIdle?: boolean;
  /** The revision that it runs. */
  readonly applied?: string | undefined;
  readonly message?: string | undefined;
};

export type TimedStanding = Standing & {
  /** Monotonic: when this leader staged the revision there, admitted the site, or saw it relapse. */
  readonly sinceMs: number;
  /** It has been ready in this round. */
  readonly wasReady: boolean;
};

/** As `valuesFor`; sites that match the same rules share one object. */
export function sharedValues(settings: RevisionSettings): Revision['valuesFor'] {
  const known = new Map<string, Values>();
  const { valuesByLabel = [] } = settings;
  return (labels) => {
    const key = valuesByLabel
      .map(({ selector }) => Number(matchesLabelSelector(selector, labels)))
      .join('');
    const values = known.get(key) ?? valuesFor(settings, labels);
    known.set(key, values);
    return values;
  };
}
