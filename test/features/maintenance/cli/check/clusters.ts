/** Builds the inputs of the checks of `skein upgrade --check`. */

import {
  LISTS,
  type ListName,
  type Lists,
  type Overview,
} from '../../../../../src/features/maintenance/cli/check/cluster.ts';
import type { Machine } from '../../../../../src/features/maintenance/cli/check/releases.ts';
import {
  decideReport,
  type Report,
} from '../../../../../src/features/maintenance/cli/check/report.ts';

/** How a cluster differs from one replica of 0.4.0 without objects. */
export type Given = Partial<Record<ListName, readonly object[]>> & {
  readonly status?: Partial<Overview['status']>;
  readonly machines?: readonly Machine[];
  readonly failures?: Partial<Record<ListName, string>>;
};

export const MIB = 1024 ** 2;
export const STORE = { objects: 400, bytes: MIB, quotaBytes: 2048 * MIB, oldestRevision: 1 };
export const REPLICA: Machine = { name: 'node1', role: 'replica', release: '0.4.0' };

/** The report of the program of 0.6.0. */
export function reportOn({ status, machines = [REPLICA], failures = {}, ...given }: Given): Report {
  const readable = Object.keys(LISTS).filter((name) => !(name in failures));
  const lists = { ...Object.fromEntries(readable.map((name) => [name, []])), ...given };
  const overview = { status: { version: '0.3.0', level: 4, store: STORE, ...status }, machines };
  const failed = new Map(Object.entries(failures) as [ListName, string][]);
  return decideReport(overview, { lists: lists as Partial<Lists>, failures: failed }, '0.6.0');
}

/** `path` is `name` or `namespace/name`, and is also the object's uid. */
export function object(
  kind: string,
  path: string,
  { metadata, ...fields }: { readonly metadata?: object; readonly [field: string]: unknown } = {},
): object {
  const [name, namespace] = path.split('/').reverse();
  return { kind, metadata: { name, namespace, uid: path, ...metadata }, ...fields };
}
