/** Text output of commands. */

import type { ActorInfo } from '../actors/types.ts';
import { remedyLines, twoMachinesAdvice } from '../control/two-machines.ts';
import type { NodeStatusReport, RotationStatus, SecretsStatus } from '../control/types.ts';
import { escapeControls, formatTable } from './output.ts';
import { type CheckedStatus, describeVerdict, isWarning, notesOn } from './status-verdict.ts';

/** `skein status`. */
export function describeStatus(status: CheckedStatus): string {
  const witnesses = (status.witnesses ?? []).map((witness) => ({
    ...witness,
    role: witness.voter ? 'witness' : 'witness (no vote)',
    leader: false,
    ready: '-',
  }));
  const rows = [...status.members, ...witnesses].map((member) => [
    member.node,
    member.role,
    member.leader ? 'leader' : '',
    member.connected ? 'yes' : 'no',
    // Without a quorum nobody can record that a node has failed, so Ready may be stale.
    member.ready === 'True' && !member.connected && !status.quorum ? 'Unknown' : member.ready,
    // Omit the peer id at its end, which has a column of its own.
    member.addresses[0]?.replace(/\/p2p\/[^/]+$/, ''),
    member.peer,
  ]);
  const health = status.health.map((one) => {
    const passed = isWarning(one) ? 'WARN  ' : 'ok    ';
    return `${one.ok ? passed : 'FAILED'} ${one.check}${one.detail ? `: ${one.detail}` : ''}`;
  });
  const advice = twoMachinesAdvice(status);
  return [
    `node      ${status.node} (${status.role})`,
    `cluster   ${status.clusterId}`,
    `leader    ${status.leader?.node ?? 'none'}${status.quorum ? '' : ' (no quorum in reach)'}`,
    `term      ${status.term}`,
    `revision  ${status.revision} (log index ${status.appliedIndex} applied, ${status.commit} committed)`,
    `store     ${describeStore(status.store)}`,
    ...(status.podRanges ?? []).map(
      ({ cidr, nodes, nodesMax }) =>
        `pods      ${cidr} (${nodes} of ${nodesMax} node subnets in use)`,
    ),
    `api       ${status.apiAddress}`,
    `version   ${status.version}`,
    ...(status.rotation ? [`keys      ${describeRotation(status.rotation)}`] : []),
    '',
    formatTable(['NODE', 'ROLE', 'LEADS', 'CONNECTED', 'READY', 'ADDRESS', 'PEER'], rows),
    '',
    ...health,
    ...(advice ? [[`NOTE   ${advice.cause}`, ...remedyLines(advice)].join('\n       ')] : []),
    ...notesOn(status).map((note) => escapeControls(`NOTE   ${note}`)),
    escapeControls(describeVerdict(status)),
  ].join('\n');
}

function describeStore({ objects, bytes, quotaBytes, oldestRevision }: NodeStatusReport['store']) {
  const mib = (value: number) => (value / 1024 ** 2).toFixed(1);
  // A worker has no replica of the store: it knows only the objects that it holds, and no quota.
  if (quotaBytes === 0) return `${objects} objects, ${mib(bytes)} MiB`;
  return `${objects} objects, ${mib(bytes)} of ${mib(quotaBytes)} MiB (watches can resume from revision ${oldestRevision} or later)`;
}

/** The progress of `skein rotate`, in one line. */
export function describeRotation({ generation, phase, since, until, pending }: RotationStatus) {
  const state = {
    trust: 'the new keys are trusted, the old ones still sign',
    reissue: `the new keys sign, the old ones are trusted until ${until}`,
    drop: `the only trusted keys since ${since}`,
  }[phase];
  const waiting = pending.length > 0 ? `; not confirmed by ${pending.join(', ')}` : '';
  return `generation ${generation}: ${state}${waiting}`;
}

/** `skein actors`. */
export function describeActors(tree: ActorInfo): string {
  const rows: (string | number | undefined)[][] = [];
  const visit = (actor: ActorInfo, depth: number): void => {
    const name = depth === 0 ? actor.path : (actor.path.split('/').at(-1) ?? actor.path);
    rows.push([
      `${'  '.repeat(depth)}${name}`,
      `${actor.depth}/${actor.capacity}`,
      actor.processed,
      actor.rate.toFixed(1),
      actor.restarts,
      actor.lastFailure ?? '',
    ]);
    for (const child of actor.children) visit(child, depth + 1);
  };
  visit(tree, 0);
  return formatTable(
    ['ACTOR', 'MAILBOX', 'PROCESSED', 'PER SECOND', 'RESTARTS', 'LAST FAILURE'],
    rows,
  );
}

/** `skein secrets status`. */
export function describeSecrets(status: SecretsStatus): string {
  const { encrypted, kinds, dataKey, clusterKey, since, position, complete, nodes } = status;
  const done = nodes.filter(({ state }) => state === 'done').length;
  const progress = complete
    ? 'complete: no node holds anything from before'
    : `${done} of ${nodes.length} nodes hold nothing from before`;
  return [
    `encryption   ${encrypted ? 'on (AES-256-GCM)' : 'off'}`,
    ...(encrypted
      ? [`kinds        ${kinds.join(', ')}; tokens to join`, `data key     ${dataKey}`]
      : []),
    `cluster key  ${clusterKey}`,
    ...(since === undefined
      ? []
      : [`since        ${since}, log position ${position}`, `change       ${progress}`]),
    '',
    formatTable(
      ['NODE', 'STATE', 'DETAIL'],
      nodes.map(({ node, state, detail }) => [node, state, detail ?? '']),
    ),
  ].join('\n');
}
