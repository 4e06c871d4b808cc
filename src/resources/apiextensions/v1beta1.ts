/**
 * CustomResourceDefinitions in apiextensions.k8s.io/v1beta1. Fields that all versions share appear
 * once, directly in `spec`. Unknown fields of custom objects are preserved unless the definition
 * sets `preserveUnknownFields: false`.
 */

import { withoutUndefined } from '../common/declare-kind.ts';
import { sameJson } from '../common/equality.ts';
import { olderVersion } from '../common/older-version.ts';
import type {
  CustomResourceColumnDefinition,
  CustomResourceConversion,
  CustomResourceDefinition,
  CustomResourceDefinitionSpec,
  CustomResourceDefinitionVersion,
  WebhookConversion,
} from '../generated/kinds.ts';

type Version = Omit<CustomResourceDefinitionVersion, 'additionalPrinterColumns'> & {
  additionalPrinterColumns?: OlderColumn[] | undefined;
};
type OlderColumn = Omit<CustomResourceColumnDefinition, 'jsonPath'> & {
  JSONPath?: string | undefined;
};
type OlderConversion = {
  strategy?: string | undefined;
  conversionReviewVersions?: string[] | undefined;
  webhookClientConfig?: WebhookConversion['clientConfig'];
};
/** Fields that v1beta1 allows directly in `spec`, where they apply to all versions. */
type Common = Pick<Version, 'additionalPrinterColumns' | 'selectableFields' | 'subresources'> & {
  validation?: Version['schema'];
};
type OlderSpec = Omit<CustomResourceDefinitionSpec, 'conversion' | 'versions'> &
  Common & {
    version?: string | undefined;
    versions?: Version[] | undefined;
    conversion?: OlderConversion | undefined;
  };

/** The older version of CustomResourceDefinition. */
export const definitionV1beta1 = olderVersion<CustomResourceDefinition>(
  'CustomResourceDefinition',
  'apiextensions.k8s.io',
  'v1beta1',
  {
    storage: 'apiextensions.k8s.io/v1',
    lifetime: ['v1.16', 'v1.22'],
    family: 'io.k8s.apiextensions-apiserver.pkg.apis.',
    defaults: (definition) => {
      const spec = (definition.spec ?? {}) as OlderSpec;
      definition.spec = spec as CustomResourceDefinitionSpec;
      spec.scope ||= 'Namespaced';
      spec.preserveUnknownFields ??= true;
      const { conversion } = spec;
      if (conversion?.strategy === 'Webhook' && !conversion.conversionReviewVersions?.length) {
        conversion.conversionReviewVersions = ['v1beta1'];
      }
      if ((spec.versions ?? []).length > 0) return;
      const name = spec.version ?? '';
      spec.versions = name === '' ? [] : [{ name, served: true, storage: true }];
    },
    convert: {
      toStorage: (definition) => {
        definition.spec = today((definition.spec ?? {}) as OlderSpec);
      },
      fromStorage: (definition) => {
        definition.spec = then(definition.spec) as CustomResourceDefinitionSpec;
      },
    },
  },
);

function today(spec: OlderSpec): CustomResourceDefinitionSpec {
  const { version: _version, validation, subresources, conversion, versions = [], ...rest } = spec;
  const { additionalPrinterColumns, selectableFields, ...kept } = rest;
  const common = { schema: validation, subresources, additionalPrinterColumns, selectableFields };
  return {
    ...kept,
    ...(conversion === undefined ? {} : { conversion: conversionToday(conversion) }),
    versions: versions.map((version) => {
      const all = { ...withoutUndefined(common), ...version };
      const columns = all.additionalPrinterColumns?.map(({ JSONPath, ...column }) => {
        return { ...column, jsonPath: JSONPath ?? '' };
      });
      const { additionalPrinterColumns: _columns, ...others } = all;
      return columns === undefined ? others : { ...others, additionalPrinterColumns: columns };
    }),
  };
}

function conversionToday(conversion: OlderConversion): CustomResourceConversion {
  const { strategy = '', webhookClientConfig, conversionReviewVersions = [] } = conversion;
  if (strategy !== 'Webhook' && webhookClientConfig === undefined) return { strategy };
  const clientConfig = webhookClientConfig;
  const webhook = { ...withoutUndefined({ clientConfig }), conversionReviewVersions };
  return { strategy, webhook };
}

function then(spec: CustomResourceDefinitionSpec): OlderSpec {
  const { conversion, preserveUnknownFields = false, ...rest } = spec;
  const versions = (spec.versions ?? []).map(
    ({ additionalPrinterColumns, ...version }): Version => {
      const columns = additionalPrinterColumns?.map(({ jsonPath, ...column }) => {
        return { ...column, JSONPath: jsonPath };
      });
      return columns === undefined ? version : { ...version, additionalPrinterColumns: columns };
    },
  );
  const { clientConfig, conversionReviewVersions } = conversion?.webhook ?? {};
  const older = withoutUndefined({
    strategy: conversion?.strategy,
    webhookClientConfig: clientConfig,
    conversionReviewVersions,
  });
  const { shared, own } = splitShared(versions);
  const { schema, ...common } = shared;
  return {
    ...rest,
    ...(versions[0] === undefined ? {} : { version: versions[0].name }),
    ...common,
    ...withoutUndefined({ validation: schema }),
    versions: [...own],
    ...(conversion === undefined ? {} : { conversion: older }),
    preserveUnknownFields,
  };
}

const PARTS = ['schema', 'subresources', 'additionalPrinterColumns', 'selectableFields'] as const;
/**
 * A field that all versions may share. Its errors then name the path of v1beta1, in v1 as well:
 * `spec.validation.openAPIV3Schema.type`.
 */
export type SharedPart = (typeof PARTS)[number];

/**
 * Splits `versions` into the fields that are equal in all of them and the rest of each. Does not
 * modify them.
 */
export function splitShared<V extends { readonly [part in SharedPart]?: unknown }>(
  versions: readonly V[],
): { readonly shared: Pick<V, SharedPart>; readonly own: readonly V[] } {
  const [first] = versions;
  const alike = PARTS.filter(
    (part) =>
      first?.[part] !== undefined && versions.every((one) => sameJson(one[part], first[part])),
  );
  const without = (version: V): V => {
    const entries = Object.entries(version).filter(([name]) => !alike.includes(name as SharedPart));
    return Object.fromEntries(entries) as V;
  };
  const shared = Object.fromEntries(alike.map((part) => [part, first?.[part]]));
  return { shared: shared as Pick<V, SharedPart>, own: versions.map(without) };
}
