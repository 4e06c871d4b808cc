/** What the GameDay controller needs of its node, beyond the API. */

import type { Explain } from '../../../../contracts/diagnostics.ts';
import type { Journal } from '../../../../contracts/journal.ts';
import type { CustomMetrics } from '../../../../contracts/usage.ts';

export type GameDayPorts = {
  /** Without this, the timeline has only faults and restarts. */
  readonly journal?: Pick<Journal, 'read'>;
  /** Without this, `metric` probes fail. */
  readonly customMetrics?: CustomMetrics | undefined;
  /** Without this, a verdict has no cause from `skein why`. */
  readonly explain?: Explain | undefined;
};
