/** The kind AlertReceiver: a server outside the site that is told of the cluster's problems. */

import type { Condition } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';

export type AlertReceiverSpec = {
  readonly site: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly type: 'Webhook' | 'Alertmanager';
  readonly url?: string;
  readonly heartbeatUrl?: string;
  readonly secretRef?: { readonly namespace: string; readonly name: string };
  readonly minSeverity: (typeof ALERT_SEVERITIES)[number];
  readonly holdSeconds: number;
  readonly heartbeatSeconds: number;
};

/** An alert as Alertmanager knows it. Its labels are its identity. */
export type Alert = {
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly startsAt: string;
  /** Absent while the problem lasts. */
  readonly endsAt?: string;
};

/** `state` is that of the alert's start. Once its end has been sent, an alert is forgotten. */
export type TrackedAlert = Alert & { readonly state: 'Pending' | 'Unsent' | 'Sent' };

/** Alerts that differ only in the label `name` and their times, without annotations. */
export type AlertGroup = Pick<TrackedAlert, 'labels' | 'state'> & {
  /** A line for each: its name, its start and any end, with spaces between. */
  readonly members: string;
};

export type AlertReceiver = KubeObject & {
  readonly spec: AlertReceiverSpec;
  readonly status?: {
    readonly alerts?: readonly TrackedAlert[];
    readonly furtherAlerts?: readonly AlertGroup[];
    readonly firing?: number;
    readonly queued?: number;
    readonly conditions?: readonly Condition[];
  };
};

/** The name of the definition. */
export const ALERT_RECEIVERS = 'alertreceivers.skein.io';
/** In rising order. */
export const ALERT_SEVERITIES = ['warning', 'error', 'critical'] as const;
