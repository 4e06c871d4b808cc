/** The kind AlertReceiver: a server outside the site that is notified of the cluster's problems. */

import * as v from 'valibot';
import { CONDITIONS, HEALTHY_COLUMN } from '../../../extension/kinds/conditions.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Stored,
} from '../../../resources/declared/kind.ts';
import {
  about,
  checked,
  choice,
  integer,
  map,
  object,
  orElse,
  rule,
  text,
} from '../../../resources/declared/schema.ts';

export type AlertReceiver = Stored<typeof ALERT_RECEIVERS>;
export type AlertReceiverSpec = AlertReceiver['spec'];
export type TrackedAlert = Infer<typeof ALERT>;
/** An alert as Alertmanager knows it. */
export type Alert = Omit<TrackedAlert, 'state'>;
export type AlertGroup = Infer<typeof ALERT_GROUP>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [ALERT_RECEIVERS.name]: AlertReceiver;
  }
}

/** In rising order. */
export const ALERT_SEVERITIES = ['warning', 'error', 'critical'] as const;

const NAME = text(1, 253);
const SECONDS = integer(0, 86_400);
const OWN_LABELS = ['alertname', 'severity', 'site', 'kind', 'namespace', 'name', 'part'];

const HTTP_URL = checked(
  text(0, 2048),
  rule(
    'must be a URL that begins with https:// or http://; one with a password belongs into a Secret',
    "isURL(self) && self.matches('^https?://[^/@]+(/.*)?$')",
  ),
);

const SPEC = checked(
  object({
    'site!': about(
      'The value of the label "site" on every alert, which tells the receiver which cluster sent the alert. Use a different value in each of your clusters.',
      NAME,
    ),
    labels: checked(
      about(
        'Additional labels that Skein puts on every alert for this receiver.',
        map(text(1, 128), 10),
      ),
      rule(
        'a name has at most 63 letters, digits and underscores, and no digit first',
        "self.all(key, key.matches('^[a-zA-Z_][a-zA-Z0-9_]{0,62}$'))",
      ),
      rule(
        `Skein sets ${OWN_LABELS.join(', ')}; choose another name`,
        `!${JSON.stringify(OWN_LABELS)}.exists(key, key in self)`,
      ),
    ),
    type: about(
      "The format in which alerts are sent. Webhook posts them in the format of Alertmanager's webhook notifications. Alertmanager posts them to the API of an Alertmanager server.",
      orElse('Webhook', choice('Webhook', 'Alertmanager')),
    ),
    url: about(
      "The URL to which alerts are sent. For the type Alertmanager, give the server's base URL. Set either url or secretRef.",
      HTTP_URL,
    ),
    heartbeatUrl: about(
      'A separate URL for the heartbeat, the periodic alert Watchdog that shows that the cluster can send alerts. This URL always gets the webhook format. Default: the heartbeat goes to the same URL as the other alerts.',
      HTTP_URL,
    ),
    secretRef: about(
      "The Secret with the receiver's URL and credentials, used instead of spec.url. It needs the key url, and may have the keys heartbeatUrl, token, username, password and ca.crt.",
      object({ 'namespace!': NAME, 'name!': NAME }),
    ),
    minSeverity: about(
      'The lowest severity for which alerts are sent. The order is warning, error, critical.',
      orElse('warning', choice(...ALERT_SEVERITIES)),
    ),
    holdSeconds: about(
      'How many seconds a problem must last before its alert is sent, and how many seconds the problem must be gone before the alert is reported as resolved.',
      orElse(120, SECONDS),
    ),
    heartbeatSeconds: about(
      'The seconds between two heartbeats. The heartbeat is the alert Watchdog, which shows that the cluster can send alerts. 0 turns the heartbeat off.',
      orElse(300, SECONDS),
    ),
  }),
  rule(
    'set either url, or secretRef to a Secret with the key url',
    'has(self.url) != has(self.secretRef)',
  ),
  rule(
    'with secretRef, put heartbeatUrl into the Secret',
    '!has(self.heartbeatUrl) || has(self.url)',
  ),
  rule(
    'heartbeatUrl needs heartbeatSeconds above 0',
    '!has(self.heartbeatUrl) || self.heartbeatSeconds > 0',
  ),
);

const STATE = about(
  'Whether the notification that this alert began has been sent. Pending: the problem has not yet lasted for spec.holdSeconds. Unsent: the notification is due. Sent: the receiver has accepted it.',
  choice('Pending', 'Unsent', 'Sent'),
);

/** An alert, which its labels identify. It is removed once its end has been sent. */
const ALERT = object({
  'labels!': map(text()),
  'annotations!': map(text()),
  'startsAt!': text(),
  // Absent while the problem lasts.
  endsAt: text(),
  'state!': STATE,
});

/** Alerts that differ only in the label `name` and their times, without annotations. */
const ALERT_GROUP = object({
  'labels!': map(text()),
  'state!': STATE,
  // Spaces separate the parts of a line.
  'members!': about(
    'The alerts of this group, one on each line: the name of the Site or Node, the time at which the alert began and, if it has ended, the time of its end.',
    text(),
  ),
});

const STATUS = object({
  firing: about(
    'The number of alerts whose problem has lasted for spec.holdSeconds and has not ended.',
    integer(),
  ),
  queued: about(
    'The number of alerts for which a notification that they began or ended has yet to be sent.',
    integer(),
  ),
  alerts: v.array(ALERT),
  furtherAlerts: about(
    "The alerts about Sites and Nodes beyond the 40 that status.alerts lists in full. To save space, alerts that differ only in the object's name and their times form one group.",
    v.array(ALERT_GROUP),
  ),
  conditions: CONDITIONS,
});

export const ALERT_RECEIVERS = declareCustomKind({
  name: 'alertreceivers.skein.io',
  kind: 'AlertReceiver',
  schema: rootSchema(
    "A webhook or Alertmanager server to which Skein sends alerts about the cluster's problems.",
    {
      'spec!': SPEC,
      status: STATUS,
    },
  ),
  columns: [
    { name: 'Type', type: 'string', jsonPath: '.spec.type' },
    HEALTHY_COLUMN,
    { name: 'Firing', type: 'integer', jsonPath: '.status.firing' },
    { name: 'Queued', type: 'integer', jsonPath: '.status.queued' },
    AGE_COLUMN,
  ],
});
