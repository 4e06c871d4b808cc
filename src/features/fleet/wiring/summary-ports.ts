/** Connects a site's summary with the node's status and diagnostics. */

import { serviceAccountIdentity } from '../../../../agents/common/identity.ts';
import type { Authorizer } from '../../../api/auth/authorizer.ts';
import { KindCatalog } from '../../../api/discovery/catalog.ts';
import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import type { NodeStatusReport } from '../../../control/types.ts';
import { accessOf, type Diagnostics } from '../../../diagnostics/index.ts';
import type { ReplicaHost } from '../../../extension/host.ts';
import type { SummarySitePorts } from '../cluster/summary/summary-site.ts';

export type SummaryComponents = {
  readonly status: () => NodeStatusReport;
  readonly findings: Diagnostics['findings'];
  readonly authorizer: Authorizer;
  readonly kinds: ReplicaHost['objects']['kinds'];
};

/**
 * The kinds whose problems the hub is always told: machines, releases, backups, and its Bundles.
 */
const ALWAYS_TOLD: ReadonlySet<string> = new Set([
  'v1/Node',
  'skein.io/v1/Upgrade',
  'skein.io/v1/BackupSchedule',
  'skein.io/v1/SiteBundle',
]);

/**
 * For kinds outside ALWAYS_TOLD, the hub is told of a problem only if its service account at this
 * site may get the object.
 */
export function summaryPorts({
  status,
  findings,
  authorizer,
  kinds,
}: SummaryComponents): SummarySitePorts {
  const catalog = new KindCatalog(kinds);
  return {
    members: () => status().members,
    async problems({ namespace, name }, signal) {
      const { user, groups } = serviceAccountIdentity(namespace, name);
      const access = accessOf({ authorizer, catalog }, { name: user, groups });
      const mayRead = (object: ObjectRef): boolean => {
        const type = `${object.apiVersion}/${object.kind}`;
        // Leave out the Hub's problems: "the hub is unreachable" would be false once it arrives.
        if (type === 'skein.io/v1/Hub') return false;
        return ALWAYS_TOLD.has(type) || access.mayRead(object);
      };
      return (await access.settle(() => findings(signal, mayRead)))?.problems;
    },
  };
}
