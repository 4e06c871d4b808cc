/** What the declarations of CertificateIssuer and TLSCertificate share. */

import { CONDITIONS, HEALTHY_COLUMN, HEALTHY_PATH } from '../../../extension/kinds/conditions.ts';
import type { Infer } from '../../../lib/schema.ts';
import { AGE_COLUMN } from '../../../resources/declared/kind.ts';
import { about, dateTime, int32, object, text } from '../../../resources/declared/schema.ts';

/** A period in which no request is sent to the ACME server, and the reason for it. */
export type Pause = Infer<typeof PROGRESS.pause>;

export const TIME = dateTime();
export const DNS_NAME = text(1, 253, '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$');
export const NOTE = { 'reason!': text(), 'message!': text() };

/** The status fields that CertificateIssuer and TLSCertificate share. */
export const PROGRESS = {
  conditions: CONDITIONS,
  errors: about(
    'The number of consecutive attempts that have ended in an error. The delay before the next attempt grows with this number.',
    int32(0),
  ),
  pause: about(
    'A period in which Skein waits before its next request to the ACME server, and the reason for the wait.',
    object({ 'since!': TIME, 'until!': TIME, ...NOTE }),
  ),
};

export const LAST_COLUMNS = [
  HEALTHY_COLUMN,
  column('Reason', `${HEALTHY_PATH}.reason`),
  AGE_COLUMN,
];

/** A column of text. With priority 1, only `-o wide` shows it. */
export function column(name: string, jsonPath: string, priority = 0) {
  return { name, type: 'string', jsonPath, priority };
}
