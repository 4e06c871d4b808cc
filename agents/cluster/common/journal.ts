/** The subjects of the journal's entries. */

import type { JournalEntry } from '../../../src/contracts/diagnostics.ts';
import type { KubeObject } from '../../../src/resources/types.ts';

/** The object as the subject of an entry. */
export function journalSubject(
  apiVersion: string,
  kind: string,
  { namespace, name, uid }: Pick<KubeObject['metadata'], 'namespace' | 'name' | 'uid'>,
): JournalEntry['subject'] {
  return { apiVersion, kind, ...(namespace && { namespace }), name, ...(uid && { uid }) };
}
