/** The shapes that all pages share. Whole kinds are in src/resources/generated/kinds.ts. */

import type { ObjectMeta } from '../../resources/generated/kinds.ts';

export type { ObjectRef } from '../../contracts/diagnostics.ts';

export type Metadata = ObjectMeta;

export type KubeObject = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: Metadata;
};

export type KindRef = { readonly apiVersion: string; readonly kind: string };

/** A kind in one version, as discovery describes it. */
export type Kind = KindRef & {
  /** Empty for the core group. */
  readonly group: string;
  readonly version: string;
  readonly plural: string;
  readonly namespaced: boolean;
  readonly verbs: readonly string[];
  readonly subresources: readonly string[];
  readonly shortNames: readonly string[];
  /** False if the group serves the kind in a version of higher priority, too. */
  readonly preferred: boolean;
};

/** Some objects of one kind. An empty or absent namespace stands for all. */
export type Selection = KindRef & {
  readonly namespace?: string | undefined;
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
};

/** A value from the API. `data` may be present beside `error`; it is then the last that was known. */
export type Live<T> = {
  readonly data: T | undefined;
  readonly error: Error | undefined;
  readonly loading: boolean;
};

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;
