/** The first page: what is wrong now, the nodes, the workloads, and the last hour. */

import type { Overview, WorkloadCount } from '../../contracts/diagnostics.ts';
import { useJsonStream } from '../api/live.ts';
import { Badge } from '../ui/badge.tsx';
import { Page } from '../ui/page.tsx';
import { listHref } from '../ui/routes.ts';
import { Loaded } from '../ui/states.tsx';
import { Cause } from './cause.tsx';
import { Members } from './members.tsx';
import { DownApplications, Problems } from './problems.tsx';
import { Remedies } from './remedies.tsx';
import { Timeline } from './timeline.tsx';
import './overview.css';

/** The API versions are listed here, because the page does not wait for discovery. */
const WORKLOADS: Readonly<Record<string, { apiVersion: string; good: string }>> = {
  Pod: { apiVersion: 'v1', good: 'ready or done' },
  Job: { apiVersion: 'batch/v1', good: 'not failed' },
  CronJob: { apiVersion: 'batch/v1', good: 'not suspended' },
};
const OF_APPS = { apiVersion: 'apps/v1', good: 'ready' };

export function OverviewPage() {
  const live = useJsonStream<Overview>('/skein/v1/overview?watch=true');
  return (
    <Page title="Overview" subtitle={live.data && <Consensus overview={live.data} />}>
      <Loaded of={live}>
        {({
          down,
          isComplete,
          problems,
          problemCount,
          workloads,
          members,
          witnesses,
          leader,
          timeline,
          advice,
          settingAdvice,
          unobserved,
        }) => (
          <>
            {down && <DownApplications {...down} />}
            <Problems
              problems={problems}
              count={problemCount}
              unobserved={unobserved}
              isComplete={isComplete}
            />
            {[advice ?? [], settingAdvice ?? []].flat().map(({ cause, remedies }) => (
              <section key={cause} class="card why finding warning" aria-label="Advice">
                <Cause severity="warning" reason="Advice" cause={cause} />
                <Remedies remedies={remedies} />
              </section>
            ))}
            {workloads.length > 0 && <Workloads counts={workloads} />}
            <div class="columns">
              {members.length > 0 && (
                <Members members={members} witnesses={witnesses} leader={leader} />
              )}
              <Timeline entries={timeline} />
            </div>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Consensus({ overview }: { readonly overview: Overview }) {
  const { quorum, leader, term, node } = overview;
  return (
    <>
      <Badge tone={quorum ? 'ok' : 'critical'}>{quorum ? 'Quorum' : 'No quorum'}</Badge>
      <span>
        {quorum && leader ? `${leader} leads in term ${term}` : `Term ${term}`}, as seen by {node}
      </span>
    </>
  );
}

function Workloads({ counts }: { readonly counts: readonly WorkloadCount[] }) {
  return (
    <ul class="workload-counts" aria-label="Workloads">
      {counts.map(({ kind, total, ready }) => {
        const { apiVersion, good } = WORKLOADS[kind] ?? OF_APPS;
        return (
          <li key={kind} class="card">
            <a href={listHref({ apiVersion, kind }, { namespace: '*' })}>{kind}s</a>
            <p class="muted">
              <strong>{ready.toLocaleString()}</strong> of {total.toLocaleString()} {good}
            </p>
            <div class="share" aria-hidden="true">
              <div style={{ width: `${(100 * ready) / total}%` }} />
            </div>
          </li>
        );
      })}
    </ul>
  );
}
