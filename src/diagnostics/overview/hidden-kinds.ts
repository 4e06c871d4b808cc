/** The kinds that show an outage, of which a user may not get every object. */

import { MANIFEST_KIND } from '../../../agents/common/manifests/claims.ts';
import { CHART_KINDS } from '../../resources/charts/helm-chart.ts';
import { SITE_BUNDLES } from '../../resources/fleet/site-bundle.ts';
import type { WhyContext } from '../why/common/explainer.ts';
import { refTo } from '../why/common/refs.ts';

const BUILT_IN = ['Service', 'Ingress', 'Pod'] as const;
/** Only these tell of a Service or Ingress that is missing. */
const OWNERS = [SITE_BUNDLES, CHART_KINDS.HelmChart, MANIFEST_KIND];

/** Nobody may read a kind that is not defined, but it hides nothing. */
export function findHiddenKinds({
  client,
  mayRead,
}: Pick<WhyContext, 'client' | 'mayRead'>): string[] {
  const owners = OWNERS.flatMap(
    (name) => client.definitionOutlines().get({ name })?.spec ?? [],
  ).map(({ group, names: { kind } }) => ({ apiVersion: `${group}/v1`, kind, name: '' }));
  return [...BUILT_IN.map((kind) => refTo(kind, undefined, '')), ...owners]
    .filter((all) => !mayRead(all))
    .map(({ kind }) => kind);
}
