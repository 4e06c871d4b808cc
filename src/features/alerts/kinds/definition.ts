/** The CustomResourceDefinition of AlertReceiver. */

import {
  CONDITIONS_SCHEMA,
  HEALTHY_COLUMN,
} from '../../../resources/apiextensions/condition-schema.ts';
import {
  AGE_COLUMN,
  ownDefinition,
  rootSchema,
} from '../../../resources/apiextensions/own-definition.ts';
import { ALERT_SEVERITIES } from './alert-receiver.ts';

const TEXT = { type: 'string' };
const NAME = { ...TEXT, minLength: 1, maxLength: 253 };
const TEXTS = { type: 'object', additionalProperties: TEXT };
const SECONDS = { type: 'integer', minimum: 0, maximum: 86_400 };
const OWN_LABELS = ['alertname', 'severity', 'site', 'kind', 'namespace', 'name', 'part'];

const rules = (messages: Readonly<Record<string, string>>) => ({
  'x-kubernetes-validations': Object.entries(messages).map(([rule, message]) => ({
    rule,
    message,
  })),
});

const url = (description: string) => ({
  ...{ ...TEXT, description, maxLength: 2048 },
  ...rules({
    "isURL(self) && self.matches('^https?://[^/@]+(/.*)?$')":
      'must be a URL that begins with https:// or http://; one with a password belongs into a Secret',
  }),
});

const SPEC = {
  type: 'object',
  required: ['site'],
  properties: {
    site: { ...NAME, description: 'The label site of every alert; unique among your clusters.' },
    labels: {
      type: 'object',
      description: 'Further labels of every alert.',
      maxProperties: 10,
      additionalProperties: { ...NAME, maxLength: 128 },
      ...rules({
        "self.all(key, key.matches('^[a-zA-Z_][a-zA-Z0-9_]{0,62}$'))":
          'a name has at most 63 letters, digits and underscores, and no digit first',
        [`!${JSON.stringify(OWN_LABELS)}.exists(key, key in self)`]: `Skein sets ${OWN_LABELS.join(', ')}; choose another name`,
      }),
    },
    type: {
      ...TEXT,
      description: "Webhook gets what Alertmanager sends; Alertmanager is that server's API.",
      enum: ['Webhook', 'Alertmanager'],
      default: 'Webhook',
    },
    url: url('Where alerts are sent.'),
    heartbeatUrl: url('Where the heartbeat is sent, as to a webhook. Default: with the alerts.'),
    secretRef: {
      type: 'object',
      description:
        'A Secret with url, and optionally heartbeatUrl, token, username, password and ca.crt.',
      required: ['namespace', 'name'],
      properties: { namespace: NAME, name: NAME },
    },
    minSeverity: {
      ...TEXT,
      description: 'Lesser problems are not sent.',
      enum: [...ALERT_SEVERITIES],
      default: 'warning',
    },
    holdSeconds: {
      ...SECONDS,
      description: 'How long a problem, or its absence, lasts before that is sent.',
      default: 120,
    },
    heartbeatSeconds: {
      ...SECONDS,
      description: 'The interval of the alert Watchdog; 0 turns it off.',
      default: 300,
    },
  },
  ...rules({
    'has(self.url) != has(self.secretRef)':
      'set either url, or secretRef to a Secret with the key url',
    '!has(self.heartbeatUrl) || has(self.url)': 'with secretRef, put heartbeatUrl into the Secret',
    '!has(self.heartbeatUrl) || self.heartbeatSeconds > 0':
      'heartbeatUrl needs heartbeatSeconds above 0',
  }),
};

const STATE = { ...TEXT, description: 'Of its start.', enum: ['Pending', 'Unsent', 'Sent'] };

const STATUS = {
  type: 'object',
  properties: {
    firing: { type: 'integer', description: 'Problems that have outlasted the hold time.' },
    queued: { type: 'integer', description: 'Alerts whose start or end has yet to be sent.' },
    alerts: {
      type: 'array',
      items: {
        type: 'object',
        required: ['labels', 'annotations', 'startsAt', 'state'],
        properties: {
          labels: TEXTS,
          annotations: TEXTS,
          startsAt: TEXT,
          endsAt: TEXT,
          state: STATE,
        },
      },
    },
    furtherAlerts: {
      type: 'array',
      description: 'The alerts of Sites and Nodes for which alerts has no room.',
      items: {
        type: 'object',
        required: ['labels', 'state', 'members'],
        properties: {
          labels: TEXTS,
          state: STATE,
          members: { ...TEXT, description: 'A line for each: name, start and any end.' },
        },
      },
    },
    conditions: CONDITIONS_SCHEMA,
  },
};

export const ALERT_RECEIVER_DEFINITION = ownDefinition('AlertReceiver', {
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
