/** Prometheus metrics of the store, computed on scrape. */

import { gauge, type Metric } from '../lib/instruments.ts';
import type { Registry } from '../lib/metrics.ts';
import type { SpaceQuota } from './space-quota.ts';
import type { StoreReader } from './types.ts';

export type StoreMetricsComponents = {
  readonly store: Pick<StoreReader, 'usage' | 'revision' | 'oldestRevision'>;
  readonly quota: Pick<SpaceQuota, 'quotaBytes' | 'problem'>;
  readonly freeSpace: { readonly freeBytes: number };
};

const GAUGES: readonly (readonly [Metric, (of: StoreMetricsComponents) => number])[] = [
  [gauge('skein_store_objects', 'Stored objects.'), ({ store }) => store.usage().objects],
  [
    gauge('skein_store_bytes', 'Size of all stored objects and their keys.'),
    ({ store }) => store.usage().bytes,
  ],
  [
    gauge('skein_store_quota_bytes', 'The limit of skein_store_bytes.'),
    ({ quota }) => quota.quotaBytes,
  ],
  [
    gauge('skein_store_full', '1 while the store is over its quota, and new objects are refused.'),
    ({ quota }) => (quota.problem() === undefined ? 0 : 1),
  ],
  [
    gauge('skein_store_disk_free_bytes', 'Free space on the disk of the log.'),
    ({ freeSpace }) => freeSpace.freeBytes,
  ],
  [gauge('skein_store_revision', 'Newest applied revision.'), ({ store }) => store.revision()],
  [
    gauge('skein_store_oldest_revision', 'Oldest revision a watch may start from.'),
    ({ store }) => store.oldestRevision(),
  ],
  [
    gauge('skein_store_history_events', 'Past changes that are kept for watches.'),
    ({ store }) => store.usage().historyEvents,
  ],
  [
    gauge('skein_store_history_bytes', 'Memory of the past changes that are kept for watches.'),
    ({ store }) => store.usage().historyBytes,
  ],
  [
    gauge('skein_store_watches', 'Open watches, those of this process included.'),
    ({ store }) => store.usage().watches,
  ],
];

/** Registers the store's gauges. */
export function registerStoreMetrics({ own }: Registry, components: StoreMetricsComponents): void {
  for (const [metric, read] of GAUGES) own.collect(metric, () => read(components));
}
