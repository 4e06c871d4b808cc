/** What a Site has reported, and where a Bundle has failed. */

import { Card, PlainTable } from '../../../console/objects/common/card.tsx';
import { Age } from '../../../console/ui/age.tsx';
import { Badge, StatusBadge } from '../../../console/ui/badge.tsx';
import { ObjectLink } from '../../../console/ui/object-link.tsx';
import type { Bundle } from '../kinds/bundle.ts';
import type { Site } from '../kinds/site.ts';

const link = (kind: string, name: string) => (
  <ObjectLink to={{ apiVersion: 'skein.io/v1', kind, name }} />
);

/**
 * The commands in a site's remedies are not shown. They are meant for the site, but a user who
 * copied them from this page would run them against the hub.
 */
export function SiteReports({ site }: { readonly site: Site }) {
  const { summary, bundles = [], lastContactTime } = site.status ?? {};
  const { problems = [], problemCount = 0 } = summary ?? {};
  return (
    <>
      {lastContactTime && (
        <p>
          <Badge tone="warning">Offline</Badge> The site's reports are from its last contact,{' '}
          <Age time={lastContactTime} /> ago.
        </p>
      )}
      {problems.length > 0 && (
        <Card title="Problems at the site">
          <PlainTable
            label="Problems at the site"
            columns={['Reason', 'Cause', 'Remedy']}
            rows={problems.map(({ severity, reason, cause, remedies }) => [
              <Badge key="reason" tone={severity}>
                {reason}
              </Badge>,
              cause,
              remedies[0]?.text,
            ])}
          />
          {problemCount > problems.length && (
            <p class="muted">{problemCount - problems.length} more are not listed.</p>
          )}
        </Card>
      )}
      {bundles.length > 0 && (
        <Card title="Bundles">
          <PlainTable
            label="Bundles"
            columns={['Name', 'State', 'Applied', 'Drift', 'Message']}
            rows={bundles.map(({ name, state, applied, drift, message }) => [
              link('Bundle', name),
              <StatusBadge key="state" status={state} />,
              applied,
              drift?.join(', '),
              message,
            ])}
          />
        </Card>
      )}
    </>
  );
}

export function BundleFailures({ bundle }: { readonly bundle: Bundle }) {
  const failures = bundle.status?.failures ?? [];
  if (failures.length === 0) return null;
  return (
    <Card title="Failures">
      <PlainTable
        label="Failures"
        columns={['Site', 'Message']}
        rows={failures.map(({ site, message }) => [link('Site', site), message])}
      />
    </Card>
  );
}
