/** What `scripts/bench consensus` measures, and for how long. */

export type Call = 'put' | 'get';

/** Loads on one group of each product. */
export type Stage = {
  /** `lease`: Skein has `--reads lease`. `slow-disk`: each member has a disk with slow syncs. */
  readonly setup: 'default' | 'lease' | 'slow-disk';
  readonly calls: readonly Call[];
};

export type Plan = {
  readonly stages: readonly Stage[];
  readonly clients: readonly number[];
  /** In a round, each product gets each load once. */
  readonly rounds: number;
  /**
   * How long each call runs with the most clients before measuring, so that V8 compiles Skein's
   * code.
   */
  readonly warmUpSeconds: number;
  /** How long one product gets one load in a round. */
  readonly seconds: number;
  /** How often each product's leader is killed. */
  readonly kills: number;
  /** The size of the log for the restart; 0 leaves the restart out. */
  readonly logBytes: number;
};

export const SLOW_SYNC_MS = 5;

export const FULL: Plan = {
  stages: [
    { setup: 'default', calls: ['put', 'get'] },
    { setup: 'slow-disk', calls: ['put'] },
    { setup: 'lease', calls: ['get'] },
  ],
  clients: [1, 16, 128],
  rounds: 5,
  warmUpSeconds: 8,
  seconds: 2,
  kills: 7,
  logBytes: 2 ** 30,
};

export const QUICK: Plan = {
  stages: [{ setup: 'default', calls: ['put'] }],
  clients: [1, 128],
  rounds: 3,
  warmUpSeconds: 6,
  seconds: 1.5,
  kills: 0,
  logBytes: 0,
};
