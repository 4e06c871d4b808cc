/** The CustomResourceDefinitions of the chaos kinds. */

import { about, object, type Schema } from '../../../../resources/apiextensions/schema-builders.ts';
import type { CustomResourceDefinition } from '../../../../resources/generated/kinds.ts';
import { apiVersionOf, CHAOS_KINDS, type ChaosKind } from '../kinds.ts';
import { GameDay } from './game-day.ts';
import { NodeChaos } from './node-chaos.ts';
import { Schedule, StatusCheck, Workflow } from './orchestration.ts';
import * as faults from './pod-faults.ts';
import { anything, string } from './shared.ts';

type KindSchema = {
  readonly description: string;
  readonly spec: Schema;
  /** JSON paths by heading. The age follows. */
  readonly columns: Readonly<Record<string, string>>;
  /** Chaos Mesh writes the status of its other kinds with the object. */
  readonly hasStatusSubresource?: true;
  readonly isClusterScoped?: true;
  readonly selectableField?: string;
};

const condition = (type: string) => `.status.conditions[?(@.type=="${type}")].status`;

const VERDICT = { Verdict: '.status.verdict.outcome' };
const TIMED = { Duration: '.spec.duration', Phase: '.status.phase', Effect: '.status.effect' };
const ACTING = { Action: '.spec.action', ...TIMED };

const KINDS: Readonly<Record<ChaosKind, KindSchema>> = {
  PodChaos: {
    description: 'Kills pods or containers, or makes pods fail.',
    spec: faults.PodChaos,
    columns: ACTING,
  },
  NetworkChaos: {
    description: 'Disturbs the packets of pods.',
    spec: faults.NetworkChaos,
    columns: ACTING,
  },
  StressChaos: {
    description: 'Uses up the CPU or memory of containers.',
    spec: faults.StressChaos,
    columns: TIMED,
  },
  DNSChaos: {
    description: 'Gives pods errors or wrong addresses for DNS names.',
    spec: faults.DNSChaos,
    columns: ACTING,
  },
  HTTPChaos: {
    description: 'Aborts, delays or changes the HTTP requests of pods.',
    spec: faults.HTTPChaos,
    columns: TIMED,
  },
  IOChaos: {
    description: 'Disturbs the file operations of containers.',
    spec: faults.IOChaos,
    columns: ACTING,
  },
  TimeChaos: {
    description: 'Shifts the clocks of containers.',
    spec: faults.TimeChaos,
    columns: TIMED,
  },
  Schedule: {
    description: 'Creates an experiment, a Workflow or a GameDay again and again.',
    spec: Schedule,
    columns: { Schedule: '.spec.schedule', Type: '.spec.type', Last: '.status.time', ...VERDICT },
  },
  Workflow: {
    description: 'Runs experiments in series and in parallel.',
    spec: Workflow,
    columns: { Accomplished: condition('Accomplished'), Aborted: condition('Aborted'), ...VERDICT },
    hasStatusSubresource: true,
  },
  StatusCheck: {
    description: 'Checks an application over HTTP.',
    spec: StatusCheck,
    columns: {
      Completed: condition('Completed'),
      Failed: condition('FailureThresholdExceed'),
      ...VERDICT,
    },
    hasStatusSubresource: true,
  },
  NodeChaos: {
    description: 'Disturbs nodes.',
    spec: NodeChaos,
    columns: ACTING,
    hasStatusSubresource: true,
    isClusterScoped: true,
  },
  GameDay: {
    description: 'Runs faults against a steady state, and gives a verdict.',
    spec: GameDay,
    columns: {
      Phase: '.status.phase',
      ...VERDICT,
      Reason: '.status.verdict.reason',
    },
    hasStatusSubresource: true,
  },
  ExperimentRecord: {
    description: 'The targets that an experiment has chosen and hit. Only Skein writes it.',
    spec: anything,
    columns: {},
    isClusterScoped: true,
  },
  Injection: {
    description: "One node's part of an experiment. Only Skein writes it.",
    spec: { ...anything, ...object({ 'nodeName!': string }) },
    columns: {
      Node: '.spec.nodeName',
      Fault: '.spec.faultKind',
      Experiment: '.spec.experiment.name',
      Ended: '.status.ended',
    },
    hasStatusSubresource: true,
    isClusterScoped: true,
    selectableField: '.spec.nodeName',
  },
};

/** The schema of a kind's spec, in which fields that it does not name are unknown. */
export function specSchemaOf(kind: ChaosKind): Schema {
  return KINDS[kind].spec;
}

/** The definition of a kind. It shares its parts with others, and must not be modified. */
export function definitionOf(kind: ChaosKind): CustomResourceDefinition {
  const { description, spec, columns, selectableField, ...traits } = KINDS[kind];
  const name = CHAOS_KINDS[kind];
  const [group = '', version = ''] = apiVersionOf(kind).split('/');
  const root = object({
    apiVersion: string,
    kind: string,
    metadata: { type: 'object' },
    'spec!': keepingUnknown(spec),
    status: anything,
  });
  const printed = Object.entries(columns).map(([name, jsonPath]) => ({
    name,
    type: 'string',
    jsonPath,
  }));
  const age = { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name },
    spec: {
      group,
      scope: traits.isClusterScoped ? 'Cluster' : 'Namespaced',
      names: {
        kind,
        plural: name.slice(0, name.indexOf('.')),
        ...(!traits.isClusterScoped && { categories: ['chaos'] }),
      },
      versions: [
        {
          name: version,
          served: true,
          storage: true,
          additionalPrinterColumns: [...printed, age],
          schema: { openAPIV3Schema: about(description, root) },
          subresources: traits.hasStatusSubresource ? { status: {} } : {},
          ...(selectableField && { selectableFields: [{ jsonPath: selectableField }] }),
        },
      ],
    },
  };
}

/** Pruned, a misspelt selector would match every pod. Admission refuses what is unknown instead. */
function keepingUnknown(schema: Schema): Schema {
  const { properties, items } = schema;
  if (items !== undefined) return { ...schema, items: keepingUnknown(items as Schema) };
  if (properties === undefined) return schema;
  const fields = Object.entries(properties).map(([name, field]) => [name, keepingUnknown(field)]);
  return { ...schema, ...anything, properties: Object.fromEntries(fields) };
}
