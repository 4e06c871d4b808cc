/** Text output of `skein volume`. It quotes the messages of nodes, which may be untrusted. */

import { escapeControls, formatTable } from '../../../cli/output.ts';
import { formatQuantity, quantityFromUnits } from '../../../resources/common/quantity.ts';
import type { Scrub } from '../../../resources/storage/replicated/replicated-volume.ts';
import {
  type CopyReport,
  describeScrub,
  needsChoice,
  type Prospect,
  type VolumeReport,
} from '../../../resources/storage/replicated/report.ts';

type Listed = Omit<VolumeReport, 'health'> & {
  readonly health: VolumeReport['health'] | 'Unknown';
};

const COLUMNS = ['VOLUME', 'MADE FOR', 'SIZE', 'HEALTH', 'NODE', 'STATE', 'PROGRESS', 'LAST SCRUB'];

/** A table with a row for each copy. */
export function describeVolumes(volumes: readonly Listed[]): string {
  if (volumes.length === 0) return 'There are no replicated volumes.';
  const rows = volumes.flatMap(({ name, owner, sizeBytes, health, copies, scrub }) => {
    const size = formatQuantity(quantityFromUnits(sizeBytes, 'BinarySI'));
    const volume = [name, `${owner.namespace}/${owner.name}`, size, health];
    if (copies.length === 0) return [[...volume, '-', '-', '-', '-']];
    return copies.map(({ node, state, progress }) =>
      [...volume, node, state, progress === undefined ? '-' : `${progress}%`, scrubCell(scrub)].map(
        escapeControls,
      ),
    );
  });
  return formatTable(COLUMNS, rows);
}

/** Lists each copy with its state, and the data that choosing that copy would lose. */
export function describeChoices({ name, owner, health, copies, scrub }: VolumeReport): string {
  const title = `${name}, made for ${owner.kind} ${owner.namespace}/${owner.name}, is ${health}`;
  return [title, ...(scrub ? [describeScrub(scrub)] : []), ...copies.flatMap(copyLines)]
    .map(escapeControls)
    .join('\n');
}

/** Tells the operator whether a copy has to be chosen, and how to pick it. */
export function adviseChoice(report: VolumeReport): string {
  const { name, copies } = report;
  if (!needsChoice(report)) return 'The volume needs no choice.';
  if (copies.every(({ prospect }) => prospect?.kind === 'impossible')) {
    return 'No copy can be chosen now. If none will come back, delete the claim and create it anew.';
  }
  return `${criterionFor(report)}\nTo choose: skein volume choose ${name} <node>`;
}

function criterionFor({ name, health, hasDiverged }: VolumeReport): string {
  const save = `First save volumes/replicated/${name}/image from the data directory of the other node.`;
  if (hasDiverged) return `Each copy may have writes that the others lack. ${save}`;
  if (health === 'InDoubt')
    return 'Of the copies in sync, the newest has the highest epoch, and then the latest write.';
  if (health === 'Unavailable')
    return 'If a copy in sync can come back, wait for it: nothing is lost then.';
  return `Two copies cannot tell which is right. The application's own check of its data reads the primary's. ${save}`;
}

function scrubCell({ requestedAt, last, failure }: Scrub = {}): string {
  const compared = last && `${last.at} (${last.differingBytes > 0 ? 'copies differ' : 'equal'})`;
  const later = requestedAt ? ', one is under way' : failure && `, failed at ${failure.at}`;
  return (compared ?? 'never') + (later ?? '');
}

function copyLines({ node, state, isNodeUp, notes, prospect }: CopyReport): string[] {
  const lines = [
    ...(isNodeUp ? ['its node is up'] : []),
    ...notes,
    ...(prospect ? prospectLines(prospect) : []),
  ];
  return ['', `${node}: ${state}`, ...lines.map((line) => `  ${line}`)];
}

function prospectLines(prospect: Prospect): string[] {
  if (prospect.kind === 'impossible') return [`-> it cannot be chosen: ${prospect.why}`];
  const loss = `-> choosing it loses ${prospect.loses}`;
  return prospect.kind === 'risky' ? [loss, `-> it needs --force: ${prospect.why}`] : [loss];
}
