/** The journal of decisions, as the scheduler, controllers and `skein why` use it. */

import type { JournalEntry } from './diagnostics.ts';

export type JournalFilter = {
  readonly topic?: JournalEntry['topic'];
  /** Matches the subject's kind, namespace and name. */
  readonly subject?: Omit<JournalEntry['subject'], 'apiVersion' | 'uid'>;
};

/** A bounded ring buffer. Every node has a copy, so that the entries outlive the leader. */
export interface Journal {
  /** Never throws, never waits. Long texts are cut. */
  record(entry: Omit<JournalEntry, 'id' | 'time'>): void;
  /** This node's copy, the newest first. */
  read(filter: JournalFilter): readonly JournalEntry[];
}

/** An entry keeps at most this many lines of `details`. */
export const DETAILS_MAX = 12;

/** An object as the subject of an entry. */
export function journalSubject(
  apiVersion: string,
  kind: string,
  {
    namespace,
    name,
    uid,
  }: { namespace?: string | undefined; name: string; uid?: string | undefined },
): JournalEntry['subject'] {
  return { apiVersion, kind, ...(namespace && { namespace }), name, ...(uid && { uid }) };
}
