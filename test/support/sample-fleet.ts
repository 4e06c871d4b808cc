/** Sites and a Bundle as a hub stores them, for the tests of what shows them. */

import { BUNDLES } from '../../src/features/fleet/kinds/bundle.ts';
import { sequenceOf } from '../../src/features/fleet/kinds/bundle-sequence.ts';
import { SITES } from '../../src/features/fleet/kinds/site.ts';
import { type SiteSummary, SUMMARY_REPORT } from '../../src/features/fleet/kinds/summary.ts';
import { type putDefinitions, putObject } from './stored-definitions.ts';

type Sample = {
  readonly offlineSince?: string;
  /** The cause of an error. */
  readonly problem?: string;
  readonly drift?: readonly string[];
  /** Default: the Bundle's. */
  readonly revision?: string;
  /** Default: the Bundle's, which is 2. */
  readonly round?: number;
};

const LONG_AGO = '2020-01-01T00:00:00Z';
const BATCH = 100;

const named = (kind: string, name: string, labels = {}) => ({
  apiVersion: 'skein.io/v1',
  kind,
  metadata: { name, labels, creationTimestamp: LONG_AGO },
});

export const SAMPLE_BUNDLE = {
  ...named('Bundle', 'till'),
  spec: { selector: {}, content: {}, values: { password: 'hunter2' } },
  status: {
    phase: 'Progressing',
    revision: 'till-2',
    round: 2,
    progress: '2/3',
    waveProgress: '2/4',
    sites: { updating: 0, pending: 1, failed: 0, ahead: 1 },
  },
};

/** `shop-<n>`; those with an even number are in the region north. */
export function sampleSite(
  n: number,
  { offlineSince, problem, drift = [], revision = 'till-2', round = 2 }: Sample = {},
) {
  const remedies = [{ text: 'Read its log', command: 'kubectl logs till' }];
  const summary: SiteSummary = {
    versions: '0.4.0',
    nodes: '3/3',
    lastBackupTime: LONG_AGO,
    problemCount: problem ? 1 : 0,
    problems: problem ? [{ severity: 'error', reason: 'Crashing', cause: problem, remedies }] : [],
  };
  const fault = offlineSince
    ? { reason: 'Offline', message: 'it is offline; check its link' }
    : SUMMARY_REPORT.fault?.(summary);
  const lastTransitionTime = offlineSince ?? LONG_AGO;
  return {
    ...named('Site', `shop-${n}`, { region: n % 2 ? 'south' : 'north' }),
    spec: { key: `key-${n}` },
    status: {
      summary,
      lastContactTime: offlineSince,
      bundles: [
        {
          name: 'till',
          state: 'Ready',
          message: 'it runs',
          revision,
          applied: revision,
          sequence: sequenceOf(round, 1),
          drift,
        },
      ],
      conditions: [
        { type: 'Connected', status: offlineSince ? 'False' : 'True', lastTransitionTime },
        { type: 'Healthy', status: fault ? 'False' : 'True', lastTransitionTime, ...fault },
      ],
    },
  };
}

/** Writes past the API, which would take long for thousands. */
export async function storeFleet(
  store: Parameters<typeof putDefinitions>[0],
  objects: readonly ReturnType<typeof named>[],
): Promise<void> {
  const puts = objects.map((object) =>
    putObject(object, { group: 'skein.io', plural: `${object.kind.toLowerCase()}s` }),
  );
  while (puts.length > 0) await store.transact({ checks: [], operations: puts.splice(0, BATCH) });
}

export const HUB_DEFINITIONS = [SITES.definition(), BUNDLES.definition()];
