/**
 * Upgrades the witnesses after the nodes. A witness that cannot be upgraded does not block the
 * Upgrade, and is named in its Healthy condition. Pure.
 */

import { WITNESS_NOT_UPGRADED } from '../../kinds/phases.ts';
import type { NodeProgress, UpgradeStatus } from '../../kinds/upgrade.ts';
import {
  lasting,
  type Note,
  type Round,
  recordedOf,
  type Step,
  WITNESS_PATIENCE_MS,
  type World,
} from './round.ts';
import { isOlder, progressOf, supply, TRANSIENT_REASONS } from './staging.ts';

/** Without a note there is nothing to wait for. */
type Outcome = Omit<Step, 'note'> & { readonly note?: Note };

const SILENT = {
  reason: 'NodeUnavailable',
  message: 'it or its installer does not answer; see journalctl -u "skein-witness*" there',
};
const TOO_OLD = {
  reason: 'ReleaseTooOld',
  message: 'release 0.4.0 cannot be upgraded by its cluster',
};

/** Waits until a witness is staged, or until none makes progress. */
export function stageWitnesses(round: Round): Outcome {
  const { witnesses, memory, monotonicMs } = round;
  const all = witnesses.map((witness) => progressOfWitness(round, witness));
  const status = withWitnesses(round, all);
  const awaited = all.filter(
    ({ state, reason }) =>
      state === 'Pending' && (!reason || [...TRANSIENT_REASONS, SILENT.reason].includes(reason)),
  );
  if (awaited.length === 0 || all.some(({ state }) => state === 'Staged')) return { status };
  const views = witnesses.filter(({ name }) => awaited.some((one) => one.name === name));
  const supplies = round.upgrade.spec.packages.map((one) => supply(round, one, views));
  const download = supplies.find(({ note }) => note)?.note;
  const message = download?.message ?? `waiting for ${awaited.map(describe).join(', and for ')}`;
  const stable = lasting(message, memory.stable, monotonicMs);
  const isStalled = monotonicMs - stable.sinceMs >= WITNESS_PATIENCE_MS;
  if (isStalled && download?.reason !== 'Downloading') return { status };
  const orders = supplies.flatMap((one) => one.orders);
  return { status, orders, stable, note: { reason: 'WaitingForWitness', message } };
}

/**
 * Records the witnesses that got the version by other means, such as from another cluster. The note
 * names the witnesses that still lack it.
 */
export function reviewWitnesses(round: Round): Outcome {
  const all = round.witnesses.map(({ name, report, version }): NodeProgress => {
    const before = recordedOf(round, name);
    const runs = report?.version ?? version;
    if (before.state === 'Upgraded' || runs === undefined) return before;
    if (suffices(round, runs)) return { name, state: 'Current' };
    return before.state === 'Current' ? { name, state: 'Pending' } : before;
  });
  const status = withWitnesses(round, all);
  const behind = all.filter(({ state }) => state !== 'Upgraded' && state !== 'Current');
  if (behind.length === 0) return { status };
  const message = `the nodes run ${status.version}, but not ${behind.map(describe).join(', nor ')}`;
  const remedy = `install ${status.version} there by hand, or fix the cause and repeat "skein upgrade"`;
  return { status, note: { reason: WITNESS_NOT_UPGRADED, message, remedy } };
}

function progressOfWitness(round: Round, witness: World['witnesses'][number]): NodeProgress {
  const { name, report, isTooOld, version } = witness;
  const before = recordedOf(round, name);
  if (before.state === 'Upgraded') return before;
  if (suffices(round, report?.version ?? version)) return { name, state: 'Current' };
  if (report === undefined) return { name, state: 'Pending', ...(isTooOld ? TOO_OLD : SILENT) };
  // A witness without an installer says so in every report, and needs no package.
  if (report.preparation?.phase === 'Failed') {
    const { reason, message } = report.preparation;
    return { name, state: 'Pending', fromVersion: report.version, reason, message };
  }
  return progressOf(round, witness, { before, version: round.status.version });
}

/**
 * True if a witness that runs `version` needs no upgrade. A later release is accepted, because
 * another cluster of the witness may need it.
 */
const suffices = (
  { status: { version: wanted = '' } }: Round,
  version: string | undefined,
): boolean => version !== undefined && (version === wanted || isOlder(wanted, version));

function withWitnesses({ status }: Round, witnesses: readonly NodeProgress[]): UpgradeStatus {
  const nodes = status.nodes.filter(({ name }) => !witnesses.some((one) => one.name === name));
  return { ...status, nodes: [...nodes, ...witnesses] };
}

const describe = ({ name, message }: NodeProgress): string =>
  `the witness ${name}${message ? ` (${message})` : ''}`;
