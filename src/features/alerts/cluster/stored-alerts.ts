/** A ledger in the status of its receiver, which must stay small when a whole fleet fails. Pure. */

import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { AlertGroup, AlertReceiver, TrackedAlert } from '../kinds/alert-receiver.ts';
import { ALERTS_MAX, isUnlimited, keyOf } from './ledger.ts';

type StoredAlerts = Pick<NonNullable<AlertReceiver['status']>, 'alerts' | 'furtherAlerts'>;

/** About 15,000 sites. Further ones are sent too, and once more by the next leader. */
const FURTHER_CHARACTERS_MAX = 512 * 1024;

/** Of Sites and Nodes only the first alerts keep their annotations. */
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

/** The next observation gives the further alerts their annotations again. */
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
