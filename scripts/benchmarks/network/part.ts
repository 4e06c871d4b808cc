/** The contract between `scripts/bench network` and its parts. */

import type { NetworkBenchOptions } from '../common/peer-programs.ts';
import type { Row } from '../common/report.ts';

/** Measures one topic, and removes all that it started. Throws if a peer program is missing. */
export type NetworkBenchPart = (options: NetworkBenchOptions) => Promise<readonly Row[]>;
