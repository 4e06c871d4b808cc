/** Types of the Pod Security checks, and the phrases that their messages share with upstream's. */

import type {
  Container,
  ObjectMeta,
  PodSecurityContext,
  PodSpec,
  SecurityContext,
} from '../../../resources/generated/kinds.ts';

/** A pod or a pod template. */
export type PodLike = {
  readonly metadata?: Pick<ObjectMeta, 'annotations'> | undefined;
  readonly spec: PodSpec;
};

/** A violation: a short reason, and the details. */
export type Finding = { readonly reason: string; readonly detail: string };

export type Check = {
  readonly id: string;
  readonly level: 'baseline' | 'restricted';
  /** Baseline checks that this one includes, and whose violations are then omitted. */
  readonly overrides?: readonly string[];
  /**
   * By the minor version of Kubernetes that introduced each version of the check, the oldest first.
   */
  readonly versions: readonly (readonly [number, (pod: PodLike) => Finding | undefined])[];
};

/** Since Kubernetes 1.35 some checks spare a pod with a user namespace, whose root is not the node's. */
export function exceptInUserNamespace(check: (pod: PodLike) => Finding | undefined) {
  return (pod: PodLike): Finding | undefined =>
    pod.spec.hostUsers === false ? undefined : check(pod);
}

/** All containers of a pod, in the order of messages. */
export function containersOf({ spec }: PodLike): readonly Container[] {
  const { initContainers = [], containers, ephemeralContainers = [] } = spec;
  return [...initContainers, ...containers, ...ephemeralContainers];
}

/** Names of the containers for which `isBad` holds. */
export function badContainers(pod: PodLike, isBad: (container: Container) => boolean): string[] {
  return containersOf(pod)
    .filter(isBad)
    .map(({ name }) => name);
}

/** `container "a"`, `containers "a", "b"`. */
export function containersText(names: readonly string[]): string {
  return `${plural(names, 'container', 'containers')} ${quoted(names)}`;
}

type Context = PodSecurityContext & SecurityContext;

/**
 * The pod and containers whose security context violates a check: `pod and container "a"`;
 * undefined if none does.
 */
export function settersText(
  pod: PodLike,
  isBad: (context: Partial<Context>) => boolean,
): string | undefined {
  const names = badContainers(pod, ({ securityContext }) => isBad(securityContext ?? {}));
  const setters = [
    ...(isBad(pod.spec.securityContext ?? {}) ? ['pod'] : []),
    ...(names.length === 0 ? [] : [containersText(names)]),
  ];
  return setters.length === 0 ? undefined : setters.join(' and ');
}

/** `"a", "b"`. */
export function quoted(values: readonly string[]): string {
  return values.map((value) => JSON.stringify(value)).join(', ');
}

/** Selects the singular or plural word. */
export function plural(values: readonly unknown[], one: string, several: string): string {
  return values.length === 1 ? one : several;
}

/** The distinct values, in order. */
export function distinct(values: readonly string[]): readonly string[] {
  return [...new Set(values)].sort();
}

/** Values of a field in the security contexts of the pod and its containers. */
export function valuesOf(
  pod: PodLike,
  read: (context: Partial<Context>) => readonly (string | undefined)[],
): readonly string[] {
  const contexts = [
    pod.spec.securityContext,
    ...containersOf(pod).map(({ securityContext }) => securityContext),
  ];
  return distinct(
    contexts.flatMap((context) => read(context ?? {})).filter((value) => value !== undefined),
  );
}
