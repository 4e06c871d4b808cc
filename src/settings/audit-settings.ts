/** The settings of the audit log. Names and meanings are those of a Kubernetes API server's flags; its files have limits unless others are set. */

import { byDefault, type ConfigOf, orEmpty, path, whole } from './setting-readers.ts';

export type AuditConfig = ConfigOf<typeof AUDIT_SETTINGS>;

const COUNT_MAX = 1_000_000;

/** By their YAML keys, as in SETTINGS. */
export const AUDIT_SETTINGS = {
  auditPolicyFile: {
    describe: 'file with an audit.k8s.io/v1 Policy, which says what the audit log records',
    ...byDefault(''),
    read: orEmpty(path),
  },
  auditLogPath: {
    describe: 'file to write audit events to, one per line; a single dash for standard output',
    ...byDefault(''),
    read: orEmpty((value) => (value === '-' ? '-' : path(value))),
  },
  auditLogMaxage: {
    describe: 'days for which rotated audit logs are kept; 0: no limit',
    ...byDefault(30),
    read: whole(0, COUNT_MAX),
  },
  auditLogMaxbackup: {
    describe: 'number of rotated audit logs that are kept; 0: no limit',
    ...byDefault(10),
    read: whole(0, COUNT_MAX),
  },
  auditLogMaxsize: {
    describe: 'size, in MiB, at which the audit log is rotated',
    ...byDefault(100),
    read: whole(1, COUNT_MAX),
  },
  auditWebhookConfigFile: {
    describe: 'kubeconfig of a webhook that receives audit events in batches',
    ...byDefault(''),
    read: orEmpty(path),
  },
} as const;
