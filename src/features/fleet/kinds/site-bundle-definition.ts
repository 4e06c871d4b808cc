/** The CustomResourceDefinition of SiteBundle. It must not be modified. */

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
  choice,
  list,
  object,
  orElse,
  type Schema,
} from '../../../resources/apiextensions/schema-builders.ts';
import { BUNDLE_REPORT_SCHEMA } from './bundle-sections.ts';

const string: Schema = { type: 'string' };
const flag: Schema = { type: 'boolean' };
const count: Schema = { type: 'integer', format: 'int64', minimum: 0 };

const RELEASE = object({
  'sequence!': count,
  'revision!': string,
  'contentDigest!': string,
  'inputsDigest!': about("Of this site's name, labels and values.", string),
  'replicas!': list(
    object({ 'kind!': string, namespace: string, 'name!': string, 'replicas!': count }),
  ),
  'deadlineSeconds!': count,
  'keepFailed!': flag,
});

const SPEC = object({
  hold: about('Postpones every change by the hub. Drift is still repaired.', orElse(false, flag)),
  assignment: about(
    'What the hub has asked for. Skein writes it.',
    object({
      'id!': string,
      'hubUid!': about('Of the Hub object: sequences of different hubs are not compared.', string),
      'sequence!': about('An assignment with a lower one is refused.', count),
      release: about('Absent for a removal.', RELEASE),
      isUndo: flag,
      confirmations: about('The removals that were confirmed at the hub.', list(string)),
      staged: about('It is only fetched, until its wave begins.', flag),
    }),
  ),
});

const STATUS = object({
  report: about('What the hub is told.', BUNDLE_REPORT_SCHEMA),
  applied: about('What the site keeps applied.', RELEASE),
  phase: about(
    'Applied once all its objects were written, and Settled once all were ready.',
    choice('Applying', 'Applied', 'Settled'),
  ),
  unreadySeconds: about('How much of its deadline is used up.', count),
  failedJobs: about('The uids of the Jobs that this attempt has yet to replace.', list(string)),
  wasUnready: about('The Bundle was not ready before the last attempt either.', flag),
  lastGood: about('What the site returns to after a failure.', RELEASE),
  formerRevision: about('The good revision before that.', string),
  failure: about(
    'What the site has returned from, and does not try again.',
    object({ 'release!': RELEASE, 'reason!': string, 'message!': string }),
  ),
  objects: about('Each as /group/resource/namespace/name.', list(string)),
  obsolete: about('Objects of earlier revisions that are not deleted yet.', list(string)),
  adopted: about('Objects that were there first, and in no good revision yet.', list(string)),
  conditions: CONDITIONS_SCHEMA,
});

export const SITE_BUNDLE_DEFINITION = ownDefinition('SiteBundle', {
  schema: rootSchema("This site's copy of a Bundle of its hub.", { 'spec!': SPEC, status: STATUS }),
  columns: [
    { name: 'Applied', type: 'string', jsonPath: '.status.applied.revision' },
    { name: 'State', type: 'string', jsonPath: '.status.report.state' },
    { name: 'Reason', type: 'string', jsonPath: '.status.report.reason' },
    { name: 'Hold', type: 'boolean', jsonPath: '.spec.hold' },
    HEALTHY_COLUMN,
    AGE_COLUMN,
    { name: 'Message', type: 'string', jsonPath: '.status.report.message', priority: 1 },
  ],
});
