/** The tier of a test file, and how its files are run (test/README.md). Pure. */

export type Tier = 'unit' | 'slow' | 'system' | 'e2e' | 'machine';

export type TierMode = {
  /** Whether files share processes. */
  readonly warm: boolean;
  /**
   * How many files run at once, tuned for two cores. Unit and system tests spend much of their time
   * waiting for elections, leases or programs, so more of them fit. Two labs, or two CPU-heavy
   * files, fill both cores.
   */
  readonly jobs: number;
  /** Only meant to end a hang: a file that runs longer is killed and counts as failed. */
  readonly deadlineMs: number;
  /** The expected duration of a file that has no recorded time. */
  readonly usualSeconds: number;
};

const MINUTE_MS = 60_000;

export const TIERS: Readonly<Record<Tier, TierMode>> = {
  unit: { warm: true, jobs: 3, deadlineMs: 5 * MINUTE_MS, usualSeconds: 0.5 },
  slow: { warm: true, jobs: 2, deadlineMs: 20 * MINUTE_MS, usualSeconds: 30 },
  system: { warm: false, jobs: 3, deadlineMs: 10 * MINUTE_MS, usualSeconds: 30 },
  e2e: { warm: false, jobs: 2, deadlineMs: 30 * MINUTE_MS, usualSeconds: 150 },
  machine: { warm: false, jobs: 1, deadlineMs: 120 * MINUTE_MS, usualSeconds: 1200 },
};

/**
 * The tests of the product's main job. `lab` uses real containers. `sandbox` simulates them, for a
 * machine without the rights to run a lab.
 */
export const MAIN_JOB = {
  lab: 'test/e2e/core.test.ts',
  sandbox: 'test/sandbox/core.slow.test.ts',
} as const;

/** The end-to-end files that every run with `--minutes` includes. */
export const FIXED_LABS: readonly string[] = [
  'test/e2e/reference-site.test.ts',
  'test/e2e/upgrade-last-release.test.ts',
  MAIN_JOB.lab,
];

/** The slow files that every run with `--minutes` includes. */
export const FIXED_SLOW_FILES: readonly string[] = [
  'test/agents/node/network/wireguard/nat/path-finder.slow.test.ts',
  'test/diagnostics/why/situations/around-pods.slow.test.ts',
  MAIN_JOB.sandbox,
];

/** These files need an additional Debian root file system, which takes minutes to build. */
const RPM_LABS = ['test/e2e/release.test.ts', 'test/e2e/rpm-guard.test.ts'];

/** The tier of a test file, by its path from the repository's root. */
export function tierOf(file: string): Tier {
  if (file.startsWith('test/e2e/')) return 'e2e';
  if (file.startsWith('test/machine/')) return 'machine';
  if (file.endsWith('.slow.test.ts') || needsStockPrograms(file)) return 'slow';
  return file.endsWith('.system.test.ts') ? 'system' : 'unit';
}

/** True if the file runs programs from conda-forge (test/support/stock-program.ts). */
export function needsStockPrograms(file: string): boolean {
  return file.includes('.stock.');
}

/**
 * True if no other file may run beside this one. The reference site has five machines and fifty
 * pods, which fill two cores. A second lab would starve both, and their nodes would count as broken.
 */
export function runsAlone(file: string): boolean {
  return file.startsWith('test/e2e/reference-site');
}

/** True if an ordinary user can run the file on a machine that has only Node.js and npm. */
export function runsAnywhere(file: string): boolean {
  return tierOf(file) === 'unit' || file === MAIN_JOB.sandbox;
}

/** Whether a run with `--minutes` includes the file always, only if time allows, or never. */
export function presenceOf(file: string): 'always' | 'in-turn' | 'only-all' {
  const tier = tierOf(file);
  if (tier === 'machine' || needsStockPrograms(file) || RPM_LABS.includes(file)) return 'only-all';
  const isFixed = FIXED_LABS.includes(file) || FIXED_SLOW_FILES.includes(file);
  return tier === 'unit' || tier === 'system' || isFixed ? 'always' : 'in-turn';
}
