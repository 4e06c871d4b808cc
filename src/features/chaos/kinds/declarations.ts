/**
 * The declarations of the chaos kinds. Their CustomResourceDefinitions have no schema for the
 * status.
 */

import {
  AGE_COLUMN,
  type DeclaredKind,
  declareCustomKind,
  rootSchema,
} from '../../../resources/declared/kind.ts';
import { annotated, object, type Schema, toOpenApi } from '../../../resources/declared/schema.ts';
import { CHAOS_MESH_VERSION } from '../../../resources/foreign/chaos-mesh.ts';
import type { JSONSchemaProps } from '../../../resources/generated/kinds.ts';
import type { ExperimentRecord } from './experiment-record.ts';
import type { GameDay } from './game-day.ts';
import type { Injection } from './injection.ts';
import { CHAOS_KINDS, type ChaosKind, isOfChaosMesh } from './kinds.ts';
import type { Schedule } from './schedule.ts';
import { GAME_DAY } from './schemas/game-day.ts';
import { NODE_CHAOS, type NodeChaosSpec } from './schemas/node-chaos.ts';
import { SCHEDULE, STATUS_CHECK, WORKFLOW } from './schemas/orchestration.ts';
import * as faults from './schemas/pod-faults.ts';
import { anything, string } from './schemas/shared.ts';
import type { Experiment } from './status.ts';
import type { StatusCheck } from './status-check.ts';
import type { Workflow } from './workflow.ts';

// The types hold for objects that admission has checked, for which `isAdmitted` is true.
declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [CHAOS_KINDS.PodChaos]: Experiment<faults.PodChaosSpec>;
    [CHAOS_KINDS.NetworkChaos]: Experiment<faults.NetworkChaosSpec>;
    [CHAOS_KINDS.StressChaos]: Experiment<faults.StressChaosSpec>;
    [CHAOS_KINDS.DNSChaos]: Experiment<faults.DnsChaosSpec>;
    [CHAOS_KINDS.HTTPChaos]: Experiment<faults.HttpChaosSpec>;
    [CHAOS_KINDS.IOChaos]: Experiment<faults.IOChaosSpec>;
    [CHAOS_KINDS.TimeChaos]: Experiment<faults.TimeChaosSpec>;
    [CHAOS_KINDS.NodeChaos]: Experiment<NodeChaosSpec>;
    [CHAOS_KINDS.Schedule]: Schedule;
    [CHAOS_KINDS.Workflow]: Workflow;
    [CHAOS_KINDS.StatusCheck]: StatusCheck;
    [CHAOS_KINDS.GameDay]: GameDay;
    [CHAOS_KINDS.ExperimentRecord]: ExperimentRecord;
    [CHAOS_KINDS.Injection]: Injection;
  }
}

type KindSchema = {
  readonly description: string;
  readonly spec: Schema;
  /** The printer columns, as JSON paths by column heading. An Age column is appended. */
  readonly columns: Readonly<Record<string, string>>;
  /**
   * Of Chaos Mesh's kinds, only Workflow and StatusCheck have a status subresource. The status of
   * the others is written together with the object.
   */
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
    spec: faults.POD_CHAOS,
    columns: ACTING,
  },
  NetworkChaos: {
    description:
      'Delays, drops, duplicates or corrupts the network packets of pods, limits their bandwidth, or cuts them off.',
    spec: faults.NETWORK_CHAOS,
    columns: ACTING,
  },
  StressChaos: {
    description: 'Uses up the CPU or memory of containers.',
    spec: faults.STRESS_CHAOS,
    columns: TIMED,
  },
  DNSChaos: {
    description: 'Gives pods errors or wrong addresses for DNS names.',
    spec: faults.DNS_CHAOS,
    columns: ACTING,
  },
  HTTPChaos: {
    description: 'Aborts, delays or changes the HTTP requests of pods.',
    spec: faults.HTTP_CHAOS,
    columns: TIMED,
  },
  IOChaos: {
    description:
      'Delays or fails the file operations of containers on a volume, or falsifies the data or attributes of files.',
    spec: faults.IO_CHAOS,
    columns: ACTING,
  },
  TimeChaos: {
    description: 'Shifts the clocks of containers.',
    spec: faults.TIME_CHAOS,
    columns: TIMED,
  },
  Schedule: {
    description:
      'Creates a chaos experiment, a Workflow or a GameDay repeatedly, on a cron schedule.',
    spec: SCHEDULE,
    columns: { Schedule: '.spec.schedule', Type: '.spec.type', Last: '.status.time', ...VERDICT },
  },
  Workflow: {
    description: 'Runs experiments in series and in parallel.',
    spec: WORKFLOW,
    columns: { Accomplished: condition('Accomplished'), Aborted: condition('Aborted'), ...VERDICT },
    hasStatusSubresource: true,
  },
  StatusCheck: {
    description:
      'Checks an application with HTTP requests, and pauses or aborts the chaos experiments that it guards once failureThreshold checks in a row have failed.',
    spec: STATUS_CHECK,
    columns: {
      Completed: condition('Completed'),
      Failed: condition('FailureThresholdExceed'),
      ...VERDICT,
    },
    hasStatusSubresource: true,
  },
  NodeChaos: {
    description:
      'Injects a fault into whole nodes, or into Skein or the container runtime on them: for example a killed process, a network partition, a full disk or a reboot.',
    spec: NODE_CHAOS,
    columns: ACTING,
    hasStatusSubresource: true,
    isClusterScoped: true,
  },
  GameDay: {
    description:
      'Injects a series of faults while probes measure an application, and reports whether the application stayed healthy.',
    spec: GAME_DAY,
    columns: {
      Phase: '.status.phase',
      ...VERDICT,
      Reason: '.status.verdict.reason',
    },
    hasStatusSubresource: true,
  },
  ExperimentRecord: {
    description:
      'Records the targets that a chaos experiment has chosen, and into which it has injected its fault. Only Skein writes this object.',
    spec: anything,
    columns: {},
    isClusterScoped: true,
  },
  Injection: {
    description:
      "Assigns one node its part of a chaos experiment's fault. Only Skein writes this object.",
    spec: object({ 'nodeName!': string }),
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

/** The strict schema of a kind's spec. Unlike the definition, it preserves no unknown fields. */
export function specSchemaOf(kind: ChaosKind): JSONSchemaProps {
  return toOpenApi(KINDS[kind].spec);
}

export function declarationOf(kind: ChaosKind): DeclaredKind {
  const { description, spec, columns, selectableField, ...traits } = KINDS[kind];
  const printed = Object.entries(columns).map(([name, jsonPath]) => ({
    name,
    type: 'string',
    jsonPath,
  }));
  return declareCustomKind({
    name: CHAOS_KINDS[kind],
    kind,
    version: isOfChaosMesh(kind) ? CHAOS_MESH_VERSION : 'v1',
    scope: traits.isClusterScoped ? 'Cluster' : 'Namespaced',
    schema: rootSchema(description, {
      'spec!': annotated(keepingUnknown(specSchemaOf(kind)), spec),
      status: anything,
    }),
    columns: [...printed, AGE_COLUMN],
    categories: traits.isClusterScoped ? undefined : ['chaos'],
    hasStatusSubresource: traits.hasStatusSubresource ?? false,
    hasEmptySubresources: true,
    selectableField,
  });
}

/**
 * Marks every object in the schema to preserve unknown fields, so that admission can reject them.
 * If they were pruned instead, a misspelt selector would silently match every pod.
 */
function keepingUnknown(schema: JSONSchemaProps): JSONSchemaProps {
  const { properties, items } = schema;
  if (items !== undefined) return { ...schema, items: keepingUnknown(items as JSONSchemaProps) };
  if (properties === undefined) return schema;
  const fields = Object.entries(properties).map(([name, field]) => [name, keepingUnknown(field)]);
  return {
    ...schema,
    'x-kubernetes-preserve-unknown-fields': true,
    properties: Object.fromEntries(fields),
  };
}
