/** The samples that sequences start from, with the versions and subresources that a server has. */

import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { allKinds } from '../../../../src/resources/registry.ts';
import { until } from '../../../support/until.ts';
import { type Definitions, type Schema, schemaOf } from '../changes.ts';
import type { Ask, Sample } from '../exchange.ts';
import { NAMESPACE } from '../play.ts';

/** A kind in one version. */
export type Form = {
  readonly apiVersion: string;
  readonly collection: string;
  readonly schema: Schema;
  /** Those that can be written, with the type of their bodies. */
  readonly subresources: readonly Subresource[];
};
export type Subresource = {
  readonly name: string;
  readonly apiVersion: string;
  readonly kind: string;
};
export type Subject = {
  readonly sample: Sample;
  /** The sample's own version, and all versions of its kind. */
  readonly form: Form;
  readonly forms: readonly Form[];
};

type Resource = {
  readonly name: string;
  readonly kind: string;
  readonly namespaced: boolean;
  readonly group?: string;
  readonly version?: string;
};

/** Objects that limit their namespace get another, since upstream's admission forgets them late. */
const LIMITING = ['LimitRange', 'ResourceQuota'];
const LIMITED_NAMESPACE = 'limited';
const STREAMS = /\/(attach|exec|log|portforward|proxy)$/;

const [DEFINITION, CUSTOM] = parseAllDocuments(
  readFileSync(new URL('custom.yaml', import.meta.url), 'utf8'),
).map((document) => document.toJS());
const CUSTOM_VERSIONS = ['generated.example.com/v1', 'generated.example.com/v2'];

export const CUSTOM_SAMPLE: Sample = CUSTOM;

/** Creates what sequences need on a server. Resolves with the schemas that it publishes. */
export async function prepare(ask: Ask): Promise<Definitions> {
  for (const name of [NAMESPACE, LIMITED_NAMESPACE]) {
    await ask('POST', '/api/v1/namespaces', { metadata: { name } });
    const account = { metadata: { name: 'default' } };
    await ask('POST', `/api/v1/namespaces/${name}/serviceaccounts`, account);
  }
  await ask('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', DEFINITION);
  let definitions: Definitions = {};
  const isPublished = async (): Promise<boolean> => {
    ({ definitions } = (await ask('GET', '/openapi/v2')).body);
    return schemaOf(definitions, CUSTOM_SAMPLE) !== undefined;
  };
  await until(isPublished, 'the custom kind is published', { pollMs: 1000 });
  return definitions;
}

/** The subjects of those samples whose version the server has. */
export async function subjectsOf(
  ask: Ask,
  definitions: Definitions,
  samples: readonly Sample[],
): Promise<readonly Subject[]> {
  const versions = allKinds
    .flatMap((kind) => [kind, ...kind.served])
    .map(({ group, version }) => (group === '' ? version : `${group}/${version}`));
  const served = new Map<string, readonly Resource[]>();
  for (const apiVersion of new Set([...versions, ...CUSTOM_VERSIONS])) {
    served.set(apiVersion, (await ask('GET', rootOf(apiVersion))).body?.resources ?? []);
  }
  return samples.flatMap((sample) => {
    const forms = [...served].flatMap(
      ([apiVersion, resources]) => formOf(definitions, { ...sample, apiVersion }, resources) ?? [],
    );
    const form = forms.find(({ apiVersion }) => apiVersion === sample.apiVersion);
    return form === undefined ? [] : [{ sample, form, forms }];
  });
}

const rootOf = (apiVersion: string): string =>
  apiVersion.includes('/') ? `/apis/${apiVersion}` : `/api/${apiVersion}`;

function formOf(
  definitions: Definitions,
  { apiVersion, kind }: Sample,
  resources: readonly Resource[],
): Form | undefined {
  const main = resources.find((one) => one.kind === kind && !one.name.includes('/'));
  const schema = schemaOf(definitions, { apiVersion, kind });
  if (main === undefined || schema === undefined) return undefined;
  const namespace = LIMITING.includes(kind) ? LIMITED_NAMESPACE : NAMESPACE;
  const subresources = resources
    .filter(({ name }) => name.startsWith(`${main.name}/`) && !STREAMS.test(name))
    .map(({ name, kind, group, version }) => ({
      name: name.slice(main.name.length + 1),
      apiVersion: [group, version].filter(Boolean).join('/') || apiVersion,
      kind,
    }));
  const scope = main.namespaced ? `namespaces/${namespace}/` : '';
  return {
    apiVersion,
    collection: `${rootOf(apiVersion)}/${scope}${main.name}`,
    schema,
    subresources,
  };
}
