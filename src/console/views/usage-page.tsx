/** The nodes, and the pods of the chosen namespace, that use the most. */

import type { Metric } from '../../contracts/views.ts';
import { useCan } from '../api/access.ts';
import { SelectField } from '../ui/fields.tsx';
import { namespace, useParam } from '../ui/location.ts';
import { ObjectLink } from '../ui/object-link.tsx';
import { Page } from '../ui/page.tsx';
import { Loaded } from '../ui/states.tsx';
import { Chart } from './chart.tsx';
import { NODE } from './pod-facts.ts';
import { RangeField, useHistory } from './use-history.tsx';

type Shown = readonly (readonly [Metric, string])[];

const COMPUTE: Shown = [
  ['cpu', 'CPU'],
  ['memory', 'Memory'],
];
const VIEWS = new Map<string, Shown>([
  [
    'network',
    [
      ['received', 'Network in'],
      ['sent', 'Network out'],
    ],
  ],
  [
    'disk',
    [
      ['read', 'Disk reads'],
      ['written', 'Disk writes'],
    ],
  ],
]);
const CHOICES = [
  { value: '', label: 'CPU and memory' },
  { value: 'network', label: 'Network' },
  { value: 'disk', label: 'Disk' },
];

export function UsagePage() {
  const [view, setView] = useParam('view');
  const mayListNodes = useCan('list', NODE);
  const charts = (kind: 'Node' | 'Pod') =>
    (VIEWS.get(view) ?? COMPUTE).map(([metric, title]) => (
      <TopChart key={metric} kind={kind} metric={metric} title={title} />
    ));
  return (
    <Page title="Usage" subtitle="Each plot shows the six that used the most.">
      <div class="toolbar">
        <SelectField label="Resource" value={view} onValue={setView} options={CHOICES} />
        <RangeField />
      </div>
      <h2>Nodes</h2>
      {mayListNodes === false ? (
        <p class="muted">You may not list nodes.</p>
      ) : (
        <div class="charts">{charts('Node')}</div>
      )}
      <h2>Pods in {namespace.value || 'all namespaces'}</h2>
      <div class="charts">{charts('Pod')}</div>
    </Page>
  );
}

function TopChart(props: {
  readonly kind: string;
  readonly metric: Metric;
  readonly title: string;
}) {
  const { kind, metric, title } = props;
  const scope = kind === 'Pod' ? namespace.value : '';
  const history = useHistory({ kind, namespace: scope, top: metric });
  return (
    <div class="stack">
      <Loaded of={history}>
        {(data) => (
          <>
            <Chart
              title={`${title} of ${kind.toLowerCase()}s`}
              metric={metric}
              history={data}
              lines={data.series.map(({ subject, values }) => ({
                label: (
                  <ObjectLink to={subject} tab="usage">
                    {subject.namespace && !scope ? `${subject.namespace}/` : ''}
                    {subject.name}
                  </ObjectLink>
                ),
                values: values[metric] ?? [],
              }))}
            />
            {data.warnings.length > 0 && (
              <p class="notice warning">Incomplete: {data.warnings.join('; ')}</p>
            )}
          </>
        )}
      </Loaded>
    </div>
  );
}
