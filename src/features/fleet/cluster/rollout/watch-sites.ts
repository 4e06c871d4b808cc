/** Keeps the roster's facts current, and counts the changes of each Site's labels. */

import { OWN_KEY, runReconciler } from '../../../../client/reconciler.ts';
import { isConditionTrue } from '../../../../resources/common/conditions.ts';
import {
  LABEL_STAMP,
  labelChangesOf,
  RELABELLED_AT,
  relabelledAtOf,
} from '../../kinds/label-changes.ts';
import { CONNECTED } from '../../kinds/names.ts';
import { runsRelease04, SITES } from '../../kinds/site.ts';
import type { HubContext } from '../common/context.ts';
import { sitesOf } from '../common/site-objects.ts';
import type { Roster } from './roster.ts';

/** Resolves once the roster knows all sites; it is kept current until the context ends. */
export async function watchSites(context: HubContext, roster: Roster): Promise<void> {
  const sites = sitesOf(context.client);
  const observe = (name: string): void => {
    const site = sites.get({ name });
    if (site === undefined || site.metadata.deletionTimestamp) {
      roster.deleteSite(name);
      return;
    }
    const { count, stamp } = labelChangesOf(site);
    // Keep using the old labels until the new count of label changes is stored on the Site. A count
    // that is not stored could fall again, and sites refuse a lower sequence.
    const { labels = site.metadata.labels ?? {}, labelChanges = count } =
      (stamp && roster.site(name)) || {};
    const { bundles: reports = [], lastContactTime } = site.status ?? {};
    const away = isConditionTrue(site, CONNECTED) ? 'unsure' : 'down';
    roster.setSite({
      name,
      labels,
      labelChanges,
      relabelledAt: relabelledAtOf(site),
      reports,
      lastContactTime,
      runsRelease04: runsRelease04(site),
      link: context.isConnected(name) ? 'up' : away,
    });
  };
  context.onConnection(observe);
  const unsubscribe = sites.subscribe(({ type, key }) =>
    type === 'deleted' ? roster.deleteSite(key.name) : observe(key.name),
  );
  context.signal.addEventListener('abort', unsubscribe);
  await sites.whenSynced(context.signal);
}

/**
 * Stores the count and the time of label changes in each Site's annotations. Resolves when the
 * context has ended.
 */
export function stampLabels(context: HubContext): Promise<void> {
  const { client, clock } = context;
  return runReconciler({
    ...context,
    name: 'site-labels',
    watches: [{ kind: SITES.name, keys: OWN_KEY }],
    async reconcile(name) {
      const site = sitesOf(client).get({ name });
      const stamp = site && labelChangesOf(site).stamp;
      if (stamp === undefined) return { kind: 'done' };
      const metadata = {
        resourceVersion: site?.metadata.resourceVersion,
        annotations: {
          [LABEL_STAMP]: stamp,
          [RELABELLED_AT]: `${Math.floor(clock.nowMs() / 1000)}`,
        },
      };
      await client.patch(SITES.name, { name }, { type: 'merge', body: { metadata } });
      return { kind: 'done' };
    },
  }).stopped;
}
