/** Several HelmCharts may name one release. One of them changes it, and only the last uninstalls it. */

import { keyOf } from '../../../client/keys.ts';
import type { Client } from '../../../client/types.ts';
import { targetNamespaceOf } from '../../../resources/foreign/helm-releases.ts';
import { type ChartFault, HELM_CHARTS, type HelmChart } from '../kinds/helm-chart.ts';
import { ChartAccount, TRUSTED_NAMESPACE } from './account.ts';
import type { Desired } from './desired.ts';
import { History } from './history.ts';

/**
 * Returns a fault if `chart` must leave its release to another HelmChart. One without rights to the
 * release does not count, or any namespace could hold up another's. Rejects if the API does.
 */
export async function findRival(
  client: Client,
  chart: HelmChart,
  release: Desired,
): Promise<ChartFault | undefined> {
  for (const other of client.informer(HELM_CHARTS.name).list()) {
    const { namespace, name, deletionTimestamp } = other.metadata;
    if (name !== release.name || targetNamespaceOf(other) !== release.namespace) continue;
    if (namespace === chart.metadata.namespace) continue;
    const outlives = chart.metadata.deletionTimestamp && !deletionTimestamp;
    if (!outlives && rankOf(other) > rankOf(chart)) continue;
    if (!(await hasRights(client, other, release))) continue;
    return {
      reason: 'ReleaseTaken',
      problem: `the HelmChart ${keyOf(other)} has the same release`,
      remedy: 'delete one of the two, which uninstalls nothing',
    };
  }
  return undefined;
}

/** The lowest wins. The release's own namespace is last, since an administrator chose the others. */
function rankOf(chart: HelmChart): string {
  const { namespace } = chart.metadata;
  if (namespace === TRUSTED_NAMESPACE) return '0';
  return namespace === targetNamespaceOf(chart) ? '2' : `1${namespace}`;
}

async function hasRights(
  client: Client,
  { metadata }: HelmChart,
  release: Desired,
): Promise<boolean> {
  // These may be too new to have their binding.
  if ([TRUSTED_NAMESPACE, release.namespace].includes(metadata.namespace)) return true;
  const history = new History(new ChartAccount(client, metadata).client, release);
  return (await history.readIfAllowed()) !== undefined;
}
