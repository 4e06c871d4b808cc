/**
 * What `commands.ts` and `actions.ts` share. It is a separate file because every `skein` command
 * loads `commands.ts`, while `actions.ts` is loaded on demand.
 */

import type { KubeconfigFlags } from '../../../../cli/cluster-access.ts';

export const EXIT_CODES = { passed: 0, notPassed: 1, noVerdict: 2, interrupted: 130 } as const;

export type RunFlags = KubeconfigFlags & {
  readonly namespace?: string;
  readonly seed?: number;
  readonly reportDir: string;
  readonly output?: 'text' | 'json';
  readonly keep?: boolean;
  /**
   * Whether to quote the last log lines of dead containers. Default: true, unless the variable CI
   * is set.
   */
  readonly logs?: boolean;
};

export type TryFlags = RunFlags & {
  readonly print?: boolean;
  readonly skip?: readonly string[];
  readonly dependency?: readonly string[];
  readonly path?: string;
  /** In seconds. */
  readonly duration: number;
  readonly maxErrors: number;
};
