/** Shows Upgrades, and follows one across the restart of this machine's node. */

import { setTimeout as pause } from 'node:timers/promises';
import type { NodeAccess } from '../../../cli/node-access.ts';
import { formatTable, pasteable, say, sayAside, sayVerbatim } from '../../../cli/output.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import {
  byCreation,
  hasEnded,
  isInPhase,
  type Phase,
  WITNESS_NOT_UPGRADED,
} from '../kinds/phases.ts';
import type { Upgrade } from '../kinds/upgrade.ts';
import { upgradesAt } from './objects.ts';

const LOOK_MS = 500;
/**
 * How long the node may stay unreachable in addition to its trial time. This covers installing a
 * version that hangs, and rolling it back.
 */
const SILENCE_SECONDS_MAX = 600;

/** Prints the Upgrades that have not ended, or else the last one. */
export async function showStatus(node: NodeAccess, output: string): Promise<void> {
  const all = (await upgradesAt(node).list()).sort(byCreation);
  const shown = all.every(hasEnded) ? all.slice(-1) : all.filter((one) => !hasEnded(one));
  if (output === 'json') say(JSON.stringify(shown, null, 2));
  else sayVerbatim(shown.map(describe).join('\n\n') || 'there is no Upgrade');
}

/**
 * Follows the Upgrade, and resolves when it reaches one of the phases `goals`. Rejects if it ends
 * in another phase, or needs an operator's action.
 */
export async function follow(
  node: NodeAccess,
  started: Upgrade,
  goals: readonly Phase[],
): Promise<void> {
  for (let told = ''; ; await pause(LOOK_MS)) {
    const upgrade = await reread(node, started);
    const healthy = findCondition(upgrade, 'Healthy');
    const isWhole = healthy?.reason !== WITNESS_NOT_UPGRADED;
    if (isWhole && isInPhase(upgrade, ...goals)) return sayVerbatim(describe(upgrade));
    if (healthy === undefined) continue;
    const isFault =
      healthy.status === 'False' && healthy.observedGeneration === upgrade.metadata.generation;
    if (isFault || hasEnded(upgrade)) {
      sayVerbatim(describe(upgrade));
      throw new SkeinError('remote-failed', outlookOf(upgrade));
    }
    if (healthy.message !== told && healthy.status === 'True') sayAside(healthy.message);
    told = healthy.message;
  }
}

function outlookOf(upgrade: Upgrade): string {
  if (findCondition(upgrade, 'Healthy')?.reason === WITNESS_NOT_UPGRADED)
    return 'the upgrade is incomplete until each witness has the version';
  if (hasEnded(upgrade) || isInPhase(upgrade, 'Failed')) return 'the upgrade did not succeed';
  const cancel = isInPhase(upgrade, 'Staging') ? '; "skein upgrade --cancel" gives it up' : '';
  return `the upgrade is held up, and goes on by itself once that is fixed${cancel}`;
}

async function reread(node: NodeAccess, { metadata, spec }: Upgrade): Promise<Upgrade> {
  const patienceSeconds = spec.healthTimeoutSeconds + spec.stableSeconds + SILENCE_SECONDS_MAX;
  const endMs = performance.now() + patienceSeconds * 1000;
  for (let isFirst = true; ; isFirst = false) {
    const all = await upgradesAt(node)
      .list()
      .catch((cause: unknown) => {
        if (performance.now() < endMs) return undefined;
        throw new SkeinError(
          'deadline-exceeded',
          `${messageOf(cause)}; see "skein upgrade status" on another node`,
          { cause },
        );
      });
    const found = all?.find((one) => one.metadata.uid === metadata.uid);
    if (found) return found;
    if (all) throw new SkeinError('remote-failed', `the Upgrade ${metadata.name} was deleted`);
    if (isFirst)
      sayAside(`waiting for ${node.dataDir ? "this machine's node" : 'the API'} to answer again`);
    await pause(LOOK_MS);
  }
}

function describe(upgrade: Upgrade): string {
  const { phase = 'Pending', nodes = [] } = upgrade.status ?? {};
  const { message = 'the leader has not seen it yet' } = findCondition(upgrade, 'Healthy') ?? {};
  const rows = nodes.map((one) => [one.name, one.state, one.fromVersion, one.message]);
  const table = formatTable(['NODE', 'STATE', 'FROM', 'MESSAGE'], rows);
  return `${table}\nupgrade/${upgrade.metadata.name} is ${phase}: ${pasteable(message)}`;
}
