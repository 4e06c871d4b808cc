/** The page of one object of any kind. */

import './objects.css';
import { FEATURE_VIEWS } from 'skein:feature-views';
import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import type { Pod, Service } from '../../resources/generated/kinds.ts';
import { kindOf } from '../api/discovery.ts';
import { hasCode } from '../api/errors.ts';
import { useObject } from '../api/live.ts';
import { refOf } from '../api/refs.ts';
import type { KubeObject, ObjectRef } from '../api/types.ts';
import { WhyPanel } from '../overview/why-panel.tsx';
import { LiveTable } from '../tables/live-table.tsx';
import { Badge } from '../ui/badge.tsx';
import { lazy } from '../ui/lazy.tsx';
import { listHref, useParam } from '../ui/location.ts';
import { ObjectLink } from '../ui/object-link.tsx';
import { Page } from '../ui/page.tsx';
import { Loaded } from '../ui/states.tsx';
import { Tabs } from '../ui/tabs.tsx';
import { Actions } from './actions/actions.tsx';
import { groupKindOf } from './common/values.ts';
import { Managers } from './managers.tsx';
import { Relations } from './relations.tsx';
import { podsOf, Summary } from './summary/summary.tsx';

type Props = { readonly object: KubeObject };
type Tab = { readonly id: string; readonly label: string; readonly panel: ComponentChildren };

const YamlTab = lazy(() => import('./editor/yaml-tab.tsx').then((module) => module.YamlTab));
const Logs = lazy(() => import('../streams/logs.tsx').then((module) => module.Logs));
const Terminal = lazy(() =>
  import('../streams/terminal-tab.tsx').then((module) => module.TerminalTab),
);
const Files = lazy(() => import('../streams/files.tsx').then((module) => module.Files));
const Ports = lazy(() => import('../streams/ports.tsx').then((module) => module.Ports));
const Usage = lazy(() => import('../views/usage-panel.tsx').then((module) => module.UsagePanel));

export function ObjectPage({ subject }: { readonly subject: ObjectRef }) {
  const live = useObject(subject);
  // The page of a deleted object stays, with its last state, its logs and any unsaved edit.
  const last = useRef<KubeObject>(undefined);
  last.current = live.data ?? last.current;
  const { namespace } = subject;
  const subtitle = (
    <>
      <a href={listHref(subject, { namespace })}>{subject.kind}</a>
      {namespace && (
        <span>
          in <ObjectLink to={{ apiVersion: 'v1', kind: 'Namespace', name: namespace }} />
        </span>
      )}
      {live.data?.metadata.deletionTimestamp && <Badge tone="warning">Terminating</Badge>}
    </>
  );
  const actions = live.data && <Actions key={live.data.metadata.uid} object={live.data} />;
  const isUnknown = last.current === undefined && hasCode(live.error, 404);
  const [remains] = isUnknown ? tabsOfFeatures(subject) : [];
  return (
    <Page title={subject.name} subtitle={subtitle} actions={actions}>
      {remains ? (
        <>
          <p class="notice" role="status">
            {live.error?.message} This is what the cluster remembers of it.
          </p>
          {remains.panel}
        </>
      ) : (
        <Loaded of={{ ...live, data: last.current }}>
          {(object) => <ObjectTabs object={object} />}
        </Loaded>
      )}
    </Page>
  );
}

function ObjectTabs({ object }: Props) {
  const [asked, select] = useParam('tab');
  const summary = (
    <>
      <WhyPanel subject={refOf(object)} />
      <Summary object={object} />
    </>
  );
  const tabs: [Tab, ...Tab[]] = [
    { id: 'summary', label: 'Summary', panel: summary },
    { id: 'yaml', label: 'YAML', panel: <YamlTab object={object} /> },
    ...tabsOfKind(object),
    ...tabsOfFeatures(refOf(object)),
    { id: 'events', label: 'Events', panel: <Events object={object} /> },
    { id: 'owners', label: 'Owners', panel: <Relations object={object} /> },
    { id: 'changes', label: 'Changes', panel: <Managers object={object} /> },
  ];
  const { id, panel } = tabs.find((tab) => tab.id === asked) ?? tabs[0];
  return (
    <Tabs label={`Views of the ${object.kind}`} tabs={tabs} selected={id} onSelect={select}>
      {panel}
    </Tabs>
  );
}

function tabsOfKind(object: KubeObject): Tab[] {
  const { name, namespace = '' } = object.metadata;
  const kind = groupKindOf(object);
  const labelSelector = podsOf(object)?.labelSelector;
  const pod = object as Pod;
  const tabs: Tab[] = [];
  if (labelSelector !== undefined || kind === 'Pod') {
    const pods = labelSelector === undefined ? { names: [name] } : { labelSelector };
    tabs.push({ id: 'logs', label: 'Logs', panel: <Logs namespace={namespace} {...pods} /> });
  }
  if (kind === 'Pod') {
    tabs.push(
      { id: 'terminal', label: 'Terminal', panel: <Terminal pod={pod} /> },
      { id: 'files', label: 'Files', panel: <Files pod={pod} /> },
    );
  }
  if (kind === 'Pod' || kind === 'Service') {
    tabs.push({ id: 'ports', label: 'Ports', panel: <Ports object={object as Pod | Service} /> });
  }
  if (kind === 'Pod' || kind === 'Node') {
    tabs.push({ id: 'usage', label: 'Usage', panel: <Usage subject={refOf(object)} /> });
  }
  return tabs;
}

function tabsOfFeatures(subject: ObjectRef): Tab[] {
  return FEATURE_VIEWS.flatMap(({ tabs = [] }) => tabs)
    .filter(({ isFor }) => isFor(groupKindOf(subject)))
    .map(({ id, label, View }) => ({ id, label, panel: <View subject={subject} /> }));
}

function Events({ object }: Props) {
  const { name, namespace, uid } = object.metadata;
  // Select the events of cluster-scoped objects by name, because kubelets put a node's name into
  // `involvedObject.uid`.
  const fieldSelector = kindOf(object)?.namespaced
    ? `involvedObject.uid=${uid}`
    : `involvedObject.kind=${object.kind},involvedObject.name=${name.replace(/[\\,=]/g, '\\$&')}`;
  return (
    <LiveTable label="Events" of={{ apiVersion: 'v1', kind: 'Event', namespace, fieldSelector }} />
  );
}
