/**
 * Generates CustomResourceDefinitions as large and as varied as those of well-known projects. Most
 * have tens of kilobytes, and a few have hundreds. They have several versions, nested schemas of up
 * to thousands of nodes, validation rules, printer columns, conversions, and the status and scale
 * subresources. The same seed gives the same definitions. To run it by hand:
 *
 *     node scripts/lib/sample-definitions.ts --count 300 | kubectl create -f -
 */

import { parseArgs } from 'node:util';
import { type Random, seededRandom } from '../../src/lib/random.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
} from '../../src/resources/generated/kinds.ts';

export type SampleOptions = {
  readonly count: number;
  /** Default 1. */
  readonly seed?: number;
  /**
   * The sizes of the smallest and the largest definition as JSON text, accurate to 10%.
   * Default 2 kB and 700 kB.
   */
  readonly bytesMin?: number;
  readonly bytesMax?: number;
};

/**
 * Skews the sizes toward the small end; with 1 they would be spread evenly on a logarithmic scale.
 * With this value, 300 definitions total 30 MB.
 */
const SKEW = 1.4;
const DEFINITIONS_PER_GROUP = 7;
const DEPTH_MAX = 9;
/** The size of a definition without its schemas. */
const FRAME_BYTES = 700;
const VERSIONS = ['v1', 'v1beta1', 'v1alpha1', 'v1alpha2'];
const WORDS =
  'access address affinity agent backend backup balance bucket cache capacity certificate channel claim cluster condition config container cron data default delay delivery disk domain driver egress endpoint engine event export failure filter gateway header health hook host image index ingress interval issuer job key label limit listener log match memory metric mirror mode monitor mount network node object operator output owner path peer permission plan pipeline policy pool port probe profile provider proxy quota queue range rate record region registry release replica request reserve resource retry role route rule sample schedule scope secret selector server service session shard sink snapshot source stage state step storage strategy subject subnet sync target task template tenant threshold time token topic trace traffic trigger upstream user value volume weight window worker workflow zone'.split(
    ' ',
  );

/**
 * Returns the definitions, with their sizes in random order. All are valid, and no names conflict.
 */
export function sampleDefinitions(options: SampleOptions): CustomResourceDefinition[] {
  const { count, seed = 1, bytesMin = 2_000, bytesMax = 700_000 } = options;
  const random = seededRandom(seed);
  const sizes = Array.from({ length: count }, (_, index) => {
    const place = count === 1 ? 0 : index / (count - 1);
    return bytesMin * (bytesMax / bytesMin) ** (place ** SKEW);
  });
  shuffle(sizes, random);
  return sizes.map((bytes, index) => new Writer(random.fork(), index).definition(bytes));
}

/** An object that a definition describes, in its storage version. */
export function sampleObject(definition: CustomResourceDefinition, name: string): object {
  const { group, names, scope, versions } = definition.spec;
  const version = versions.find(({ storage }) => storage)?.name ?? '';
  const metadata = { name, ...(scope === 'Namespaced' ? { namespace: 'default' } : {}) };
  const spec = { replicas: 1, minimum: 1, maximum: 3, title: name };
  return { apiVersion: `${group}/${version}`, kind: names.kind, metadata, spec };
}

class Writer {
  readonly #random: Random;
  readonly #index: number;
  /** The approximate size in bytes of the schemas generated so far. */
  #written = 0;

  constructor(random: Random, index: number) {
    this.#random = random;
    this.#index = index;
  }

  definition(bytes: number): CustomResourceDefinition {
    const random = this.#random;
    const words = [random.pick(WORDS), random.pick(WORDS)];
    const kind = `${words.map(capital).join('')}${this.#index}`;
    const plural = `${kind.toLowerCase()}s`;
    const group = `project${Math.floor(this.#index / DEFINITIONS_PER_GROUP)}.sample.test`;
    // Small ones have one version, large ones more often several.
    const versionCount = bytes < 6_000 ? 1 : random.pick([1, 1, 1, 2, 2, 3, 4]);
    const isConverted = versionCount > 1 && random.chance(0.3);
    const share = (bytes - FRAME_BYTES) / versionCount;
    return {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: `${plural}.${group}`, labels: { 'sample.test/of': 'definitions' } },
      spec: {
        group,
        scope: random.chance(0.2) ? 'Cluster' : 'Namespaced',
        names: {
          plural,
          singular: kind.toLowerCase(),
          kind,
          listKind: `${kind}List`,
          shortNames: [`s${this.#index}`],
          ...(random.chance(0.3) ? { categories: ['samples'] } : {}),
        },
        versions: VERSIONS.slice(0, versionCount).map((name, at) => this.#version(name, at, share)),
        ...(isConverted ? { conversion: conversion(group) } : {}),
      },
    };
  }

  #version(name: string, at: number, bytes: number): CustomResourceDefinitionVersion {
    const random = this.#random;
    const isScaled = random.chance(0.15);
    return {
      name,
      served: true,
      storage: at === 0,
      ...(at > 1 ? { deprecated: true } : {}),
      schema: { openAPIV3Schema: this.#root(bytes - (isScaled ? 500 : 400)) },
      subresources: {
        status: {},
        ...(isScaled
          ? {
              scale: {
                specReplicasPath: '.spec.replicas',
                statusReplicasPath: '.status.replicas',
                labelSelectorPath: '.status.selector',
              },
            }
          : {}),
      },
      additionalPrinterColumns: [
        { name: 'Title', type: 'string', jsonPath: '.spec.title' },
        {
          name: 'Ready',
          type: 'string',
          jsonPath: '.status.conditions[?(@.type=="Ready")].status',
        },
        { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
      ],
    };
  }

  #root(bytes: number): JSONSchemaProps {
    const spec = this.#object(bytes * 0.85 - 500, 1, false);
    const status = this.#object(bytes * 0.15 - 300, 1, false);
    // The fields that printer columns, the scale subresource and validation rules refer to.
    Object.assign(spec.properties ?? {}, {
      replicas: { type: 'integer', format: 'int32', minimum: 0, default: 1 },
      title: { type: 'string', maxLength: 253 },
      minimum: { type: 'integer' },
      maximum: { type: 'integer' },
    });
    spec['x-kubernetes-validations'] = [
      {
        rule: '!has(self.minimum) || !has(self.maximum) || self.minimum <= self.maximum',
        message: 'minimum must not be above maximum',
      },
    ];
    Object.assign(status.properties ?? {}, {
      replicas: { type: 'integer', format: 'int32' },
      selector: { type: 'string' },
      conditions: CONDITIONS,
    });
    return {
      type: 'object',
      description: this.#sentence(12),
      required: ['spec'],
      properties: {
        apiVersion: { type: 'string' },
        kind: { type: 'string' },
        metadata: { type: 'object' },
        spec,
        status,
      },
    };
  }

  /**
   * Returns an object schema of about `bytes` of JSON. `inList` is true below a list or map, where
   * a validation rule may be unable to compare a value with its old value.
   */
  #object(bytes: number, depth: number, inList: boolean): JSONSchemaProps {
    const random = this.#random;
    const properties: Record<string, JSONSchemaProps> = {};
    const end = this.#written + bytes;
    this.#written += 120;
    for (let at = 0; end - this.#written > 60; at++) {
      const left = end - this.#written;
      const name = `${random.pick(WORDS)}${capital(random.pick(WORDS))}${at}`;
      const isLeaf = depth >= DEPTH_MAX || left < 700 || random.chance(0.55);
      // Each property takes a large share of the remaining bytes: real schemas are unbalanced trees.
      const share = Math.min(left, 400 + left * (0.1 + 0.4 * random.float()));
      const schema = isLeaf ? this.#leaf(inList) : this.#branch(share, depth + 1, inList);
      properties[name] = schema;
      this.#written += name.length + 4 + (isLeaf ? JSON.stringify(schema).length : 0);
    }
    const names = Object.keys(properties);
    const [first, second] = names;
    const hasRule = depth > 1 && !inList && second !== undefined && random.chance(0.1);
    return {
      type: 'object',
      description: this.#sentence(10),
      properties,
      ...(first !== undefined && depth > 1 && random.chance(0.4) ? { required: [first] } : {}),
      ...(hasRule
        ? {
            'x-kubernetes-validations': [
              {
                rule: `has(self.${first}) || !has(self.${second})`,
                message: `${second} needs ${first}`,
              },
            ],
          }
        : {}),
    };
  }

  #branch(bytes: number, depth: number, inList: boolean): JSONSchemaProps {
    const random = this.#random;
    const description = this.#sentence(10);
    if (random.chance(0.6)) return this.#object(bytes, depth, inList);
    const items = this.#object(bytes - 150, depth, true);
    if (random.chance(0.25)) return { type: 'object', description, additionalProperties: items };
    if (random.chance(0.7)) return { type: 'array', description, items };
    items.properties = { name: { type: 'string', maxLength: 63 }, ...items.properties };
    items.required = [...new Set(['name', ...(items.required ?? [])])];
    return {
      type: 'array',
      description,
      items,
      maxItems: 64,
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['name'],
    };
  }

  #leaf(inList: boolean): JSONSchemaProps {
    const random = this.#random;
    const description = this.#sentence(random.int(4, 40));
    switch (random.int(0, 11)) {
      case 0:
        return { type: 'boolean', description };
      case 1:
        return { type: 'integer', format: 'int64', minimum: 0, description };
      case 2:
        return { type: 'string', description, enum: [...new Set(this.#words(4))].map(capital) };
      case 3:
        return {
          type: 'string',
          description,
          maxLength: 253,
          pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$',
        };
      case 4:
        return {
          anyOf: [{ type: 'integer' }, { type: 'string' }],
          description,
          pattern: '^(\\+|-)?(([0-9]+(\\.[0-9]*)?)|(\\.[0-9]+))(([KMGTPE]i)|[numkMGTPE])?$',
          'x-kubernetes-int-or-string': true,
        };
      case 5:
        return { type: 'array', description, items: { type: 'string' } };
      case 6:
        return { type: 'object', description, additionalProperties: { type: 'string' } };
      case 7:
        return { type: 'object', description, 'x-kubernetes-preserve-unknown-fields': true };
      case 8:
        return { type: 'string', description, format: 'date-time' };
      case 9: {
        if (inList || random.chance(0.7)) return { type: 'string', description, default: 'none' };
        const rule = { rule: 'self == oldSelf', message: 'the value cannot be changed' };
        return { type: 'string', description, maxLength: 63, 'x-kubernetes-validations': [rule] };
      }
      default:
        return { type: 'string', description };
    }
  }

  #words(count: number): string[] {
    return Array.from({ length: count }, () => this.#random.pick(WORDS));
  }

  #sentence(count: number): string {
    return `${capital(this.#words(count).join(' '))}.`;
  }
}

const CONDITIONS: JSONSchemaProps = {
  type: 'array',
  items: {
    type: 'object',
    required: ['type', 'status'],
    properties: {
      type: { type: 'string', maxLength: 316 },
      status: { type: 'string', enum: ['True', 'False', 'Unknown'] },
      lastTransitionTime: { type: 'string', format: 'date-time' },
      reason: { type: 'string' },
      message: { type: 'string', maxLength: 32768 },
    },
  },
  'x-kubernetes-list-type': 'map',
  'x-kubernetes-list-map-keys': ['type'],
};

/** The conversion webhook does not exist: requests in the storage version never call it. */
function conversion(group: string): CustomResourceDefinition['spec']['conversion'] {
  const service = {
    namespace: 'default',
    name: `${group.split('.')[0]}-webhook`,
    path: '/convert',
  };
  return {
    strategy: 'Webhook',
    webhook: { conversionReviewVersions: ['v1'], clientConfig: { service } },
  };
}

function capital(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

function shuffle<T>(items: T[], random: Random): void {
  for (let at = items.length - 1; at > 0; at--) {
    const other = random.int(0, at);
    [items[at], items[other]] = [items[other] as T, items[at] as T];
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: { count: { type: 'string' }, seed: { type: 'string' } },
  });
  const options = { count: Number(values.count ?? 300), seed: Number(values.seed ?? 1) };
  // Write separate documents. kubectl would have to handle a List as one object of tens of
  // megabytes.
  for (const definition of sampleDefinitions(options)) {
    process.stdout.write(`${JSON.stringify(definition)}\n`);
  }
}
