/** Staging: each node fetches and verifies its package. Nothing is installed yet. Pure. */

import { formatOf } from '../../../../extension/package-architectures.ts';
import type { NodeProgress, UpgradePackage, UpgradeStatus } from '../../kinds/upgrade.ts';
import type { Preparation } from '../../protocol/installer.ts';
import { unavailable } from './gates.ts';
import {
  answerOf,
  type NodeView,
  type Note,
  type Order,
  PATIENCE_MS,
  type Round,
  recordedOf,
  termsFor,
  viewOf,
} from './round.ts';

/** `note` is set until every node is staged. */
type Staging = { status: UpgradeStatus; orders: Order[]; note?: Note | undefined };
type Failure = { readonly reason: string; readonly message: string };

/** The reasons of failures that often clear up without an operator. */
export const TRANSIENT_REASONS = [
  'DpkgUnavailable',
  'InstallationUnderWay',
  'PackageUnavailable',
  'RpmUnavailable',
  'TransferInterrupted',
  'WitnessNeeded',
];

export function stage(round: Round): Staging {
  const version = round.status.version ?? versionOf(round);
  const known = new Map(round.status.nodes.map((one) => [one.name, one]));
  const nodes = round.nodes.map((node) => {
    const before = known.get(node.name) ?? { name: node.name, state: 'Pending' };
    return progressOf(round, node, { before, version });
  });
  const witnesses = round.witnesses.map(({ name }) => recordedOf(round, name));
  const status = { ...round.status, ...(version && { version }), nodes: [...nodes, ...witnesses] };
  const pending = nodes.filter(({ state }) => state === 'Pending');
  if (pending.length === 0) return { status, orders: [] };
  if (round.keys.length === 0) {
    const remedy = 'add one with "skein upgrade keys add"';
    const note = { reason: 'NoTrustedKey', message: 'the cluster trusts no signing key', remedy };
    return { status, orders: [], note };
  }
  const views = pending.flatMap(({ name }) => viewOf(round, name) ?? []);
  const supplies = round.upgrade.spec.packages.map((one) => supply(round, one, views));
  const [failed] = pending.flatMap(({ name, reason, message = '' }) =>
    reason ? failureNote(name, { reason, message }) : [],
  );
  const silent = views.find(({ report }) => report === undefined);
  const message = `${nodes.length - pending.length} of ${nodes.length} nodes have verified the package`;
  const obstacle =
    supplies.find(({ note }) => note)?.note ?? failed ?? (silent && unavailable(silent.name));
  const orders = supplies.flatMap((one) => one.orders);
  return { status, orders, note: obstacle ?? { reason: 'Staging', message } };
}

/** Takes the version only from a replica, since a worker may be untrusted. */
function versionOf(round: Round): string | undefined {
  for (const { name, isReplica } of round.nodes) {
    const preparation = answerOf(round, name, 'prepare')?.preparation;
    if (isReplica && preparation?.phase === 'Ready') return preparation.facts?.version;
  }
  return undefined;
}

/** The state of a machine, given its report and its answer to `prepare`. */
export function progressOf(
  round: Round,
  { name, report }: NodeView,
  { before, version }: { before: NodeProgress; version: string | undefined },
): NodeProgress {
  if (report === undefined || before.state === 'Upgraded') return before;
  const node = { name, state: 'Pending', fromVersion: report.version } as const;
  if (report.version === version) return { ...node, state: 'Current' };
  if (termsFor(round, report) === undefined) {
    const message = `there is no ${formatOf(report.architecture) === 'rpm' ? 'rpm' : 'package'} for ${report.architecture}; replace this Upgrade by one with a package for each architecture`;
    return { ...node, reason: 'WrongArchitecture', message };
  }
  if (version && isOlder(version, report.version) && !round.upgrade.spec.allowDowngrade) {
    const message = `${version} is older than ${report.version}; set spec.allowDowngrade, or delete this Upgrade`;
    return { ...node, reason: 'Downgrade', message };
  }
  if (before.state === 'Staged') return { ...node, state: 'Staged' };
  const preparation = answerOf(round, name, 'prepare')?.preparation;
  if (preparation === undefined) return { ...before, ...node };
  if (preparation.phase !== 'Ready') {
    const { phase: _, ...said } = preparation;
    return { ...node, ...said };
  }
  if (version === undefined) return node;
  if (preparation.facts?.version === version) return { ...node, state: 'Staged' };
  const message = `its package has version ${preparation.facts?.version}, not ${version}; replace this Upgrade by one whose packages have the same version`;
  return { ...node, reason: 'VersionsDiffer', message };
}

/** Compares only the leading numbers, so builds of one release may follow in any order. */
export function isOlder(version: string, other: string): boolean {
  const release = (text: string): string => /^[\d.]*/.exec(text)?.[0] ?? '';
  return release(version).localeCompare(release(other), 'en', { numeric: true }) < 0;
}

/** The orders that deliver one package to the `pending` nodes that need it. */
export function supply(
  round: Round,
  { digest, url }: UpgradePackage,
  pending: readonly NodeView[],
): Omit<Staging, 'status'> {
  const replicas = round.nodes.filter(({ isReplica, report }) => isReplica && report);
  const from = replicas.flatMap(({ name, report }) =>
    report?.packages.includes(digest) ? name : [],
  );
  const orders = pending.flatMap(({ name, report }): Order[] => {
    const terms = report && termsFor(round, report);
    if (terms?.digest !== digest) return [];
    return [
      {
        node: name,
        order: { action: 'prepare', ...terms, from: from.filter((one) => one !== name) },
      },
    ];
  });
  const needsDownload = orders.length > 0 && from.length === 0 && url !== undefined;
  return needsDownload ? download(round, replicas, { digest, url }) : { orders };
}

/**
 * Orders one replica to download the package. The uplink may be metered, so a replica downloads
 * only if all replicas before it in the list cannot reach the URL.
 */
function download(
  round: Round,
  replicas: readonly NodeView[],
  source: { digest: string; url: string },
): Omit<Staging, 'status'> {
  const orders: Order[] = [];
  let note: Note | undefined;
  for (const { name } of replicas) {
    orders.push({ node: name, order: { action: 'fetch', from: [], ...source } });
    const fetching = fetchOf(round, name, source.digest);
    if (fetching?.phase !== 'Failed') {
      return { orders, note: { reason: 'Downloading', message: `${name} downloads the package` } };
    }
    note = failureNote(name, fetching);
    if (fetching.reason !== 'PackageUnavailable') break;
  }
  return { orders, note };
}

function fetchOf({ memory }: Round, name: string, digest: string): Preparation | undefined {
  return memory.answers.find(
    ({ node, order }) => node === name && order.action === 'fetch' && order.digest === digest,
  )?.report.preparation;
}

/** A failure's remedy, if it has one, follows its last semicolon. */
function failureNote(node: string, { reason, message }: Failure): Note {
  const [, what = message, remedy = 'fix that, or delete this Upgrade'] =
    /^(.*); (.*)$/.exec(message) ?? [];
  const patienceMs = TRANSIENT_REASONS.includes(reason) ? PATIENCE_MS : 0;
  return { reason, message: `${node}: ${what}`, remedy, patienceMs };
}
