/** Explains the Secret of external DNS. It has no status, so the controller reports in Events. */

import { EXTERNAL_DNS_SECRET } from '../../../../agents/cluster/external-dns/external-dns-controller.ts';
import { parseSettings } from '../../../../agents/cluster/external-dns/settings.ts';
import type { Secret } from '../../../resources/generated/kinds.ts';
import { kubectl } from '../common/commands.ts';
import { diagnose, type Finding, fine, isNew, msSince, unknown } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { eventsOf, mayReadAll } from '../common/lookups.ts';
import { listOf, refOf } from '../common/refs.ts';

/** The controller repeats a lasting failure every 30 minutes. */
const FAILURE_SHOWN_MS = 35 * 60_000;

/** Adds that Secret to the explainer of all others. */
export function withExternalDns(others: Explainer<Secret>): Explainer<Secret> {
  const isSettings = ({ metadata: { namespace, name } }: Secret) =>
    namespace === EXTERNAL_DNS_SECRET.namespace && name === EXTERNAL_DNS_SECRET.name;
  return {
    candidates: (world) =>
      (others.candidates?.(world) ?? []).concat(
        world.client.informer('Secret').get(EXTERNAL_DNS_SECRET) ?? [],
      ),
    mayHaveProblem: (secret, world) => isSettings(secret) || others.mayHaveProblem(secret, world),
    *explain(secret, world) {
      if (isSettings(secret)) return diagnose(secret, evaluate(secret, world));
      return yield* others.explain(secret, world);
    },
  };
}

function evaluate(secret: Secret, world: World): Finding {
  const failure = (reason: string, message = ''): Finding => ({
    severity: 'error',
    reason,
    cause: `External DNS cannot publish names: ${message}`,
    remedies: [
      { text: 'Fix the DNS server, or the settings', command: kubectl('edit', refOf(secret)) },
    ],
  });
  const settings = parseSettings(secret, 'skein');
  if ('problems' in settings) return failure('InvalidDNSSettings', settings.problems[0]);
  if (!mayReadAll(world, 'Event', secret.metadata.namespace))
    return unknown('EventsHidden', 'You may not read the Events of external DNS');
  const events = eventsOf(world, secret);
  const reports = settings.zones.map((zone) =>
    events.find(({ message = '' }) => /^Zone ([^\s:]+)/.exec(message)?.[1] === zone),
  );
  const failed = reports.find(
    (one) =>
      one?.reason === 'DNSZoneFailed' && msSince(world, one.lastTimestamp) < FAILURE_SHOWN_MS,
  );
  if (failed) return failure('DNSZoneFailed', failed.message);
  // A success is reported by one Event, which expires. So a missing Event means "not read yet" only
  // while the Secret is new.
  if (reports.includes(undefined) && isNew(world, secret))
    return unknown('NotObserved', 'External DNS has not read all its zones yet');
  return fine('NoProblemReported', `External DNS reports no failure of ${listOf(settings.zones)}`);
}
