/** Finds and writes the Injections and ExperimentRecords of experiments. */

import { createHash } from 'node:crypto';
import { deleteIfPresent } from '../../../../../agents/common/writes.ts';
import { formatKey } from '../../../../client/keys.ts';
import type { ReconcilerWatch } from '../../../../client/reconciler.ts';
import type { Client } from '../../../../client/types.ts';
import type { ExperimentRecord, ExperimentRecordSpec } from '../../kinds/experiment-record.ts';
import type { Injection, InjectionSpec } from '../../kinds/injection.ts';
import { CHAOS_KINDS } from '../../kinds/kinds.ts';

type OfExperiment = { readonly spec: Pick<InjectionSpec, 'experiment'> };

const INJECTIONS = CHAOS_KINDS.Injection;
const RECORDS = CHAOS_KINDS.ExperimentRecord;
const API_VERSION = 'skein.io/v1';
/**
 * Each object is indexed twice: by its experiment's kind, and by that kind plus the experiment's
 * key.
 */
const INDEX = 'chaos/experiment';

const injections = (client: Client) => client.informer(INJECTIONS);
const records = (client: Client) => client.informer(RECORDS);

/** Registers the indexes that this module reads, and waits until they are complete. */
export async function addExperimentIndexes(client: Client, signal: AbortSignal): Promise<void> {
  injections(client).addIndex(INDEX, experimentIndex);
  records(client).addIndex(INDEX, experimentIndex);
  await injections(client).whenIndexed(signal);
  await records(client).whenIndexed(signal);
}

function experimentIndex({ spec: { experiment } }: OfExperiment): readonly string[] {
  return [experiment.kind, `${experiment.kind} ${formatKey(experiment)}`];
}

/**
 * The Injections of the experiment with this key, including those of deleted experiments that had
 * the same name.
 */
export const injectionsOf = (client: Client, kind: string, key: string): readonly Injection[] =>
  injections(client).byIndex(INDEX, `${kind} ${key}`);

/** The ExperimentRecords of the experiment with this key, including those of deleted namesakes. */
export const recordsOf = (client: Client, kind: string, key: string): readonly ExperimentRecord[] =>
  records(client).byIndex(INDEX, `${kind} ${key}`);

/** The Injections of all experiments of a kind, parsed lazily. */
export const injectionsOfKind = (client: Client, kind: string): IteratorObject<Injection> =>
  injections(client).scanIndex(INDEX, kind);

/** The ExperimentRecords of all experiments of a kind, parsed lazily. */
export const recordsOfKind = (client: Client, kind: string): IteratorObject<ExperimentRecord> =>
  records(client).scanIndex(INDEX, kind);

/** A watch on Injections that enqueues their experiment, if it is of this kind. */
export const injectionWatch = (kind: string): ReconcilerWatch => watchOf(INJECTIONS, kind);

/** A watch on ExperimentRecords that enqueues their experiment, if it is of this kind. */
export const recordWatch = (kind: string): ReconcilerWatch => watchOf(RECORDS, kind);

function watchOf(watched: typeof INJECTIONS | typeof RECORDS, kind: string): ReconcilerWatch {
  const keys = ({ spec: { experiment } }: OfExperiment) =>
    experiment.kind === kind ? [formatKey(experiment)] : [];
  return { kind: watched, keys, prefilter: [kind] };
}

/**
 * Creates an Injection. Its name is derived from the experiment, the node and `part`, so a repeated
 * attempt rejects with AlreadyExists. `part` distinguishes several Injections on one node.
 */
export async function createInjection(
  client: Client,
  spec: InjectionSpec,
  part = '',
): Promise<Injection> {
  const hash = createHash('sha256').update(`${spec.nodeName} ${part}`).digest('hex');
  const metadata = { name: `${spec.experiment.uid}-${hash.slice(0, 12)}` };
  return client.create(INJECTIONS, { apiVersion: API_VERSION, kind: 'Injection', metadata, spec });
}

/** Patches the Injection's spec. The uid is a precondition, so a newer namesake is not changed. */
export async function patchInjection(
  client: Client,
  { metadata: { name, uid } }: Injection,
  spec: Partial<InjectionSpec>,
): Promise<void> {
  await client.patch(INJECTIONS, { name }, { type: 'merge', body: { metadata: { uid }, spec } });
}

/** Deletes this Injection, but not a newer namesake. Its node then undoes the fault. */
export const deleteInjection = (client: Client, injection: Injection): Promise<boolean> =>
  deleteIfPresent(client, INJECTIONS, injection);

export const deleteRecord = (client: Client, record: ExperimentRecord): Promise<boolean> =>
  deleteIfPresent(client, RECORDS, record);

/** Creates a record, or replaces `stored`. Rejects if `stored` is no longer the current version. */
export async function writeRecord(
  client: Client,
  stored: ExperimentRecord | undefined,
  spec: ExperimentRecordSpec,
): Promise<ExperimentRecord> {
  const metadata = stored?.metadata ?? { name: spec.experiment.uid };
  const record = { apiVersion: API_VERSION, kind: 'ExperimentRecord', metadata, spec };
  return client[stored === undefined ? 'create' : 'update'](RECORDS, record);
}
