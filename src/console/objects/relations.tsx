/** The tab with an object's owners, and the tree of the objects that it owns. */

import type { ComponentChildren } from 'preact';
import { kindOf } from '../api/discovery.ts';
import { useList, useObject } from '../api/live.ts';
import { refOf } from '../api/refs.ts';
import type { KindRef, KubeObject, ObjectRef } from '../api/types.ts';
import { Age } from '../ui/age.tsx';
import { ObjectLink } from '../ui/object-link.tsx';
import { Card } from './common/card.tsx';
import { groupKindOf } from './common/values.ts';

type Props = { readonly object: KubeObject; readonly depth: number };

/** Limits the depth of the tree, because owner references may form a cycle. */
const DEPTH_MAX = 4;
const SHOWN_PER_KIND_MAX = 50;

const kindsIn = (apiVersion: string, ...names: string[]) =>
  names.map((kind): KindRef => ({ apiVersion, kind }));
const PODS = kindsIn('v1', 'Pod');
const CLAIMS = kindsIn('v1', 'PersistentVolumeClaim');
const REVISIONS = kindsIn('apps/v1', 'ControllerRevision');

/** The API cannot be asked for an object's dependents, so these kinds are searched for them. */
const DEPENDENTS: Readonly<Record<string, readonly KindRef[]>> = {
  'Deployment.apps': kindsIn('apps/v1', 'ReplicaSet'),
  'ReplicaSet.apps': PODS,
  'StatefulSet.apps': [...PODS, ...CLAIMS, ...REVISIONS],
  'DaemonSet.apps': [...PODS, ...REVISIONS],
  'CronJob.batch': kindsIn('batch/v1', 'Job'),
  'Job.batch': PODS,
  ReplicationController: PODS,
  Service: kindsIn('discovery.k8s.io/v1', 'EndpointSlice'),
  Pod: CLAIMS,
};
const USUAL_DEPENDENTS = [
  ...kindsIn('apps/v1', 'Deployment', 'StatefulSet', 'DaemonSet'),
  ...kindsIn('batch/v1', 'CronJob', 'Job'),
  ...kindsIn('v1', 'Pod', 'Service', 'ConfigMap', 'Secret', 'PersistentVolumeClaim'),
];

export function Relations({ object }: { readonly object: KubeObject }) {
  const searched = dependentKinds({ object, depth: 0 }).map(({ kind }) => kind);
  return (
    <div class="columns">
      <Card title="Owned by">
        <Owners object={object} depth={0} />
        {!object.metadata.ownerReferences?.length && <p class="muted">Nothing.</p>}
      </Card>
      <Card title="Owns">
        <Dependents object={object} depth={0} />
        <p class="muted">Kinds searched: {searched.join(', ')}.</p>
      </Card>
    </div>
  );
}

function Owners({ object: { metadata }, depth }: Props) {
  const owners = (metadata.ownerReferences ?? []).map(({ apiVersion, kind, name, uid }) => {
    const namespace = kindOf({ apiVersion, kind })?.namespaced ? metadata.namespace : undefined;
    const to = { apiVersion, kind, name, ...(namespace && { namespace }) };
    return <Owner key={uid} to={to} uid={uid} depth={depth} />;
  });
  return <ul class="object-tree">{owners}</ul>;
}

function Owner(props: { readonly to: ObjectRef; readonly uid: string; readonly depth: number }) {
  const { to, uid, depth } = props;
  const { data, error } = useObject(to);
  const replaced = data !== undefined && data.metadata.uid !== uid;
  return (
    <Branch to={to} note={replaced ? 'The owner is gone; this one has its name.' : error?.message}>
      {data && !replaced && depth < DEPTH_MAX && <Owners object={data} depth={depth + 1} />}
    </Branch>
  );
}

function dependentKinds({ object, depth }: Props): readonly KindRef[] {
  if (depth >= DEPTH_MAX) return [];
  return DEPENDENTS[groupKindOf(object)] ?? (depth === 0 ? USUAL_DEPENDENTS : []);
}

function Dependents(props: Props) {
  return (
    <ul class="object-tree">
      {dependentKinds(props).map((of) => (
        <DependentsOfKind key={of.kind} of={of} {...props} />
      ))}
    </ul>
  );
}

function DependentsOfKind({ object, depth, of }: Props & { readonly of: KindRef }) {
  const { uid, namespace } = object.metadata;
  const { data = [], error } = useList({ ...of, namespace, metadataOnly: true });
  if (error && depth === 0) return <li class="muted">{error.message}</li>;
  const owned = data.filter(({ metadata }) => metadata.ownerReferences?.some((o) => o.uid === uid));
  const more = owned.length - SHOWN_PER_KIND_MAX;
  return (
    <>
      {owned.slice(0, SHOWN_PER_KIND_MAX).map((one) => (
        <Branch
          key={one.metadata.uid}
          to={refOf(one)}
          note={<Age time={one.metadata.creationTimestamp} />}
        >
          <Dependents object={one} depth={depth + 1} />
        </Branch>
      ))}
      {more > 0 && <li class="muted">and {more} more</li>}
    </>
  );
}

function Branch(props: {
  readonly to: ObjectRef;
  readonly note: ComponentChildren;
  readonly children: ComponentChildren;
}) {
  return (
    <li>
      <ObjectLink to={props.to} withKind /> <span class="muted">{props.note}</span>
      {props.children}
    </li>
  );
}
