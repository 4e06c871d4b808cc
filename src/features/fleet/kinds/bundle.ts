/** The kind Bundle: what a hub rolls out to its sites. Pure. */

import * as v from 'valibot';
import { HEALTHY_COLUMN } from '../../../extension/kinds/conditions.ts';
import { SELECTOR } from '../../../extension/kinds/selector.ts';
import { isRecord } from '../../../lib/is-record.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Stored,
} from '../../../resources/declared/kind.ts';
import {
  about,
  annotated,
  anyObject,
  checked,
  choice,
  type Fields,
  flag,
  int32,
  integer,
  intOrString,
  list,
  map,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../resources/declared/schema.ts';
import type { LabelSelector } from '../../../resources/generated/kinds.ts';
import { CONTENT_SCHEMA } from './bundle-content.ts';
import type { RevisionSource } from './bundle-revision.ts';
import { BUNDLE_NAME_CHARACTERS_MAX } from './bundle-sections.ts';
import { FULL_CONDITIONS } from './conditions.ts';
import { CHANGES_SCHEMA } from './content-changes.ts';

export type Bundle = Omit<Stored<typeof BUNDLES>, 'spec'> & { readonly spec: BundleSpec };
export type BundleSpec = WithSelectors<Infer<typeof BUNDLE_SPEC_SCHEMA>>;
export type BundleStatus = Infer<typeof STATUS>;
export type Values = Readonly<Record<string, unknown>>;
export type Wave = RolloutPolicy['waves'][number];
export type RolloutPolicy = BundleSpec['rollout'];
export type Overlay = NonNullable<BundleSpec['overlays']>[number];
export type Division = NonNullable<BundleSpec['divide']>;
export type DependencyState = (typeof DEPENDENCY_STATES)[number];
/** The wave of a roll-out that is in progress. */
export type WaveState = NonNullable<BundleStatus['wave']>;
export type Withdrawal = NonNullable<BundleStatus['withdrawal']>;
export type SiteCounts = v.InferOutput<typeof SITE_COUNTS>;

/** What belongs to a revision besides its content. */
export type RevisionSettings = Pick<
  BundleSpec,
  'values' | 'valuesByLabel' | 'valuesBySite' | 'overlays' | 'divide'
>;

export type WholeRevision = RevisionSettings & Pick<BundleSpec, 'content'>;

export type StoredRevision = { readonly whole: WholeRevision; readonly madeAtMs: number };

/** What a user may give of a spec, besides the content. */
export type Settings = RevisionSettings & {
  readonly selector?: LabelSelector;
  readonly rollout?: Partial<RolloutPolicy>;
  readonly dependsOn?: BundleSpec['dependsOn'];
  readonly dependsOnSelectors?: BundleSpec['dependsOnSelectors'];
  readonly labels?: BundleSpec['labels'];
  readonly paused?: BundleSpec['paused'];
};

/** The part of the status that a new leader needs to go on with a roll-out. */
export type RolloutState = {
  readonly [K in 'phase' | 'revision' | 'round' | 'request' | 'goodRevisions']: NonNullable<
    BundleStatus[K]
  >;
} & Pick<
  BundleStatus,
  'recentRevisions' | 'formerSelector' | 'wave' | 'isUndo' | 'failure' | 'lostUntil'
>;

/** Gives each field `selector` the type that the functions on labels take, which is not read-only. */
type WithSelectors<T> = T extends object
  ? {
      readonly [K in keyof T]: K extends 'selector' ? LabelSelector : WithSelectors<T[K]>;
    }
  : T;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [BUNDLES.name]: Bundle;
  }
}

export const DEFAULT_POLICY = {
  waves: [{ sites: 1 }, { sites: '10%' }, { sites: '50%' }],
  soakSeconds: 60,
  deadlineSeconds: 600,
  toleratedFailures: '10%',
  onFailure: 'Undo' as const,
};

export const BUNDLE_NAME_PATTERN = `^[a-z0-9]([-a-z0-9]{0,${BUNDLE_NAME_CHARACTERS_MAX - 2}}[a-z0-9])?$`;
export const BUNDLE_NAME_RULE = `the name must have at most ${BUNDLE_NAME_CHARACTERS_MAX} lower-case letters, digits and "-"`;

/** The states of a Bundle at a site, by their names in Rancher Fleet. */
export const DEPENDENCY_STATES = [
  'Ready',
  'Modified',
  'NotReady',
  'WaitApplied',
  'ErrApplied',
  'OutOfSync',
  'Pending',
] as const;

export const WAVES_MAX = 16;
const WEEK_SECONDS = 7 * 86_400;
const RULES_MAX = 256;
const NAMED_SITES_MAX = 10_000;
const DEPENDENCIES_MAX = 16;
export const LABELS_MAX = 64;
const VALUES = anyObject();

/** A number of sites, or a percentage of them. */
const share = (minimum: 0 | 1) =>
  annotated({ minimum, pattern: `^(100|[1-9][0-9]|[${minimum}-9])%$` }, intOrString);

/**
 * An object whose fields are optional in the CRD but required in the TypeScript type, because the
 * hub always writes them.
 */
const alwaysWritten = <const F extends Fields>(fields: F) =>
  object(fields) as Schema as v.ObjectSchema<F, undefined>;

const WAVE = checked(
  object({
    selector: about(
      'Selects, by their labels, the Sites from which this wave of the roll-out chooses. Default: all Sites of the Bundle.',
      SELECTOR,
    ),
    sites: about(
      'How many of the Sites that this wave selects run the new revision after the wave, including Sites of earlier waves. Give a number or a percentage, such as 5 or 10%. A percentage is rounded up. Default: all.',
      share(1),
    ),
  }),
  rule('set selector, sites or both', 'has(self.selector) || has(self.sites)'),
);

const POLICY = object({
  waves: about(
    'The stages (waves) in which a new revision is rolled out to the sites, in order. After the listed waves, a final wave covers all remaining sites.',
    orElse(DEFAULT_POLICY.waves, list(WAVE, WAVES_MAX)),
  ),
  soakSeconds: about(
    'How many seconds the sites of one wave of the roll-out must stay ready before the next wave begins.',
    orElse(DEFAULT_POLICY.soakSeconds, int32(0, WEEK_SECONDS)),
  ),
  deadlineSeconds: about(
    'How many seconds a site may take to become ready after it begins to apply a revision. After that, the revision has failed at that site.',
    orElse(DEFAULT_POLICY.deadlineSeconds, int32(1, WEEK_SECONDS)),
  ),
  toleratedFailures: about(
    'How many sites may fail before the whole roll-out fails. Give a number, or a percentage of the sites that the roll-out has reached so far, which is rounded down.',
    orElse(DEFAULT_POLICY.toleratedFailures, share(0)),
  ),
  onFailure: about(
    'What happens when a roll-out fails. Undo returns the sites to the last revision that was rolled out completely, if there is one. Stop ends the roll-out, and leaves each site as it is.',
    orElse(DEFAULT_POLICY.onFailure, choice('Undo', 'Stop')),
  ),
});

const WORKLOAD = object({
  kind: orElse('Deployment', text(1, 63)),
  namespace: text(1, 63),
  'name!': text(1, 253),
  'replicas!': about(
    'The total number of replicas of this workload, which is divided among the sites.',
    int32(0, 1_000_000),
  ),
});

const DIVISION = object({
  'workloads!': list(WORKLOAD, 16, 1),
  weights: about(
    "Weights that decide each site's share of the replicas. A site gets the weight of the last entry whose selector matches its labels, or 1 if no entry matches.",
    list(object({ 'selector!': SELECTOR, 'weight!': int32(0, 1000) }), RULES_MAX),
  ),
  moveAfterSeconds: about(
    'How many seconds a site may be offline before its share of the replicas moves to the other sites. Default: the share never moves.',
    int32(1),
  ),
});

const OVERLAY = object({
  'name!': about(
    'The name of this overlay, which appears in status and error messages.',
    text(1, 63),
  ),
  sites: about(
    'The names of the Sites that get this overlay. If the overlay also has a selector, a Site must match both.',
    list(text(1, 253), NAMED_SITES_MAX, 1),
  ),
  selector: about(
    'Selects, by their labels, the Sites that get this overlay; {} selects all. If the overlay also lists sites by name, a Site must match both.',
    SELECTOR,
  ),
  values: about(
    'Values for the sites of this overlay. They override spec.values and spec.valuesByLabel, and are overridden by spec.valuesBySite.',
    VALUES,
  ),
  content: about(
    "How the content for this overlay's sites differs from spec.content. Files are replaced or added by name, and any other field replaces the same field of spec.content.",
    CHANGES_SCHEMA,
  ),
  skip: about(
    'If true, the sites of this overlay do not get the Bundle, as if spec.selector did not match them.',
    flag,
  ),
});

const DEPENDENCY = object({
  'selector!': about(
    'Selects the Bundles to wait for, by the labels in their spec.labels.',
    SELECTOR,
  ),
  acceptedStates: about(
    'The states in which the selected Bundles satisfy this dependency at a site, named as in Rancher Fleet. Default: Ready.',
    list(choice(...DEPENDENCY_STATES), DEPENDENCY_STATES.length, 1),
  ),
});

/** The fields of the spec that a folder's settings file has too. */
export const SETTINGS_FIELDS = {
  values: about(
    'Values for all sites. They are passed to the Helm chart, and fill the fleet.values placeholders in manifests.',
    VALUES,
  ),
  valuesByLabel: about(
    'Values for the sites with certain labels. All entries whose selector matches a site are merged over spec.values, in the order of this list.',
    list(object({ 'selector!': SELECTOR, 'values!': VALUES }), RULES_MAX),
  ),
  valuesBySite: about(
    'Values for individual sites, by the name of the Site. They override the values from all other fields.',
    // Otherwise managedFields would repeat every key.
    annotated({ 'x-kubernetes-map-type': 'atomic' }, map(VALUES, NAMED_SITES_MAX)),
  ),
  divide: about(
    'Divides a total number of replicas of each listed workload among the sites, instead of running the same number at every site.',
    DIVISION,
  ),
  dependsOn: about(
    'The names of other Bundles that must be ready at a site before that site begins to apply a revision of this Bundle.',
    list(text(1, BUNDLE_NAME_CHARACTERS_MAX, BUNDLE_NAME_PATTERN), DEPENDENCIES_MAX),
  ),
  rollout: orElse({}, POLICY),
};

export const BUNDLE_SPEC_SCHEMA = object({
  'content!': CONTENT_SCHEMA,
  'selector!': about(
    "Selects, by their labels, the Sites that get this Bundle; {} selects all. A site that stops matching keeps the Bundle's objects until you confirm their removal.",
    SELECTOR,
  ),
  ...SETTINGS_FIELDS,
  dependsOnSelectors: about(
    "Selects, by label, other Bundles that must be ready (or in one of the entry's acceptedStates) at a site before that site begins to apply a revision of this Bundle. Each entry must match at least one Bundle that the site gets.",
    list(DEPENDENCY, DEPENDENCIES_MAX),
  ),
  labels: about(
    'Labels by which other Bundles can select this Bundle in their spec.dependsOnSelectors.',
    map(text(0, 63), LABELS_MAX),
  ),
  overlays: about(
    'Variants of the Bundle, with different content or values for some sites. A site gets the first overlay that matches it, or none.',
    list(OVERLAY, RULES_MAX),
  ),
  paused: about(
    'If true, the roll-out is paused: no further site begins to apply the new revision.',
    flag,
  ),
  attempt: about(
    'Change this number to roll out the same revision again, for example after a failure.',
    int32(0),
  ),
});

export const SITE_COUNTS = alwaysWritten({
  selected: integer(),
  ready: integer(),
  updating: integer(),
  pending: integer(),
  failed: integer(),
  ahead: integer(),
  removing: integer(),
});

const STATUS = object({
  observedGeneration: integer(),
  phase: choice('Progressing', 'Waiting', 'Paused', 'Complete', 'Undone', 'Failed'),
  revision: about('The name of the BundleRevision that the sites should run.', text()),
  round: about(
    'A number that increases with each new roll-out or undo. Sites use it to refuse requests that are older than the ones they already have.',
    integer(),
  ),
  request: about(
    'The revision, attempt and selector that the hub has last taken from the spec. After an automatic undo, this revision differs from status.revision.',
    alwaysWritten({ revision: text(), attempt: integer(), selector: text() }),
  ),
  goodRevisions: about(
    'The names of the latest revisions whose roll-out was completed, the newest first. An undo returns to one of these revisions.',
    list(text()),
  ),
  recentRevisions: about(
    'The names of the latest revisions of this Bundle, whether or not their roll-out succeeded, the newest first.',
    list(text()),
  ),
  formerSelector: about(
    'The selector of Sites at the time of the last complete roll-out. Present only while spec.selector has changed since then.',
    text(),
  ),
  wave: about(
    'The current wave (stage) of the roll-out. Absent once every site may apply the revision.',
    alwaysWritten({
      index: integer(),
      readyBefore: about(
        'How many sites were already ready with the revision when the current wave began.',
        integer(),
      ),
      admitted: about(
        'The names of the sites that the roll-out has allowed to apply the revision so far.',
        list(text()),
      ),
      trimmed: v.optional(
        about(
          'True if status.wave.admitted was shortened to save space. That list then omits sites that have already reported on applying the revision.',
          flag,
        ),
      ),
    }),
  ),
  withdrawal: about(
    'The progress of removing the Bundle from sites that spec.selector no longer matches. Once you have confirmed that removal, it proceeds in the same waves as a roll-out.',
    object({
      'confirmed!': about(
        "The sites from which the Bundle's removal is confirmed, but which no wave has reached yet.",
        list(text()),
      ),
      'admitted!': about('The sites that the hub has told to remove the Bundle.', list(text())),
      'nextWave!': integer(),
      'reached!': about('How many sites have been told to remove the Bundle so far.', integer()),
    }),
  ),
  isUndo: about(
    'True if status.revision is an earlier revision to which the Bundle has returned.',
    flag,
  ),
  failure: about('Why the roll-out was stopped or undone.', text()),
  lostUntil: about(
    'With spec.divide.moveAfterSeconds: an offline site whose last contact with the hub was at or before this time counts as lost, and its share of the replicas goes to the other sites.',
    text(),
  ),
  progress: about(
    'How many sites are ready, out of all sites that the Bundle selects, such as 8/10.',
    text(),
  ),
  waveProgress: text(),
  sites: SITE_COUNTS,
  failures: about(
    'Up to 10 of the sites at which the Bundle has failed, each with its message. For any other site, see status.bundles of its Site object.',
    list(alwaysWritten({ site: text(), message: text() })),
  ),
  conditions: FULL_CONDITIONS,
});

export const BUNDLES = declareCustomKind({
  name: 'bundles.skein.io',
  kind: 'Bundle',
  schema: checked(
    rootSchema(
      'Manifests or a Helm chart that this cluster, as the hub of a fleet, rolls out to the clusters that it manages (its sites).',
      {
        'spec!': BUNDLE_SPEC_SCHEMA,
        status: STATUS,
      },
    ),
    rule(BUNDLE_NAME_RULE, `self.metadata.name.matches('${BUNDLE_NAME_PATTERN}')`),
  ),
  columns: [
    { name: 'Phase', type: 'string', jsonPath: '.status.phase' },
    { name: 'Wave', type: 'string', jsonPath: '.status.waveProgress' },
    { name: 'Ready', type: 'string', jsonPath: '.status.progress' },
    { name: 'Pending', type: 'integer', jsonPath: '.status.sites.pending' },
    { name: 'Failed', type: 'integer', jsonPath: '.status.sites.failed' },
    { name: 'Revision', type: 'string', jsonPath: '.status.revision' },
    HEALTHY_COLUMN,
    AGE_COLUMN,
    { name: 'Selector', type: 'string', jsonPath: '.status.request.selector', priority: 1 },
    { name: 'Message', type: 'string', jsonPath: '.status.conditions[0].message', priority: 1 },
  ],
});

/** The part of a spec whose change makes a new revision. */
export function sourceOf(bundle: string, spec: BundleSpec): RevisionSource {
  const { content, values, valuesByLabel, valuesBySite, overlays, divide } = spec;
  return { bundle, content, settings: { values, valuesByLabel, valuesBySite, overlays, divide } };
}

/**
 * Merges values deeply. Unlike a JSON merge patch it keeps a null, because a null tells Helm to
 * drop a chart's default.
 */
export function mergeValues(base: Values, over: Values): Values {
  const merged = Object.entries(over).map(([key, value]) => [
    key,
    isRecord(value) && isRecord(base[key]) ? mergeValues(base[key], value) : value,
  ]);
  return { ...base, ...Object.fromEntries(merged) };
}
