/** What the GameDay controller needs of its node, beyond the API. */

import type { Explain } from '../../../../contracts/diagnostics.ts';
import type { Journal } from '../../../../contracts/journal.ts';
import type { CustomMetrics } from '../../../../contracts/usage.ts';

export type GameDayPorts = {
  /** Absent: the timeline has only faults and restarts. */
  readonly journal?: Pick<Journal, 'read'>;
  /** Absent: probes of metrics fail. */
  readonly customMetrics?: CustomMetrics | undefined;
  /** Absent: a verdict has no cause. */
  readonly explain?: Explain | undefined;
};
