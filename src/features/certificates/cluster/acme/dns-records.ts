/**
 * Adds and removes the TXT records of DNS-01 challenges with DNS updates (RFC 2136). Other TXT
 * records of the same name are left alone.
 */

import { txtData } from '../../../../../agents/cluster/common/rfc2136/message.ts';
import {
  NameServer,
  type Update,
} from '../../../../../agents/cluster/common/rfc2136/name-server.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { hasCode } from '../../../../lib/errors.ts';
import type { ChallengeRecord } from '../../kinds/tls-certificate.ts';
import { Fault } from '../common/faults.ts';
import { type AcmeSetup, recordNameOf, zoneOf } from '../common/issuer-setup.ts';

type Deps = { readonly clock: Clock; readonly signal: AbortSignal; readonly setup: AcmeSetup };

const TTL_SECONDS = 10;

/** Idempotent. Rejects with a Fault. */
export async function changeRecords(
  { clock, signal, setup }: Deps,
  change: 'add' | 'remove',
  records: readonly ChallengeRecord[],
): Promise<void> {
  for (const [zone, own] of Map.groupBy(records, ({ host }) => zoneOf(setup, host))) {
    const fault = (why: string) =>
      new Fault(
        'DNSUpdateFailed',
        `Cannot ${change} the TXT record ${recordNameOf(own[0]?.host ?? '')}: ${why}`,
      );
    if (zone === undefined || setup.dns === undefined)
      throw fault("it is in none of the issuer's zones");
    const outcome = await new NameServer({ clock }, setup.dns.server)
      .update(zone, updateOf(change, own), signal)
      .catch((error: unknown) => {
        throw hasCode(error, 'config-invalid', 'peer-unreachable', 'deadline-exceeded')
          ? fault(error.message)
          : error;
      });
    if (outcome.kind === 'stale') throw fault('the name of a challenge is a CNAME; remove that');
    if (outcome.kind === 'refused')
      throw fault(
        `the server answered ${outcome.rcode}; let the key update TXT records in ${zone}`,
      );
  }
}

function updateOf(change: 'add' | 'remove', records: readonly ChallengeRecord[]): Update {
  const texts = records.map(({ host, value }) => ({
    name: recordNameOf(host),
    type: 'TXT',
    data: txtData(value),
  }));
  if (change === 'remove')
    return { prerequisites: [], updates: texts.map((one) => ({ ...one, class: 'NONE' })) };
  return {
    // Require that the name has no CNAME. If it had one, the server would ignore the new record and
    // still report success (RFC 2136, 3.4.2.2).
    prerequisites: texts.map(({ name }) => ({ name, type: 'CNAME', class: 'NONE' })),
    updates: texts.map((one) => ({ ...one, ttl: TTL_SECONDS })),
  };
}
