/** A GameDay's plot and faults as it runs, and the runs of the same Schedule, file or workload. */

import { type ComponentChild, h } from 'preact';
import { useList } from '../../../console/api/live.ts';
import { refOf } from '../../../console/api/refs.ts';
import type { KubeObject } from '../../../console/api/types.ts';
import { Card, PlainTable } from '../../../console/objects/common/card.tsx';
import { Age } from '../../../console/ui/age.tsx';
import { Badge } from '../../../console/ui/badge.tsx';
import { ObjectLink } from '../../../console/ui/object-link.tsx';
import { Loaded } from '../../../console/ui/states.tsx';
import type { GameDay, GameDayStatus, StepStatus } from '../kinds/game-day.ts';
import { formatOffset, plotOf } from '../plots/game-day.ts';
import type { Shape } from '../plots/shape.ts';
import { LastLines } from './last-lines.tsx';
import { VERDICT_TONES } from './rows.ts';

type Run = GameDay & KubeObject;

const RUNS_MAX = 50;

/** `object` is a GameDay, or a Schedule of them. */
export function GameDays({ object }: { readonly object: KubeObject }) {
  const status = object.kind === 'GameDay' ? (object as Run).status : undefined;
  const labelSelector = selectorOfRuns(object);
  return (
    <>
      {status && <Course status={status} />}
      {status && <LastLines gameDay={object as Run} status={status} />}
      {labelSelector && <Runs object={object} labelSelector={labelSelector} />}
    </>
  );
}

/**
 * A label selector for related runs, from the labels that a Schedule or `skein chaos` puts on them.
 */
function selectorOfRuns({ kind, metadata }: KubeObject): string | undefined {
  const { name, labels = {}, ownerReferences = [] } = metadata;
  if (kind === 'Schedule') return `managed-by=${name.slice(0, 63).replace(/[.-]+$/, '')}`;
  const label = ownerReferences.some((one) => one.kind === 'Schedule')
    ? 'managed-by'
    : 'skein.io/run-of';
  return labels[label] && `${label}=${labels[label]}`;
}

function Course({ status }: { readonly status: GameDayStatus }) {
  return (
    <>
      <Card title="Errors and latency">{draw(plotOf(status))}</Card>
      <Card title="Faults">
        <PlainTable
          label="Faults"
          columns={['Fault', 'Start', 'Result', 'Failed samples', 'Recovery', 'Message']}
          rows={status.steps.map(stepCells)}
        />
      </Card>
    </>
  );
}

function draw(part: Shape | string): ComponentChild {
  return typeof part === 'string' ? part : h(part.tag, part.attributes, ...part.children.map(draw));
}

function stepCells({ name, startedAtMs, phase, probes = [], recoveryMs, message }: StepStatus) {
  return [
    name,
    startedAtMs !== undefined && formatOffset(startedAtMs),
    badge(phase),
    probes.map((one) => <div key={one.name}>{`${one.name}: ${one.errors} of ${one.samples}`}</div>),
    recoveryMs !== undefined && `${recoveryMs / 1000} s`,
    prose(message),
  ];
}

function Runs({
  object,
  labelSelector,
}: {
  readonly object: KubeObject;
  readonly labelSelector: string;
}) {
  const { namespace, uid } = object.metadata;
  const runs = useList<Run>({
    apiVersion: 'skein.io/v1',
    kind: 'GameDay',
    namespace,
    labelSelector,
  });
  const cellsOf = (run: Run) => [
    run.metadata.uid === uid ? run.metadata.name : <ObjectLink key="name" to={refOf(run)} />,
    <Age key="age" time={run.metadata.creationTimestamp} />,
    badge(run.status?.verdict?.outcome ?? run.status?.phase ?? 'Waiting'),
    run.status?.seed,
    prose(run.status?.verdict?.message),
  ];
  return (
    <Card title="Runs">
      <Loaded of={runs}>
        {(all) => (
          <>
            <PlainTable
              label="Runs"
              columns={['Run', 'Age', 'Verdict', 'Seed', 'Message']}
              rows={newestFirst(all).slice(0, RUNS_MAX).map(cellsOf)}
            />
            {all.length === 0 && <p class="muted">None yet.</p>}
            {all.length > RUNS_MAX && (
              <p class="muted">{all.length - RUNS_MAX} older ones are not listed.</p>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function newestFirst(runs: readonly Run[]): Run[] {
  const order = ({ metadata }: Run) => `${metadata.creationTimestamp} ${metadata.name}`;
  return runs.toSorted((a, b) => order(b).localeCompare(order(a)));
}

const badge = (state: string) => <Badge tone={VERDICT_TONES[state] ?? 'neutral'}>{state}</Badge>;
const prose = (text: string | undefined) => <span class="object-prose">{text}</span>;
