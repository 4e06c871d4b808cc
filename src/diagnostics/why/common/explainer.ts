/** The shape of the functions that explain one kind. */

import type { Client, KindMap, KindName } from '../../../client/types.ts';
import type { Explanation, ObjectRef } from '../../../contracts/diagnostics.ts';
import type { Journal } from '../../../contracts/journal.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { ProxyView } from '../../outbound/observations.ts';
import type { Traffic } from '../../traffic/observations.ts';

/** A run of a container that has ended. */
export type EndedRun = {
  readonly pod: Pod;
  readonly container: string;
  readonly containerId: string;
  /** True if the run is in the container's `lastState`, not in its `state`. */
  readonly isPrevious: boolean;
};

/** The local replica and journal. Explainers never wait for another node. */
export type World = {
  readonly client: Pick<Client, 'informer' | 'definitionOutlines'>;
  readonly journal: Pick<Journal, 'read'>;
  readonly nowMs: number;
  /** The answering node's `--network-policy`. Default true. */
  readonly networkPolicy?: boolean;
  /** The answering node's `--stand-ins`. Default true. */
  readonly standIns?: boolean;
  /** The answering node's `--default-toleration-seconds`. Default 300. */
  readonly defaultTolerationSeconds?: number;
  /** The cluster's id. A restore or recovery changes it. */
  readonly clusterId: string;
  /** False if the user may not get the object, whose content must then stay out of the answer. */
  mayRead(object: ObjectRef): boolean;
  /** The last lines of a run; undefined if they are not at hand, or the user may not read logs. */
  outputOf(run: EndedRun): string | undefined;
  readonly traffic: Traffic;
  /** Default: no proxy is observed, so none is named as a cause. */
  readonly proxies?: ProxyView | undefined;
  /** By the kind's name in the client, in the order in which problems are listed. */
  readonly explainers: ReadonlyMap<string, Explainer<KubeObject>>;
  /** Explains another object, such as a pod of a Deployment. Undefined if it is missing or hidden. */
  explain(object: ObjectRef): Steps<Diagnosis | undefined>;
};

/** A World as callers provide it. */
export type WhyContext = Omit<World, 'explain'>;

export type Diagnosis = Explanation & {
  /** The object to fix, if that is not the subject. The overview groups problems by it. */
  readonly culprit?: ObjectRef;
  /**
   * The object that fails its clients, if that object is missing and so has no diagnosis of its
   * own.
   */
  readonly outage?: ObjectRef;
  /** Names a probe that was missed, and so may hide an outage behind a warning. */
  readonly missedProbe?: string | undefined;
  /** For a kind of which thousands may fail together: the overview lists only the first few. */
  readonly alike?: {
    /** When this problem began, in ISO 8601. */
    readonly since: string;
    /**
     * Describes the summary problem that stands for `count` further problems of this kind and
     * reason.
     */
    describe(count: number): Pick<Explanation, 'cause' | 'remedies'>;
  };
};

export type Explainer<T extends KubeObject> = {
  /** The objects that the overview tests, if an index can narrow them down. Default: all. */
  candidates?(world: World): readonly T[];
  /** A cheap test by which the overview skips healthy objects; it may err towards true. */
  mayHaveProblem(object: T, world: World): boolean;
  explain(object: T, world: World): Steps<Diagnosis>;
};

/** Explainers by the kind's name in the client. */
export type Explainers = {
  readonly [K in KindName]?: Explainer<KindMap[K]> | Explainer<KubeObject>;
} & Readonly<Record<string, unknown>>;

/** What a feature adds to `skein why` and the overview. Each part is optional. */
export type WhyExtension = {
  /**
   * Explainers for kinds that can cause problems of the core's kinds. Their problems are listed
   * first.
   */
  readonly causes?: Explainers;
  readonly explainers?: Explainers;
  /** Each gets the explainer of a kind of the core, and returns one that knows the feature too. */
  readonly wrappers?: {
    readonly [K in KindName]?: (core: Explainer<KindMap[K]>) => Explainer<KindMap[K]>;
  };
};
