/** Progress of snapshot transfers, in the log and as metrics. */

import type { NodeId } from '../../../raft/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { counter, gauge, Instruments } from '../../lib/instruments.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Registry } from '../../lib/metrics.ts';

export type Direction = 'sending' | 'receiving';

/** Interval of log lines about one transfer; a short one gets none. */
const LOG_EVERY_MS = 5_000;
const PERCENT = gauge(
  'skein_raft_snapshot_transfer_percent',
  'Progress of a snapshot transfer; absent while there is none.',
  ['direction', 'peer'],
);
const BYTES = counter(
  'skein_raft_snapshot_transfer_bytes_total',
  'Bytes of snapshots sent and received.',
  ['direction'],
);

/** Tracks all transfers of one member. */
export class TransferProgress {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #instruments: Instruments;

  constructor(clock: Clock, logger: Logger, registry: Registry | undefined) {
    this.#clock = clock;
    this.#logger = logger;
    this.#instruments = registry?.own ?? new Instruments();
    for (const metric of [PERCENT, BYTES]) this.#instruments.declare(metric);
  }

  /** Tracks one transfer of `size` bytes that begins at `from`. */
  begin(direction: Direction, peer: NodeId, size: number, from: number) {
    let bytes = from;
    let loggedMs = this.#clock.monotonicMs();
    const series = () => this.#instruments.of(PERCENT, direction, peer);
    const percent = () => (size === 0 ? 100 : Math.floor((bytes * 100) / size));
    series().value = percent();
    return {
      moved: (count: number): void => {
        bytes += count;
        series().value = percent();
        this.#instruments.of(BYTES, direction).add(count);
        const nowMs = this.#clock.monotonicMs();
        if (nowMs - loggedMs < LOG_EVERY_MS) return;
        loggedMs = nowMs;
        this.#logger.info({ peer, percent: percent(), bytes, size }, `${direction} a snapshot`);
      },
      end: (): void => this.#instruments.remove(PERCENT, series()),
    };
  }
}
