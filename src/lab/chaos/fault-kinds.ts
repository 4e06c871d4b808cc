/**
 * All kinds of faults: effect, duration and description. Each function only starts its fault; the
 * end is the same for all: everything is healed, and hosts that are down are started.
 */

import type { LabCluster } from '../cluster.ts';
import { LAUNCHER } from '../machine-files.ts';
import { describeLoss } from '../unsynced.ts';
import { pause, waitUntil } from '../wait.ts';
import type { AffectedHosts } from './affected-hosts.ts';

export type FaultScene = {
  readonly cluster: LabCluster;
  readonly affected: AffectedHosts;
  readonly victim: string;
  readonly other: string;
  /** From 0 to 1. */
  readonly amount: number;
  /** Fires at the end of the step. */
  readonly signal: AbortSignal;
  /** Receives further lines of progress. */
  readonly report: (line: string) => void;
};

type Fault = {
  /** Describes the fault. The text is printed after the victim's name. */
  readonly says: (scene: Pick<FaultScene, 'other' | 'amount'>) => string;
  /** Set if the fault hits the leader. Default: the host that the schedule chose at random. */
  readonly victim?: 'leader';
  /** The other host must not be the witness. Default: it may be. */
  readonly other?: 'node';
  /** The hosts it affects. Default: the victim. */
  readonly harms?: 'all';
  /** Shortest and longest duration in ms. */
  readonly lastMs: readonly [number, number];
  /**
   * Set if no other fault may run at the same time, because this fault already affects as many
   * hosts as the run can tolerate. Default false.
   */
  readonly alone?: true;
  readonly begin: (scene: FaultScene) => Promise<void>;
};

const SHORT = [300, 2_500] as const;
/** Long enough for elections and for timeouts of five seconds. */
const LONG = [3_000, 10_000] as const;
const HOUR_MS = 3_600_000;
const FLAP_MS = 400;
const REMOVAL_DEADLINE_MS = 60_000;

const between = (min: number, max: number, amount: number): number =>
  Math.round(min + (max - min) * amount);
const slowDiskMs = (amount: number): number => between(50, 500, amount);
const slowLinkMs = (amount: number): number => between(5, 150, amount);
const lostPercent = (amount: number): number => between(1, 15, amount);
const clockMs = (amount: number): number => (amount < 0.5 ? -HOUR_MS : HOUR_MS);

const others = ({ machines }: LabCluster, victim: string): string[] =>
  machines.filter((host) => host !== victim);
const kill = ({ cluster, victim }: FaultScene) => cluster.kill(victim).then(() => {});
const isolate = ({ cluster, victim }: FaultScene) => cluster.isolate(victim);
const freeze = ({ cluster, victim }: FaultScene) => cluster.pause(victim, true);
const hang = ({ cluster, victim }: FaultScene) => cluster.disk(victim, { name: 'hung' });

async function powerCut({ cluster, affected, victim, report }: FaultScene): Promise<void> {
  const { lost } = await cluster.kill(victim, true);
  if (lost) report(`${victim}: ${describeLoss(lost)}`);
  // Record the loss only after the kill, so that every container seen until then, even at the last
  // moment, counts as one of the former boot.
  affected.loseContainers(victim);
}

async function flap({ cluster, victim, other, signal }: FaultScene): Promise<void> {
  while (!signal.aborted) {
    await cluster.cut(victim, other);
    await pause(FLAP_MS, signal);
    await cluster.heal();
    await pause(FLAP_MS, signal);
  }
}

/** Removes a node, and joins it again as a new member with the old name. */
async function removeAndJoin({ cluster, affected, victim, other }: FaultScene): Promise<void> {
  await waitUntil(
    `${victim} to be removed`,
    async () => {
      const { code, stderr } = await cluster.tryOnHost(other, [LAUNCHER, 'remove', victim]);
      if (code === 0) return true;
      // An earlier attempt whose response was lost may have removed it.
      if (/there is no node/.test(stderr)) return true;
      throw new Error(stderr.trim());
    },
    { deadlineMs: REMOVAL_DEADLINE_MS },
  );
  if (victim === cluster.witness) return forgetSite(cluster, victim);
  await waitUntil(`skein on ${victim} to end`, async () => !(await cluster.status(victim)));
  await waitUntil(`${victim} to be reset`, async () => {
    const { code, stderr } = await cluster.tryOnHost(victim, [LAUNCHER, 'reset', '--yes']);
    if (code !== 0) throw new Error(stderr.trim());
    return true;
  });
  affected.loseContainers(victim);
}

/**
 * Makes the removed witness delete its site (its record of the cluster), and stops it. When the lab
 * next starts the witness, it finds no site and runs `skein join` again.
 */
async function forgetSite(cluster: LabCluster, host: string): Promise<void> {
  const site = await waitUntil('the witness to end its site', async () => {
    const status = await cluster.witnessStatus();
    return status?.state === 'ended' && status.id;
  });
  await cluster.onHost(host, [LAUNCHER, 'witness', 'leave', site, '--data-dir=/var/lib/skein']);
  await cluster.stopHost(host);
}

const all = (scene: FaultScene, one: (scene: FaultScene) => Promise<void>): Promise<void> =>
  Promise.all(scene.cluster.machines.map((victim) => one({ ...scene, victim }))).then(() => {});

const ofLeader = (fault: Fault): Fault => ({ ...fault, victim: 'leader' });

const KILL: Fault = { says: () => 'SIGKILL to its skein', lastMs: SHORT, begin: kill };
const POWER_CUT: Fault = { says: () => 'its power is cut', lastMs: SHORT, begin: powerCut };
const FREEZE: Fault = { says: () => 'its skein freezes (SIGSTOP)', lastMs: LONG, begin: freeze };
const ISOLATE: Fault = {
  says: () => 'it is cut off from all others',
  lastMs: SHORT,
  begin: isolate,
};
const DEAFEN: Fault = {
  says: () => 'it hears nobody, but is heard',
  lastMs: SHORT,
  begin: async ({ cluster, victim }) => {
    for (const host of others(cluster, victim)) await cluster.cutOneWay(host, victim);
  },
};
const SLOW_DISK: Fault = {
  says: ({ amount }) => `its disk takes ${slowDiskMs(amount)} ms longer to sync`,
  lastMs: LONG,
  begin: ({ cluster, victim, amount }) =>
    cluster.disk(victim, { name: 'slow', delayMs: slowDiskMs(amount) }),
};
const HANG_DISK: Fault = { says: () => 'its disk hangs', lastMs: LONG, begin: hang };
const FAIL_DISK: Fault = {
  says: () => 'its disk fails to sync (EIO)',
  lastMs: SHORT,
  begin: ({ cluster, victim }) => cluster.disk(victim, { name: 'failing' }),
};
const CLOCK: Fault = {
  says: ({ amount }) => `its wall clock jumps an hour ${amount < 0.5 ? 'back' : 'ahead'}`,
  lastMs: LONG,
  begin: ({ cluster, victim, amount }) => cluster.clock(victim, clockMs(amount)),
};

/** By name, as in `--only`. */
export const FAULTS = {
  kill: KILL,
  'kill-leader': ofLeader(KILL),
  'kill-all': {
    says: () => 'and all others: SIGKILL to every skein at once',
    harms: 'all',
    alone: true,
    lastMs: SHORT,
    begin: (scene) => all(scene, kill),
  },
  'power-cut': POWER_CUT,
  'power-cut-leader': ofLeader(POWER_CUT),
  blackout: {
    says: () => 'and all others lose power at once',
    harms: 'all',
    alone: true,
    lastMs: SHORT,
    begin: (scene) => all(scene, powerCut),
  },
  'stop-leader': {
    says: () => 'SIGTERM to its skein',
    victim: 'leader',
    lastMs: SHORT,
    begin: ({ cluster, victim }) => cluster.stopHost(victim),
  },
  freeze: FREEZE,
  'freeze-leader': ofLeader(FREEZE),
  cut: {
    says: ({ other }) => `its link to ${other} is cut`,
    lastMs: SHORT,
    begin: ({ cluster, victim, other }) => cluster.cut(victim, other),
  },
  isolate: ISOLATE,
  'isolate-leader': ofLeader(ISOLATE),
  deafen: DEAFEN,
  'mute-leader': {
    says: () => 'nobody hears it, but it hears',
    victim: 'leader',
    lastMs: SHORT,
    begin: async ({ cluster, victim }) => {
      for (const host of others(cluster, victim)) await cluster.cutOneWay(victim, host);
    },
  },
  'deafen-leader': ofLeader(DEAFEN),
  flap: {
    says: ({ other }) => `its link to ${other} comes and goes`,
    victim: 'leader',
    alone: true,
    lastMs: LONG,
    begin: flap,
  },
  'slow-link': {
    says: ({ other, amount }) => `its link to ${other} takes ${slowLinkMs(amount)} ms each way`,
    lastMs: LONG,
    begin: ({ cluster, victim, other, amount }) => cluster.delay(victim, other, slowLinkMs(amount)),
  },
  'lossy-link': {
    says: ({ other, amount }) =>
      `its link to ${other} loses ${lostPercent(amount)} % of all frames`,
    lastMs: LONG,
    begin: ({ cluster, victim, other, amount }) =>
      cluster.delay(victim, other, 1, lostPercent(amount)),
  },
  'slow-disk': SLOW_DISK,
  'slow-disk-leader': ofLeader(SLOW_DISK),
  'hang-disk': HANG_DISK,
  'hang-disk-leader': { ...ofLeader(HANG_DISK), lastMs: [7_000, 10_000] },
  'fail-disk': FAIL_DISK,
  'fail-disk-leader': ofLeader(FAIL_DISK),
  'fill-disk': {
    says: () => 'its disk is full (ENOSPC)',
    lastMs: LONG,
    begin: ({ cluster, victim }) => cluster.disk(victim, { name: 'full' }),
  },
  'read-only-disk': {
    says: () => 'its disk becomes read-only (EROFS)',
    lastMs: SHORT,
    begin: ({ cluster, victim }) => cluster.disk(victim, { name: 'read-only' }),
  },
  clock: CLOCK,
  'clock-leader': ofLeader(CLOCK),
  rejoin: {
    says: ({ other }) => `${other} removes it for good; it joins again as a new node`,
    other: 'node',
    alone: true,
    lastMs: [0, 500],
    begin: removeAndJoin,
  },
} as const satisfies Readonly<Record<string, Fault>>;

export type FaultKind = keyof typeof FAULTS;

/** Faults that may accompany any other that is not `alone`: they stop no host. */
export const COMPANIONS: readonly FaultKind[] = ['slow-link', 'lossy-link', 'slow-disk', 'clock'];

/** Returns the fault of a kind, with its optional properties. */
export const faultOf = (kind: FaultKind): Fault => FAULTS[kind];
