/** The settings of the audit log. Names and meanings are those of a Kubernetes API server's flags; its files have limits unless others are set. */

import { path, whole } from './setting-readers.ts';

export type AuditConfig = {
  /** Files are empty when there are none. */
  readonly auditPolicyFile: string;
  /** `-` for standard output. */
  readonly auditLogPath: string;
  /** Days; 0 for ever. */
  readonly auditLogMaxage: number;
  /** 0 for any number. */
  readonly auditLogMaxbackup: number;
  /** MiB. */
  readonly auditLogMaxsize: number;
  readonly auditWebhookConfigFile: string;
};

const none = (read: (value: unknown) => string) => ({
  shownDefault: 'none',
  fallback: () => '',
  read: (value: unknown) => (value === '' ? '' : read(value)),
});
const count = (fallback: number, min: number) => ({
  shownDefault: String(fallback),
  fallback: () => fallback,
  read: whole(min, 1_000_000),
});

/** By their YAML keys, as in SETTINGS. */
export const AUDIT_SETTINGS = {
  auditPolicyFile: {
    describe: 'file with an audit.k8s.io/v1 Policy, which says what the audit log records',
    ...none(path),
  },
  auditLogPath: {
    describe: 'file to write audit events to, one per line; a single dash for standard output',
    ...none((value) => (value === '-' ? '-' : path(value))),
  },
  auditLogMaxage: {
    describe: 'days for which rotated audit logs are kept; 0: no limit',
    ...count(30, 0),
  },
  auditLogMaxbackup: {
    describe: 'number of rotated audit logs that are kept; 0: no limit',
    ...count(10, 0),
  },
  auditLogMaxsize: {
    describe: 'size, in MiB, at which the audit log is rotated',
    ...count(100, 1),
  },
  auditWebhookConfigFile: {
    describe: 'kubeconfig of a webhook that receives audit events in batches',
    ...none(path),
  },
} as const;
