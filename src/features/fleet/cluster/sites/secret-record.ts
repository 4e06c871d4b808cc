/** A JSON record in a Secret: so it is encrypted at rest, moves with leadership, and is in backups. */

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

/** The Secret to create, or with the metadata of an existing one, to update. */
export function secretWith(metadata: ObjectKey, record: object): Secret {
  return {
    metadata: metadata as Secret['metadata'],
    type: 'skein.io/fleet',
    data: { record: Buffer.from(JSON.stringify(record)).toString('base64') },
  };
}
