/**
 * `skein upgrade`. It must not import code lazily, because the upgrade replaces the command's own
 * files while it runs.
 */

import { localNode, type NodeAccess } from '../../../cli/node-access.ts';
import { say } from '../../../cli/output.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { byCreation, holdsLevel, isChangingNodes, isInPhase, type Phase } from '../kinds/phases.ts';
import type { Upgrade } from '../kinds/upgrade.ts';
import { upgradesAt } from './objects.ts';
import { checkPackages, namePrefixOf, uploadPackages } from './package-files.ts';
import { follow } from './progress.ts';

export type UpgradeFlags = {
  readonly dataDir: string;
  readonly soak: number;
  readonly stable: number;
  readonly healthTimeout: number;
  readonly allowDowngrade?: true;
  readonly undo?: true;
  readonly finish?: true;
  readonly cancel?: true;
  readonly wait: boolean;
};

export async function runUpgrade(
  node: NodeAccess,
  paths: readonly string[],
  flags: UpgradeFlags,
): Promise<void> {
  const { undo, finish, cancel } = flags;
  if (paths.length > 0 === Boolean(undo || finish || cancel)) {
    throw invalid('give either packages, or one of --undo, --finish and --cancel');
  }
  if (paths.length > 0 && node.dataDir === undefined) {
    throw invalid('to upload packages, run this as root on a replica, without a kubeconfig');
  }
  const upgrades = upgradesAt(node);
  const all = (await upgrades.list()).sort(byCreation);
  const newest = (fits: (upgrade: Upgrade) => boolean, otherwise: string): string => {
    const found = all.findLast(fits);
    if (found === undefined) throw invalid(otherwise);
    return found.metadata.name;
  };
  const until = async (upgrade: Upgrade, ...goals: Phase[]): Promise<void> =>
    flags.wait ? follow(node, upgrade, goals) : say(`upgrade/${upgrade.metadata.name}`);
  if (cancel) {
    const name = newest(isWaiting, 'no upgrade waits to begin; --undo stops one that has begun');
    await upgrades.delete(name);
    return say(`upgrade/${name} is cancelled`);
  }
  if (undo) {
    const name = newest(holdsLevel, whyNoUndo(all.at(-1)));
    return until(await upgrades.patch(name, { undo }), 'Undone');
  }
  if (finish) {
    const name = newest((one) => isInPhase(one, 'Soaking'), 'no upgrade is in its soak time');
    return until(await upgrades.patch(name, { soakSeconds: 0 }), 'Completed');
  }
  const active = all.find((one) => isChangingNodes(one) || isWaiting(one));
  if (active)
    throw invalid(`upgrade/${active.metadata.name} is under way; see "skein upgrade status"`);
  return until(await start(paths, flags), 'Soaking', 'Completed');
}

function whyNoUndo(last: Upgrade | undefined): string {
  if (last && isWaiting(last)) return 'the upgrade has not changed a node; --cancel gives it up';
  if (!last || !isInPhase(last, 'Completed')) return 'there is no upgrade to undo';
  return 'the soak time is over, and the nodes have deleted the old version; upgrade to its package with --allow-downgrade, or restore a backup if the feature level has risen';
}

async function start(paths: readonly string[], flags: UpgradeFlags): Promise<Upgrade> {
  const { dataDir } = flags;
  const { version, files } = await checkPackages(paths, dataDir);
  const packages = await uploadPackages(files, dataDir);
  return upgradesAt(localNode(dataDir)).create(
    { generateName: namePrefixOf(version) },
    {
      packages,
      soakSeconds: flags.soak,
      stableSeconds: flags.stable,
      healthTimeoutSeconds: flags.healthTimeout,
      allowDowngrade: flags.allowDowngrade ?? false,
    },
  );
}

const isWaiting = (upgrade: Upgrade): boolean => isInPhase(upgrade, 'Pending', 'Staging');
const invalid = (text: string): SkeinError => new SkeinError('config-invalid', text);
