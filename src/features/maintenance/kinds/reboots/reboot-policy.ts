/** RebootPolicy (`skein.io/v1`). `definition.ts` describes its fields. */

import type { Condition } from '../../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { MaintenanceWindow } from '../maintenance-window.ts';

export type RebootPolicySpec = {
  readonly nodeSelector?: Readonly<Record<string, string>>;
  readonly window?: MaintenanceWindow;
  readonly suspend?: boolean;
  readonly periodSeconds: number;
  readonly drainTimeoutSeconds: number;
  readonly returnTimeoutSeconds: number;
  readonly pauseSeconds: number;
};

export type RebootPolicy = KubeObject & {
  readonly spec: RebootPolicySpec;
  readonly status?: {
    readonly nodes: number;
    readonly pending: number;
    readonly node?: string;
    readonly conditions: readonly Condition[];
  };
};

/** The name of the definition, by which clients address the kind. */
export const REBOOT_POLICIES = 'rebootpolicies.skein.io';
