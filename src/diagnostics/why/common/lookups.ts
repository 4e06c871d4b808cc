/** Reads the replica on behalf of a user: objects, their Events, and pods by label and node. */

import { addLabelIndex, addNodeIndex } from '../../../../agents/cluster/common/pod-index.ts';
import { addVolumeIndexes } from '../../../../agents/cluster/common/volume-index.ts';
import type { KindMap, KindName, ObjectKey } from '../../../client/types.ts';
import type { Evidence } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { collect } from '../../../lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { WhyContext, World } from './explainer.ts';
import { refOf, refTo } from './refs.ts';
import { addStandInIndex } from './stand-ins.ts';

type Event = KindMap['Event'];

const EVENT_INDEX = 'why/involved-object';
/** Warnings shown as evidence. */
const WARNINGS_MAX = 3;

/** Registers the indexes that explainers use. Idempotent. */
export function addWhyIndexes(client: WhyContext['client']): void {
  client.informer('Event').addIndex(EVENT_INDEX, involvedObject);
  addLabelIndex(client.informer('Pod'));
  addNodeIndex(client.informer('Pod'));
  addStandInIndex(client);
  addVolumeIndexes(client);
}

/** An object of a built-in kind. A user who may not get it does not learn whether it exists. */
export function lookUp<K extends KindName>(
  world: Pick<WhyContext, 'client' | 'mayRead'>,
  kind: K,
  key: ObjectKey,
): KindMap[K] | 'missing' | 'hidden' {
  if (!world.mayRead(refTo(kind, key.namespace, key.name))) return 'hidden';
  return world.client.informer(kind).get(key) ?? 'missing';
}

/** The objects of a kind that the user may get, in one namespace or in all. */
export function readable<K extends KindName>(
  world: WhyContext,
  kind: K,
  namespace?: string,
): Steps<KindMap[K][]> {
  const objects = world.client.informer(kind).scan(namespace);
  return collect(objects, (object) => world.mayRead(refOf(object as KubeObject)));
}

/** As `readable`, but only the names, for which no object is parsed. */
export function* readableNames(
  world: WhyContext,
  kind: KindName,
  namespace: string,
): Steps<string[]> {
  const names: string[] = [];
  for (const { name } of world.client.informer(kind).keys(namespace)) {
    if (world.mayRead(refTo(kind, namespace, name))) names.push(name);
    yield;
  }
  return names;
}

/** True if the user may get every object of a kind, so that a missing one is known to be missing. */
export function mayReadAll(world: WhyContext, kind: KindName, namespace?: string): boolean {
  return world.mayRead(refTo(kind, namespace, ''));
}

/** Computes a value at its first use in each question. */
export function oncePerWorld<T>(compute: (world: World) => T): (world: World) => T {
  const known = new WeakMap<World, T>();
  return (world) => {
    const value = known.get(world) ?? compute(world);
    known.set(world, value);
    return value;
  };
}

/**
 * The Events about an object that the user may get, the newest first. Without a uid, those about
 * any object of that name.
 */
export function eventsOf(world: WhyContext, object: KubeObject): Event[] {
  const { namespace = '', name, uid } = object.metadata;
  const informer = world.client.informer('Event');
  informer.addIndex(EVENT_INDEX, involvedObject);
  return informer
    .byIndex(EVENT_INDEX, `${object.kind}/${namespace}/${name}`)
    .filter(({ involvedObject: about }) => !uid || !about.uid || [uid, name].includes(about.uid))
    .filter((event) => world.mayRead(refOf(event)))
    .reverse()
    .sort((a, b) => timeOf(b).localeCompare(timeOf(a)));
}

/** `FailedMount: secret "db" not found (4 times)`. */
export function eventEvidence(event: Event): Evidence {
  const count = event.series?.count ?? event.count ?? 1;
  const words = [event.reason, event.message].filter(Boolean).join(': ');
  const text = `${words}${count > 1 ? ` (${count} times)` : ''}`;
  const time = timeOf(event);
  return { text, ...(time && { time }) };
}

/** The newest Warning Events about an object. */
export function warningsOf(world: WhyContext, object: KubeObject): Evidence[] {
  const warnings = eventsOf(world, object).filter(({ type }) => type === 'Warning');
  return warnings.slice(0, WARNINGS_MAX).map(eventEvidence);
}

function timeOf({ series, lastTimestamp, eventTime, metadata }: Event): string {
  return series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? '';
}

function involvedObject({ involvedObject: { kind, namespace = '', name } }: Event): string[] {
  return [`${kind}/${namespace}/${name}`];
}
