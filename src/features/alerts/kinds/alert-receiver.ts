/** The kind AlertReceiver: a server outside the site that is notified of the cluster's problems. */

import * as v from 'valibot';
import type { Infer } from '../../../lib/schema.ts';
import { CONDITIONS, HEALTHY_COLUMN } from '../../../resources/declared/conditions.ts';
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
    'site!': about('The label site of every alert; unique among your clusters.', NAME),
    labels: checked(
      about('Further labels of every alert.', map(text(1, 128), 10)),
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
      "Webhook gets what Alertmanager sends; Alertmanager is that server's API.",
      orElse('Webhook', choice('Webhook', 'Alertmanager')),
    ),
    url: about('Where alerts are sent.', HTTP_URL),
    heartbeatUrl: about(
      'Where the heartbeat is sent, as to a webhook. Default: with the alerts.',
      HTTP_URL,
    ),
    secretRef: about(
      'A Secret with url, and optionally heartbeatUrl, token, username, password and ca.crt.',
      object({ 'namespace!': NAME, 'name!': NAME }),
    ),
    minSeverity: about(
      'Lesser problems are not sent.',
      orElse('warning', choice(...ALERT_SEVERITIES)),
    ),
    holdSeconds: about(
      'How long a problem, or its absence, lasts before that is sent.',
      orElse(120, SECONDS),
    ),
    heartbeatSeconds: about(
      'The interval of the alert Watchdog; 0 turns it off.',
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

const STATE = about('Of its start.', choice('Pending', 'Unsent', 'Sent'));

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
  'members!': about('A line for each: name, start and any end.', text()),
});

const STATUS = object({
  firing: about('Problems that have outlasted the hold time.', integer()),
  queued: about('Alerts whose start or end has yet to be sent.', integer()),
  alerts: v.array(ALERT),
  furtherAlerts: about(
    'The alerts of Sites and Nodes for which alerts has no room.',
    v.array(ALERT_GROUP),
  ),
  conditions: CONDITIONS,
});

export const ALERT_RECEIVERS = declareCustomKind({
  name: 'alertreceivers.skein.io',
  kind: 'AlertReceiver',
  schema: rootSchema("A server that is told of the cluster's problems.", {
    'spec!': SPEC,
    status: STATUS,
  }),
  columns: [
    { name: 'Type', type: 'string', jsonPath: '.spec.type' },
    HEALTHY_COLUMN,
    { name: 'Firing', type: 'integer', jsonPath: '.status.firing' },
    { name: 'Queued', type: 'integer', jsonPath: '.status.queued' },
    AGE_COLUMN,
  ],
});
