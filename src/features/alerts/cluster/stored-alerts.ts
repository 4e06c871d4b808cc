/**
 * Converts tracked alerts to and from an AlertReceiver's status. The status must stay small even
 * when a whole fleet of sites fails. Pure.
 */

import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { AlertGroup, AlertReceiver, TrackedAlert } from '../kinds/alert-receiver.ts';
import { ALERTS_MAX, isUnlimited, keyOf } from './ledger.ts';

type StoredAlerts = Pick<NonNullable<AlertReceiver['status']>, 'alerts' | 'furtherAlerts'>;

/**
 * Room for about 15,000 sites. Alerts beyond that are sent but not stored, so the next leader sends
 * them again.
 */
const FURTHER_CHARACTERS_MAX = 512 * 1024;

/**
 * Only the first `ALERTS_MAX` alerts about Sites and Nodes are stored in full. The rest go into
 * `furtherAlerts`, one line each and without annotations.
 */
export function* toStored(all: readonly TrackedAlert[]): Steps<StoredAlerts> {
  const further = new Set(all.filter(isUnlimited).slice(ALERTS_MAX));
  const groups = new Map<string, AlertGroup>();
  let characters = 0;
  for (const {
    labels: { name, ...labels },
    state,
    startsAt,
    endsAt,
  } of further) {
    const key = `${state} ${keyOf({ labels })}`;
    const line = `${name} ${startsAt}${endsAt ? ` ${endsAt}` : ''}\n`;
    characters += line.length + (groups.has(key) ? 0 : key.length);
    if (characters > FURTHER_CHARACTERS_MAX) break;
    groups.set(key, { labels, state, members: (groups.get(key)?.members ?? '') + line });
    yield;
  }
  const alerts = all.filter((alert) => !further.has(alert));
  return { alerts, ...(groups.size > 0 && { furtherAlerts: [...groups.values()] }) };
}

/**
 * The inverse of `toStored`. Alerts from `furtherAlerts` have no annotations until the next
 * `Ledger.observe`.
 */
export function fromStored({ alerts = [], furtherAlerts = [] }: StoredAlerts = {}): TrackedAlert[] {
  const further = furtherAlerts.flatMap(({ labels, state, members }) =>
    members
      .trim()
      .split('\n')
      .map((line) => {
        const [name = '', startsAt = '', endsAt] = line.split(' ');
        return {
          labels: { ...labels, name },
          annotations: {},
          state,
          startsAt,
          ...(endsAt && { endsAt }),
        };
      }),
  );
  return [...alerts, ...further];
}
