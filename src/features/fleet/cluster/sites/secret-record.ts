/**
 * Stores a JSON record in a Secret, so that the record is encrypted at rest, is available to every
 * leader, and is included in backups.
 */

import type { KindMap, ObjectKey } from '../../../../client/types.ts';
import type { SchemaOf } from '../../kinds/messages.ts';
import { parseChecked } from './wire/protocol.ts';

type Secret = KindMap['Secret'];

/** The text of one of a Secret's keys; empty if there is none. */
export const textIn = (secret: Secret | undefined, field: string): string =>
  Buffer.from(secret?.data?.[field] ?? '', 'base64').toString();

/** Undefined if the Secret is missing or holds something else. */
export const recordIn = <T>(secret: Secret | undefined, schema: SchemaOf<T>): T | undefined =>
  parseChecked(textIn(secret, 'record'), schema);

/** Builds a Secret with the record. To update a Secret, pass its existing metadata. */
export function secretWith(metadata: ObjectKey, record: object): Secret {
  return {
    metadata: metadata as Secret['metadata'],
    type: 'skein.io/fleet',
    data: { record: Buffer.from(JSON.stringify(record)).toString('base64') },
  };
}
