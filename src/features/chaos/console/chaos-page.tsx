/** Chaos experiments as they run, each with its effect and a button that stops it. */

import { useCan } from '../../../console/api/access.ts';
import { kindOf } from '../../../console/api/discovery.ts';
import { hasCode, messageOf } from '../../../console/api/errors.ts';
import { useList } from '../../../console/api/live.ts';
import { refOf } from '../../../console/api/refs.ts';
import type { KubeObject, Live } from '../../../console/api/types.ts';
import { patch } from '../../../console/objects/actions/patches.ts';
import { Card, PlainTable } from '../../../console/objects/common/card.tsx';
import { useTask } from '../../../console/objects/common/task.tsx';
import { Age, TimeLeft } from '../../../console/ui/age.tsx';
import { Badge } from '../../../console/ui/badge.tsx';
import { Button } from '../../../console/ui/button.tsx';
import { Command } from '../../../console/ui/command.tsx';
import { namespace } from '../../../console/ui/location.ts';
import { ObjectLink } from '../../../console/ui/object-link.tsx';
import { Page } from '../../../console/ui/page.tsx';
import { Empty, Loaded } from '../../../console/ui/states.tsx';
import { toast } from '../../../console/ui/toast.tsx';
import type { ChaosStatus, Experiment } from '../kinds/status.ts';
import {
  describeCounter,
  EXPERIMENT_KINDS,
  type Row,
  rowsOf,
  STARTER_KINDS,
  stopAnnotation,
  stoppedThrough,
} from './rows.ts';
import { StopAll } from './stop-all.tsx';
import './chaos.css';

const ROWS_MAX = 200;
const TARGETS_MAX = 4;

export function ChaosPage() {
  const { hidden, ...objects } = useChaosObjects();
  return (
    <Page
      title="Chaos"
      subtitle="Stop undoes the fault and keeps its counters."
      actions={<StopAll />}
    >
      <Loaded of={objects}>{(all) => <Tables rows={rowsOf(all)} />}</Loaded>
      {objects.data && hidden.length > 0 && (
        <p class="muted">You may not list {hidden.join(', ')}.</p>
      )}
    </Page>
  );
}

/** The objects of all kinds that the user may list. Most users may not list NodeChaos. */
function useChaosObjects(): Live<KubeObject[]> & { readonly hidden: readonly string[] } {
  const lists = [...STARTER_KINDS, ...EXPERIMENT_KINDS].map((kind) => ({
    ...kind,
    // The list of kinds is constant, and so is the order of these hooks.
    ...useList(kindOf(kind) && { ...kind, namespace: namespace.value }),
  }));
  const hidden = lists.filter(({ error }) => hasCode(error, 403));
  const allowed = lists.filter((list) => !hidden.includes(list));
  const loading = allowed.some((list) => list.loading);
  const error = (allowed.length === 0 ? lists : allowed).find((list) => list.error)?.error;
  const hasData = !loading && (error === undefined || allowed.some((list) => list.data));
  const data = hasData ? allowed.flatMap((list) => list.data ?? []) : undefined;
  return { data, error, loading, hidden: hidden.map(({ kind }) => kind) };
}

function Tables({ rows }: { readonly rows: readonly Row[] }) {
  if (rows.length === 0) {
    return (
      <Empty title="No experiments" icon="bolt">
        <Command text="skein chaos try deployment/<name>" />
      </Empty>
    );
  }
  const isStarter = ({ object }: Row) => STARTER_KINDS.some(({ kind }) => kind === object.kind);
  const shown = rows.slice(0, ROWS_MAX);
  const experiments = shown.filter((row) => !isStarter(row));
  const starters = shown.filter(isStarter);
  return (
    <div class="stack chaos">
      {experiments.length > 0 && (
        <Card title="Experiments">
          <PlainTable
            label="Experiments"
            columns={['Experiment', 'State', 'Targets', 'Effect', 'Time left', 'Action']}
            rows={experiments.map(experimentCells)}
          />
        </Card>
      )}
      {starters.length > 0 && (
        <Card title="Game days, workflows and schedules">
          <PlainTable
            label="Game days, workflows and schedules"
            columns={['Name', 'State', 'Age', 'Action']}
            rows={starters.map(starterCells)}
          />
        </Card>
      )}
      {rows.length > ROWS_MAX && (
        <p class="notice">{rows.length - ROWS_MAX} more: choose a namespace.</p>
      )}
    </div>
  );
}

function experimentCells(row: Row) {
  const { status } = row.object as Experiment & KubeObject;
  const timeLeft = status?.endTime ? (
    <TimeLeft time={status.endTime} />
  ) : (
    status?.startTime && 'no limit'
  );
  return [
    <Name key="name" row={row} />,
    <State key="state" row={row} />,
    <Targets key="targets" status={status} />,
    <Effect key="effect" status={status} />,
    row.isActive && timeLeft,
    <Stop key={row.object.metadata.uid} row={row} />,
  ];
}

function starterCells(row: Row) {
  const { uid, creationTimestamp } = row.object.metadata;
  return [
    <Name key="name" row={row} />,
    <State key="state" row={row} />,
    <Age key="age" time={creationTimestamp} />,
    <Stop key={uid} row={row} />,
  ];
}

function Name({ row: { object, owner } }: { readonly row: Row }) {
  const { action } = (object as KubeObject & { spec?: { action?: string } }).spec ?? {};
  const where = !namespace.value && object.metadata.namespace;
  return (
    <>
      <ObjectLink to={refOf(object)} />
      <div class="muted">
        {[object.kind, action, where && `in ${where}`].filter(Boolean).join(' ')}
      </div>
      {owner && (
        <div class="muted">
          by <ObjectLink to={refOf(owner.object)} withKind />
        </div>
      )}
    </>
  );
}

function State({ row }: { readonly row: Row }) {
  return (
    <>
      <Badge tone={row.tone}>{row.state}</Badge>
      <p class="muted message">{row.message}</p>
    </>
  );
}

function Targets({ status }: { readonly status: ChaosStatus | undefined }) {
  const records = status?.experiment?.containerRecords ?? [];
  const more = Math.max(status?.targets?.selected ?? 0, records.length) - TARGETS_MAX;
  return (
    <>
      {records.slice(0, TARGETS_MAX).map(({ id, selectorKey }) => (
        <div key={`${selectorKey} ${id}`}>
          {selectorKey === '.Target' && <span class="muted">to </span>}
          {id}
        </div>
      ))}
      {more > 0 && <div class="muted">and {more} more</div>}
    </>
  );
}

function Effect({ status }: { readonly status: ChaosStatus | undefined }) {
  return (
    <>
      {status?.effect === 'NoEffect' && <Badge tone="warning">No effect</Badge>}
      {status?.effect === 'Inconclusive' && <Badge tone="warning">Not proven</Badge>}
      {Object.entries(status?.counters ?? {}).map((counter) => (
        <div key={counter[0]}>{describeCounter(counter)}</div>
      ))}
    </>
  );
}

/** Asks for no confirmation: the user may be in a hurry, and stopping breaks nothing. */
function Stop({ row }: { readonly row: Row }) {
  const through = stoppedThrough(row);
  const { object } = through ?? row;
  const may = useCan('patch', refOf(object));
  const task = useTask();
  if (through === undefined || !may) return null;
  const name = `${object.kind} ${object.metadata.name}`;
  const stop = () =>
    patch(object, { body: { metadata: { annotations: stopAnnotation(object) } } }).then(
      () => toast(`Stopping ${name}.`),
      (error) => toast(`${name} was not stopped: ${messageOf(error)}`, 'error'),
    );
  return (
    <Button
      variant="danger"
      icon="pause"
      busy={task.busy}
      aria-label={`Stop ${name}`}
      onClick={() => void task.run(stop)}
    >
      {through === row ? 'Stop' : `Stop ${object.kind}`}
    </Button>
  );
}
