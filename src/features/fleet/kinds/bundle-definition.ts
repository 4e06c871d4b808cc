/** The CustomResourceDefinition of Bundle. It must not be modified. */

import {
  CONDITIONS_SCHEMA,
  HEALTHY_COLUMN,
} from '../../../resources/apiextensions/condition-schema.ts';
import {
  AGE_COLUMN,
  ownDefinition,
  rootSchema,
} from '../../../resources/apiextensions/own-definition.ts';
import {
  about,
  checked,
  choice,
  type Fields,
  int32,
  list,
  map,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';
import { BUNDLE_PHASES, DEFAULT_POLICY, SITE_COUNTS } from './bundle.ts';
import { CONTENT_SCHEMA } from './bundle-content.ts';
import { BUNDLE_NAME_CHARACTERS_MAX } from './bundle-sections.ts';

const string: Schema = { type: 'string' };
const boolean: Schema = { type: 'boolean' };
const integer: Schema = { type: 'integer' };
const WEEK_SECONDS = 7 * 86_400;
const RULES_MAX = 256;
const VALUES: Schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

const EXPRESSION = checked(
  object({
    'key!': text(1, 317),
    'operator!': choice('In', 'NotIn', 'Exists', 'DoesNotExist'),
    values: list(text(0, 63), 256, 1),
  }),
  rule(
    'In and NotIn need values, and the other operators take none',
    "has(self.values) == (self.operator in ['In', 'NotIn'])",
  ),
);
export const SELECTOR = object({
  matchLabels: map(text(0, 63), 16),
  matchExpressions: list(EXPRESSION, 16),
});

const share = (minimum: 0 | 1): Schema => ({
  'x-kubernetes-int-or-string': true,
  minimum,
  pattern: `^(100|[1-9][0-9]|[${minimum}-9])%$`,
});

const WAVE = checked(
  object({
    selector: about('Default: all sites of the Bundle.', SELECTOR),
    sites: about(
      'How many of them have the revision after this wave, such as 5 or 10%. Default: all.',
      share(1),
    ),
  }),
  rule('set selector, sites or both', 'has(self.selector) || has(self.sites)'),
);

const POLICY = object({
  waves: about(
    'A last wave of all other sites follows them.',
    orElse(DEFAULT_POLICY.waves, list(WAVE, 16)),
  ),
  soakSeconds: about(
    'How long the sites of a wave have to stay ready.',
    orElse(DEFAULT_POLICY.soakSeconds, int32(0, WEEK_SECONDS)),
  ),
  deadlineSeconds: about(
    'How long a site may take to become ready, once it applies the revision.',
    orElse(DEFAULT_POLICY.deadlineSeconds, int32(1, WEEK_SECONDS)),
  ),
  toleratedFailures: about(
    'A count, or a percentage of the sites reached so far, rounded down.',
    orElse(DEFAULT_POLICY.toleratedFailures, share(0)),
  ),
  onFailure: about(
    'Undo returns to the last good revision. Stop leaves each site as it is.',
    orElse(DEFAULT_POLICY.onFailure, choice('Undo', 'Stop')),
  ),
});

const WORKLOAD = object({
  kind: orElse('Deployment', text(1, 63)),
  namespace: text(1, 63),
  'name!': text(1, 253),
  'replicas!': about('At all sites together.', int32(0, 1_000_000)),
});

const DIVISION = object({
  'workloads!': list(WORKLOAD, 16, 1),
  weights: about(
    'The last that matches a site counts. Default: 1.',
    list(object({ 'selector!': SELECTOR, 'weight!': int32(0, 1000) }), RULES_MAX),
  ),
  moveAfterSeconds: about(
    'The replicas of a site that is offline for so long go to the others. Default: never.',
    int32(1),
  ),
});

/** The fields of the spec that a folder's settings file has too. */
export const SETTINGS_FIELDS: Fields = {
  values: about('For all sites.', VALUES),
  valuesByLabel: about(
    'Those that match a site are merged into its values, in order.',
    list(object({ 'selector!': SELECTOR, 'values!': VALUES }), RULES_MAX),
  ),
  divide: about('Divides replicas among the sites.', DIVISION),
  rollout: orElse({}, POLICY),
};

export const BUNDLE_SPEC_SCHEMA = object({
  'content!': CONTENT_SCHEMA,
  'selector!': about(
    'Of Sites; {} selects all. A site that stops matching loses the objects once that is confirmed.',
    SELECTOR,
  ),
  ...SETTINGS_FIELDS,
  paused: about('The waves admit no further site.', boolean),
  attempt: about('Change it to roll out the same revision again.', int32(0)),
});

const STATUS = object({
  observedGeneration: integer,
  phase: choice(...BUNDLE_PHASES),
  revision: about('The BundleRevision that sites are to run.', string),
  round: about('Orders the assignments. It only grows.', integer),
  request: about(
    'The spec that the hub acts on.',
    object({ revision: string, attempt: integer, selector: string }),
  ),
  goodRevisions: about('Those that passed all waves, the newest first.', list(string)),
  recentRevisions: about('Good or not, the newest first.', list(string)),
  formerSelector: about('That of the last complete roll-out, if it has changed since.', string),
  wave: about(
    'Absent once every site may apply the revision.',
    object({
      index: integer,
      readyBefore: about('How many sites were ready when it opened.', integer),
      admitted: about('The sites that may apply the revision.', list(string)),
      trimmed: about('The list omits sites that have reported that they apply it.', boolean),
    }),
  ),
  withdrawal: about(
    'The confirmed removal from sites that the selector no longer matches.',
    object({
      'confirmed!': about('The sites that wait for their wave.', list(string)),
      'admitted!': about('The sites that are told to remove the Bundle.', list(string)),
      'nextWave!': integer,
      'reached!': about('How many sites the waves have admitted.', integer),
    }),
  ),
  isUndo: about('The revision is an earlier one.', boolean),
  failure: about('Why the roll-out was stopped or undone.', string),
  lostUntil: about('A site whose last contact was no later has no share of replicas.', string),
  progress: about('Ready and selected sites.', string),
  waveProgress: string,
  sites: object(Object.fromEntries(SITE_COUNTS.map((name) => [name, integer]))),
  failures: about(
    'Some of the failed sites. Each Site has its own in status.bundles.',
    list(object({ site: string, message: string })),
  ),
  conditions: CONDITIONS_SCHEMA,
});

export const BUNDLE_NAME_PATTERN = `^[a-z0-9]([-a-z0-9]{0,${BUNDLE_NAME_CHARACTERS_MAX - 2}}[a-z0-9])?$`;
export const BUNDLE_NAME_RULE = `the name must have at most ${BUNDLE_NAME_CHARACTERS_MAX} lower-case letters, digits and "-"`;

export const BUNDLE_DEFINITION = ownDefinition('Bundle', {
  schema: checked(
    rootSchema('Manifests or a chart that this hub rolls out to its sites.', {
      'spec!': BUNDLE_SPEC_SCHEMA,
      status: STATUS,
    }),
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
