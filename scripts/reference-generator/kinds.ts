/** The kinds that a cluster serves: Skein's own with their fields, the others by name. */

import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { definitionOf } from '../../agents/cluster/gateway-definitions/definitions/index.ts';
import { POOL_DEFINITION } from '../../agents/common/default-pool.ts';
import {
  GATEWAY_GROUP,
  GATEWAY_KINDS,
  type GatewayKind,
} from '../../agents/common/routing/gateway/kinds.ts';
import { CHAOS_LOADERS } from '../../src/features/chaos/kinds/index.ts';
import type { CustomResourceDefinition } from '../../src/resources/generated/kinds.ts';
import { MANIFESTS } from '../../src/resources/manifest.ts';
import { POD_RANGE } from '../../src/resources/networking/pod-range-kind.ts';
import { allKinds } from '../../src/resources/registry.ts';
import { DEFINITIONS, definitionsOf } from '../lib/definitions.ts';
import { blocks, code, item, sentence, wrap } from './markdown.ts';

const CHAOS_DEFINITIONS = await definitionsOf(CHAOS_LOADERS);

type Schema = {
  readonly type?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
};

/** The generated part of kinds.md. */
export function kindsText(): string {
  const groups = Map.groupBy(allKinds, ({ group }) => group || 'core');
  const gatewayKinds = (Object.keys(GATEWAY_KINDS) as GatewayKind[]).map(
    (kind) => definitionOf(kind).spec.names,
  );
  const served = [...groups, [GATEWAY_GROUP, gatewayKinds] as const].map(([group, kinds]) => {
    const names = kinds.map(({ kind }) => kind).sort();
    return item(`${code(group)}: ${names.join(', ')}`);
  });
  return blocks(
    definitionText(parse(readFileSync(POOL_DEFINITION, 'utf8'))),
    definitionText(MANIFESTS.definition()),
    definitionText(POD_RANGE.definition()),
    ...Object.values(DEFINITIONS).map(definitionText),
    '## Kinds of chaos experiments',
    Object.values(CHAOS_DEFINITIONS).map(chaosItem).join('\n'),
    '## Kinds of Kubernetes',
    served.sort().join('\n'),
  );
}

function chaosItem({ spec }: CustomResourceDefinition): string {
  const [version] = spec.versions;
  const description = version?.schema?.openAPIV3Schema?.description;
  return item(`${spec.names.kind} (${code(`${spec.group}/${version?.name}`)}): ${description}`);
}

function definitionText({ spec }: CustomResourceDefinition): string {
  const versions = spec.versions.map(({ name, schema }) => {
    const root = (schema?.openAPIV3Schema ?? {}) as Schema;
    const about = `${code(`${spec.group}/${name}`)}, scope ${spec.scope}. ${root.description ?? ''}`;
    return blocks(wrap(about.trim()), fieldItems(root, '').join('\n'));
  });
  return blocks(`## ${spec.names.kind}`, ...versions);
}

/** One item for each field that has a description, at any depth. */
function fieldItems({ properties = {}, required = [] }: Schema, prefix: string): string[] {
  return Object.entries(properties).flatMap(([name, field]) => {
    const path = prefix + name;
    const below = fieldItems(field.items ?? field, field.items ? `${path}[].` : `${path}.`);
    if (field.description === undefined) return below;
    const facts = [
      field.type,
      ...(required.includes(name) && path.startsWith('spec.') ? ['required'] : []),
      ...(field.default === undefined ? [] : [`default ${code(JSON.stringify(field.default))}`]),
    ];
    return [item(`${code(path)} (${facts.join(', ')}): ${sentence(field.description)}`), ...below];
  });
}
