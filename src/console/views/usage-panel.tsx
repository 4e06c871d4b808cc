/** The usage of one pod or node, for its page. */

import type { Metric, UsageHistory } from '../../contracts/views.ts';
import type { Node, Pod } from '../../resources/generated/kinds.ts';
import { useObject } from '../api/live.ts';
import type { ObjectRef } from '../api/types.ts';
import { amountOf } from '../ui/amount.ts';
import { Empty, Loaded } from '../ui/states.tsx';
import { limitOf, type Resource, requestOf } from './amounts.ts';
import { Chart } from './chart.tsx';
import { RangeField, useHistory } from './use-history.tsx';

export function UsagePanel({ subject }: { readonly subject: ObjectRef }) {
  const { kind, namespace, name } = subject;
  const history = useHistory({ kind, namespace, name });
  const object = useObject<Pod | Node>(subject).data;
  return (
    <div class="stack">
      <div class="toolbar">
        <RangeField />
      </div>
      <Loaded of={history}>{(data) => <Charts history={data} object={object} />}</Loaded>
    </div>
  );
}

function Charts(props: {
  readonly history: UsageHistory;
  readonly object: Pod | Node | undefined;
}) {
  const { history, object } = props;
  const values = history.series[0]?.values;
  if (values === undefined) {
    return (
      <Empty title="Nothing has been measured" icon="chart">
        The node measures running pods every 15 seconds.
      </Empty>
    );
  }
  const chart = (title: string, ...lines: [[Metric, string], ...[Metric, string][]]) => {
    const [[metric]] = lines;
    return (
      <Chart
        title={title}
        metric={metric}
        history={history}
        lines={lines.map(([one, label]) => ({ label, values: values[one] ?? [] }))}
        marks={object && (metric === 'cpu' || metric === 'memory') ? marksOf(object, metric) : []}
      />
    );
  };
  return (
    <div class="charts">
      {chart('CPU', ['cpu', 'Used'])}
      {chart('Memory', ['memory', 'Working set'])}
      {chart('Network', ['received', 'Received'], ['sent', 'Sent'])}
      {chart('Disk I/O', ['read', 'Read'], ['written', 'Written'])}
      {values.diskUsed && chart('Disk space', ['diskUsed', 'Used'])}
    </div>
  );
}

function marksOf(object: Pod | Node, resource: Resource) {
  if (object.kind === 'Node') {
    const value = amountOf((object as Node).status?.allocatable?.[resource]);
    return [{ label: 'Allocatable', value }];
  }
  return [
    { label: 'Request', value: requestOf(object as Pod, resource) },
    { label: 'Limit', value: limitOf(object as Pod, resource) },
  ];
}
