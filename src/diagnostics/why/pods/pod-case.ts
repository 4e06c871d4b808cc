/** A pod with all that its explanation reads more than once. */

import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import type { Container, ContainerStatus, Event, Pod } from '../../../resources/generated/kinds.ts';
import type { Finding } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { eventsOf } from '../common/lookups.ts';
import { titleOf } from '../common/refs.ts';
import { sourceOf } from '../common/source.ts';

export type PodCase = {
  readonly world: World;
  readonly pod: Pod;
  /** `Pod shop/web-0`. */
  readonly title: string;
  /** The object in which the user has written the pod's spec. */
  readonly source: ObjectRef;
  /** The newest first. */
  readonly events: readonly Event[];
};

export type ContainerCase = PodCase & {
  readonly spec: Container;
  readonly status: ContainerStatus;
  readonly list: 'containers' | 'initContainers';
  /** `container web`, `init container migrate`. */
  readonly noun: string;
};

/** The fault of a container; `cause` continues after its name. */
export type Reading = Pick<Finding, 'reason' | 'cause' | 'remedies' | 'evidence'>;

/** Output of programs and runtimes is cut to this length within a cause. */
const EXCERPT_LENGTH_MAX = 200;

/** Collects the facts about a pod. */
export function podCase(pod: Pod, world: World): PodCase {
  const events = eventsOf(world, pod);
  return { world, pod, title: titleOf(pod), source: sourceOf(pod, world), events };
}

/** The containers that have a status, in the order of their start, each with its own Events. */
export function containerCases(of: PodCase): ContainerCase[] {
  const { spec: podSpec, status: podStatus } = of.pod;
  const lists = [
    ['initContainers', 'init container', podStatus?.initContainerStatuses],
    ['containers', 'container', podStatus?.containerStatuses],
  ] as const;
  return lists.flatMap(([list, noun, statuses]) => {
    const byName = new Map(statuses?.map((status) => [status.name, status]));
    return (podSpec[list] ?? []).flatMap((spec) => {
      const status = byName.get(spec.name);
      if (!status) return [];
      const path = `spec.${list}{${spec.name}}`;
      const events = of.events.filter(({ involvedObject }) => involvedObject.fieldPath === path);
      return { ...of, events, spec, status, list, noun: `${noun} ${spec.name}` };
    });
  });
}

/** The newest Event with that reason whose message contains `text`. */
export function lastEvent({ events }: PodCase, reason: string, text = ''): Event | undefined {
  return events.find((event) => event.reason === reason && event.message?.includes(text));
}

/** The end of a message, where programs and wrapped errors name the cause, as one plain line. */
export function excerpt(message = ''): string {
  const end = message.trimEnd().slice(-EXCERPT_LENGTH_MAX - 1);
  const line = end.replace(/[\s\p{Cc}]+/gu, ' ').trim();
  return end.length > EXCERPT_LENGTH_MAX ? `...${line}` : line;
}
