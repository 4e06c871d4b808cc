/**
 * The kinds that can be searched, and the names that their controllers generate. This file must
 * stay pure, because nodes import it too.
 */

import type { SearchKind } from '../protocol/search.ts';

export type Subject = { readonly kind: SearchKind; readonly name: string };

type Traits = {
  /** The API group with a leading dot; empty for the core group. */
  readonly group: string;
  /** For each kind that this one creates: the suffix that follows the workload's name. */
  readonly creates: Readonly<Record<string, RegExp>>;
};

const RANDOM = '[bcdfghjklmnpqrstvwxz2456789]';
const suffix = (pattern: string) => new RegExp(`^-${pattern}$`);
const OF_SET = { Pod: suffix(`${RANDOM}{5}`) };
/** The pods of an indexed Job have their index before the random part. */
const JOB_POD = `(\\d+-)?${RANDOM}{5}`;

export const KINDS: Readonly<Record<SearchKind, Traits>> = {
  Pod: { group: '', creates: {} },
  Deployment: {
    group: '.apps',
    creates: { ReplicaSet: suffix(`${RANDOM}+`), Pod: suffix(`${RANDOM}{6,}-${RANDOM}{5}`) },
  },
  StatefulSet: { group: '.apps', creates: { Pod: suffix('\\d+') } },
  DaemonSet: { group: '.apps', creates: OF_SET },
  ReplicaSet: { group: '.apps', creates: OF_SET },
  ReplicationController: { group: '', creates: OF_SET },
  Job: { group: '.batch', creates: { Pod: suffix(JOB_POD) } },
  CronJob: { group: '.batch', creates: { Job: suffix('\\d+'), Pod: suffix(`\\d+-${JOB_POD}`) } },
};

/** True for the subject itself, and for an object that it has created, as far as the name tells. */
export function isPartOf(subject: Subject, kind: string, name: string): boolean {
  if (kind === subject.kind) return name === subject.name;
  const { creates } = KINDS[subject.kind];
  const rest = Object.hasOwn(creates, kind) ? creates[kind] : undefined;
  return name.startsWith(subject.name) && rest?.test(name.slice(subject.name.length)) === true;
}
