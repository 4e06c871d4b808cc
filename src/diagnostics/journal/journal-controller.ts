/** Records in the journal what shows in the status of objects: lost nodes, rollouts, evictions. */

import { once } from 'node:events';
import { type ControllerDeps, controller } from '../../../agents/cluster/common/controller.ts';
import { API_SERVER } from '../../../agents/common/identity.ts';
import { controllerOf } from '../../../agents/common/owners.ts';
import type { Client, InformerEvent, KindMap, KindName } from '../../client/types.ts';
import type { JournalEntry } from '../../contracts/diagnostics.ts';
import type { Journal } from '../../contracts/journal.ts';
import { journalSubject } from '../../contracts/journal.ts';
import { REVISION_HISTORY } from '../../resources/apps/revision-annotations.ts';
import type { KubeObject } from '../../resources/types.ts';
import {
  autoscalerChange,
  deploymentChange,
  finishedRollout,
  isRolledOut,
  nodeChange,
  podChange,
  restoredRevision,
} from './changes.ts';

type Recorder = Pick<Journal, 'record'>;
type Unsubscribe = () => void;

const CHANGES_ONLY = { changesOnly: true };
const SETS = ['StatefulSet', 'DaemonSet'] as const;

/** Creates the controller. It writes nothing to the API. */
export function createJournalController(deps: ControllerDeps, journal: Recorder) {
  const options = { name: 'journal', component: 'journal', account: API_SERVER };
  return controller(deps, options, async ({ client, signal }) => {
    const unsubscribes = [...followStatuses(client, journal), ...followRevisions(client, journal)];
    if (!signal.aborted) await once(signal, 'abort');
    for (const unsubscribe of unsubscribes) unsubscribe();
  });
}

function followStatuses(client: Client, journal: Recorder): Unsubscribe[] {
  function follow<K extends KindName>(
    [topic, apiVersion, kind]: readonly [JournalEntry['topic'], string, K],
    describe: (object: KindMap[K], previous: KindMap[K]) => string | undefined,
    prefilter?: readonly string[],
  ): Unsubscribe {
    const listener = (event: InformerEvent<KindMap[K]>) => {
      if (event.type !== 'modified') return;
      const text = describe(event.object, event.previous);
      if (text === undefined) return;
      const subject = journalSubject(apiVersion, kind, (event.object as KubeObject).metadata);
      journal.record({ topic, subject, text });
    };
    return client.informer(kind).subscribe(listener, prefilter, CHANGES_ONLY);
  }
  return [
    follow(['node', 'v1', 'Node'], nodeChange),
    follow(['rollout', 'apps/v1', 'Deployment'], deploymentChange),
    follow(['eviction', 'v1', 'Pod'], podChange, ['DisruptionTarget']),
    follow(['autoscaling', 'autoscaling/v2', 'HorizontalPodAutoscaler'], autoscalerChange),
  ];
}

/** Rollbacks, and the rollouts of StatefulSets and DaemonSets, which no condition reports. */
function followRevisions(client: Client, journal: Recorder): Unsubscribe[] {
  /** The revision that each set is rolling out, by its uid. */
  const rolling = new Map<string | undefined, string>();
  const recordOfOwner = (owned: KubeObject, text: string) => {
    const owner = controllerOf(owned);
    if (owner === undefined) return;
    const { apiVersion, kind, name, uid } = owner;
    const subject = journalSubject(apiVersion, kind, { ...owned.metadata, name, uid });
    journal.record({ topic: 'rollout', subject, text: `${name} ${text}` });
  };
  const onReplicaSet = (event: InformerEvent<KindMap['ReplicaSet']>) => {
    const revision = event.type === 'modified' && restoredRevision(event.object, event.previous);
    if (revision) recordOfOwner(event.object, `was rolled back to revision ${revision}`);
  };
  const onRevision = (event: InformerEvent<KindMap['ControllerRevision']>) => {
    if (event.type === 'deleted') return;
    const { object } = event;
    const owner = controllerOf(object);
    const kind = SETS.find((one) => one === owner?.kind);
    const key = { namespace: object.metadata.namespace, name: owner?.name ?? '' };
    const set = kind && client.informer(kind).get(key);
    if (set === undefined) return;
    if (event.type === 'modified') {
      if (event.previous.revision === object.revision) return;
      recordOfOwner(object, `was rolled back to revision ${event.previous.revision}`);
    }
    recordOfOwner(object, `began to roll out revision ${object.revision}`);
    rolling.set(set.metadata.uid, String(object.revision));
  };
  const onSet = (kind: string, event: InformerEvent<KindMap[(typeof SETS)[number]]>) => {
    if (rolling.size === 0) return;
    const { metadata } = event.object;
    const revision = rolling.get(metadata.uid);
    if (event.type === 'deleted') rolling.delete(metadata.uid);
    else if (revision !== undefined && isRolledOut(event.object)) {
      rolling.delete(metadata.uid);
      const text = finishedRollout(metadata.name, revision);
      journal.record({
        topic: 'rollout',
        subject: journalSubject('apps/v1', kind, metadata),
        text,
      });
    }
  };
  return [
    client.informer('ReplicaSet').subscribe(onReplicaSet, [REVISION_HISTORY], CHANGES_ONLY),
    client.informer('ControllerRevision').subscribe(onRevision, undefined, CHANGES_ONLY),
    ...SETS.map((kind) =>
      client.informer(kind).subscribe((event) => onSet(kind, event), undefined, CHANGES_ONLY),
    ),
  ];
}
