/** The logs of several containers side by side. */

import { useState } from 'preact/hooks';
import type { Pod } from '../../resources/generated/kinds.ts';
import { useList, useObject } from '../api/live.ts';
import { Checkbox, TextField } from '../ui/fields.tsx';
import { Empty, Loaded } from '../ui/states.tsx';
import { POD, statusesOf } from './containers.tsx';
import { LogPane, type LogView } from './log-pane.tsx';
import './streams.css';

type PodKey = { readonly namespace: string; readonly name: string };
type LogsProps = {
  readonly namespace: string;
  readonly names?: readonly string[];
  /** Used if `names` is absent. New pods that match the selector are added as they appear. */
  readonly labelSelector?: string;
};

const PODS_MAX = 6;

/** The tab of a pod, a workload or a Service. */
export function Logs({ namespace, names, labelSelector }: LogsProps) {
  if (names !== undefined) return <Panes pods={names.map((name) => ({ namespace, name }))} />;
  return <Selected namespace={namespace} labelSelector={labelSelector} />;
}

function Selected(selection: {
  readonly namespace: string;
  readonly labelSelector: string | undefined;
}) {
  const live = useList({ ...POD, ...selection, metadataOnly: true });
  return (
    <Loaded of={live}>
      {(pods) => {
        const newest = pods
          .map(
            ({ metadata }) =>
              ({ namespace: '', creationTimestamp: '', ...metadata }) as PodKey & {
                creationTimestamp: string;
              },
          )
          .sort((a, b) => b.creationTimestamp.localeCompare(a.creationTimestamp));
        return pods.length === 0 ? <Empty title="No pod matches" /> : <Panes pods={newest} />;
      }}
    </Loaded>
  );
}

/** The logs of the first `PODS_MAX` pods, below the controls that they share. */
export function Panes({ pods }: { readonly pods: readonly PodKey[] }) {
  const [view, setView] = useState<LogView>({
    filter: '',
    timestamps: false,
    wrap: true,
    previous: false,
  });
  const option = (name: 'timestamps' | 'wrap' | 'previous') => ({
    checked: view[name],
    onValue: (value: boolean) => setView({ ...view, [name]: value }),
  });
  return (
    <div class="stack">
      <div class="toolbar">
        <TextField
          label="Filter lines"
          type="search"
          value={view.filter}
          onValue={(filter) => setView({ ...view, filter })}
        />
        <Checkbox label="Timestamps" {...option('timestamps')} />
        <Checkbox label="Wrap" {...option('wrap')} />
        <Checkbox label="Before the last restart" {...option('previous')} />
      </div>
      {pods.length > PODS_MAX && (
        <p class="notice">
          {PODS_MAX} of {pods.length} pods are shown.
        </p>
      )}
      <div class="columns">
        {pods.slice(0, PODS_MAX).map(({ namespace, name }) => (
          <PodPanes key={`${namespace}/${name}`} namespace={namespace} name={name} view={view} />
        ))}
      </div>
    </div>
  );
}

function PodPanes({ namespace, name, view }: PodKey & { readonly view: LogView }) {
  const live = useObject<Pod>({ ...POD, namespace, name });
  return (
    <Loaded of={live}>
      {(pod) => {
        const panes = statusesOf(pod).map((status) => (
          <LogPane
            key={`${pod.metadata.uid} ${status.name}`}
            target={{ namespace, pod: name, container: status.name }}
            status={status}
            view={view}
          />
        ));
        return panes.length > 0 ? panes : <Empty title={`Pod ${name} has no container yet`} />;
      }}
    </Loaded>
  );
}
