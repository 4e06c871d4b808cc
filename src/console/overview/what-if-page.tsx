/** For each machine, the workloads that stop if it dies now, as `skein what-if` prints them. */

import type { Forecast, MachineForecast, Outage } from '../../contracts/what-if.ts';
import { useRequest } from '../api/live.ts';
import { withQuery } from '../api/refs.ts';
import { Age } from '../ui/age.tsx';
import { Badge } from '../ui/badge.tsx';
import { Button } from '../ui/button.tsx';
import { Icon } from '../ui/icon.tsx';
import { useParam } from '../ui/location.ts';
import { ObjectLink } from '../ui/object-link.tsx';
import { Page } from '../ui/page.tsx';
import { Loaded } from '../ui/states.tsx';
import { Cause } from './cause.tsx';
import { Remedies } from './remedies.tsx';
import './overview.css';

const MACHINES_SHOWN_MAX = 100;
const VERDICTS = { ok: 'Safe', warning: 'Slow to recover', error: 'Does not recover' } as const;

export function WhatIfPage() {
  const [node, setNode] = useParam('node');
  // A forecast reads every pod of the cluster, so it is repeated only on request.
  const forecast = useRequest<Forecast>(withQuery('/skein/v1/what-if', { node }));
  const scope = forecast.data && !forecast.data.isComplete ? ', among those that you may read' : '';
  return (
    <Page
      title="What if a machine dies?"
      subtitle={`The workloads that would have no Ready pod${scope}.`}
      actions={
        <>
          {node && <Button onClick={() => setNode('')}>Show all machines</Button>}
          <Button onClick={forecast.reload}>Forecast again</Button>
        </>
      }
    >
      <Loaded of={forecast}>
        {({ machines, time }) => (
          <>
            {machines.slice(0, MACHINES_SHOWN_MAX).map((one) => (
              <Machine key={one.machine} forecast={one} onChoose={node ? undefined : setNode} />
            ))}
            {machines.length > MACHINES_SHOWN_MAX && (
              <p class="notice">
                {machines.length - MACHINES_SHOWN_MAX} machines with no higher risk are not shown.
              </p>
            )}
            <p class="muted">
              Age of this forecast: <Age time={time} />. Add the time that each program needs to
              start.
            </p>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Machine(props: {
  readonly forecast: MachineForecast;
  readonly onChoose: ((machine: string) => void) | undefined;
}) {
  const { machine, risk, summary, isLost, quorumLoss, outages, outageCount } = props.forecast;
  const more = outageCount - outages.length;
  return (
    <section class="card stack" aria-label={machine}>
      <div class="row">
        <h2>{summary}</h2>
        {!isLost && <Badge tone={risk}>{VERDICTS[risk]}</Badge>}
      </div>
      {quorumLoss && (
        <div class="finding">
          <Cause severity="critical" {...quorumLoss} />
          <Remedies remedies={quorumLoss.remedies} />
        </div>
      )}
      {outages.length > 0 && <ol class="problems">{outages.map(outageItem)}</ol>}
      {more > 0 && (
        <div class="row">
          <span class="muted">{more} more are not listed.</span>
          {props.onChoose && (
            <Button onClick={() => props.onChoose?.(machine)}>Show only {machine}</Button>
          )}
        </div>
      )}
    </section>
  );
}

function outageItem({ workload, risk, downtime, reason, cause, remedies }: Outage) {
  const { kind, namespace, name } = workload;
  const title = `${kind} ${namespace}/${name}`;
  return (
    <li key={title} class={risk}>
      <details>
        <summary>
          <Icon name="right" />
          <Cause severity={risk} reason={downtime} cause={`${title}: ${cause}`} />
        </summary>
        <div class="finding">
          <p class="row muted">
            <ObjectLink to={workload} withKind />
            <span>{reason}</span>
          </p>
          <Remedies remedies={remedies} />
        </div>
      </details>
    </li>
  );
}
