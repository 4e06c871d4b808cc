/**
 * Declares a kind that Skein installs as a CustomResourceDefinition. One declaration yields both
 * the TypeScript type and the definition. Pure.
 */

import * as v from 'valibot';
import type { Frozen, Infer } from '../../lib/schema.ts';
import type {
  CustomResourceColumnDefinition,
  CustomResourceDefinition,
} from '../generated/kinds.ts';
import type { KubeObject } from '../types.ts';
import {
  about,
  annotated,
  type Fields,
  type ObjectOf,
  object,
  type Schema,
  toOpenApi,
} from './schema.ts';

/**
 * The types of declared kinds by the names of their definitions. The client takes these names as it
 * takes 'Pod'. Each declaration adds its own:
 *
 *     declare module '../../../resources/declared/kind.ts' {
 *       interface DeclaredKinds { [SITES.name]: Site }
 *     }
 */
// biome-ignore lint/suspicious/noEmptyInterface: declarations extend it.
export interface DeclaredKinds {}

export type KindOptions<Name extends string, S extends Schema> = {
  /** The name of the CustomResourceDefinition: `<plural>.<group>`. */
  readonly name: Name;
  readonly kind: string;
  /** Default: v1. */
  readonly version?: string;
  /** An older version that is also served, with the same fields, but not stored. Default: none. */
  readonly olderVersion?: string;
  /** Default: Cluster. */
  readonly scope?: 'Cluster' | 'Namespaced';
  /** Default: none. */
  readonly shortNames?: readonly string[];
  /** Default: none. */
  readonly categories?: readonly string[] | undefined;
  /** Annotations of the CustomResourceDefinition. Default: none. */
  readonly annotations?: Readonly<Record<string, string>>;
  /** The JSON path of a field for field selectors. Default: none. */
  readonly selectableField?: string | undefined;
  /** The schema of the whole object. */
  readonly schema: S;
  /** Default: true if the schema has `status`. */
  readonly hasStatusSubresource?: boolean;
  /**
   * If the kind has no status subresource, the definition gets `subresources: {}`, to match an
   * upstream definition that has it. Default: false.
   */
  readonly hasEmptySubresources?: boolean;
  /** For `kubectl get`. Default: name and age. */
  readonly columns?: readonly CustomResourceColumnDefinition[];
};

export type DeclaredKind<Name extends string = string, S extends Schema = Schema> = KindOptions<
  Name,
  S
> & {
  readonly apiVersion: string;
  /** Builds the definition by which the API validates the objects. */
  definition(): CustomResourceDefinition;
};

/**
 * Functions that load declared kinds, by the names of their definitions. Loading is lazy, so that a
 * node never loads the schema of a kind of which it has no object.
 */
export type KindLoaders = Readonly<Record<string, () => Promise<Pick<DeclaredKind, 'definition'>>>>;

/** The type of the objects of a kind, as the API returns them. */
export type Stored<K extends DeclaredKind> = KubeObject &
  Omit<Infer<K['schema']>, keyof KubeObject>;

/**
 * Like `Stored`, but without the defaults that the API fills in. Objects have this type when a
 * client writes them, or when they are stored under a definition that the user installed.
 */
export type Written<K extends DeclaredKind> = KubeObject &
  Omit<Frozen<v.InferInput<K['schema']>>, keyof KubeObject>;

export const AGE_COLUMN = { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' };

const OBJECT_FIELDS = {
  apiVersion: v.string(),
  kind: v.string(),
  metadata: annotated({ type: 'object' }, v.unknown()),
};

/** The schema of a whole object with these fields. */
export function rootSchema<const F extends Fields>(description: string, fields: F): ObjectOf<F> {
  return about(
    description,
    object<Fields>({ ...OBJECT_FIELDS, ...fields }),
  ) as unknown as ObjectOf<F>;
}

/** Declares a kind. */
export function declareCustomKind<const Name extends string, S extends Schema>(
  options: KindOptions<Name, S>,
): DeclaredKind<Name, S> {
  const { name, kind, version = 'v1', scope = 'Cluster', shortNames, columns } = options;
  const { olderVersion, categories, annotations, selectableField } = options;
  const [plural = '', ...domain] = name.split('.');
  const group = domain.join('.');
  const definition = (): CustomResourceDefinition => {
    const openAPIV3Schema = toOpenApi(options.schema);
    const { hasStatusSubresource = openAPIV3Schema.properties?.['status'] } = options;
    const served = {
      name: version,
      served: true,
      storage: true,
      ...(columns && { additionalPrinterColumns: [...columns] }),
      schema: { openAPIV3Schema },
      ...(selectableField && { selectableFields: [{ jsonPath: selectableField }] }),
      ...(options.hasEmptySubresources && { subresources: {} }),
      ...(hasStatusSubresource && { subresources: { status: {} } }),
    };
    const names = {
      kind,
      plural,
      ...(shortNames && { shortNames: [...shortNames] }),
      ...(categories && { categories: [...categories] }),
    };
    const older = olderVersion ? [{ ...served, name: olderVersion, storage: false }] : [];
    return {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name, ...(annotations && { annotations }) },
      spec: { group, scope, names, versions: [...older, served] },
    };
  };
  return { ...options, apiVersion: `${group}/${version}`, definition };
}
