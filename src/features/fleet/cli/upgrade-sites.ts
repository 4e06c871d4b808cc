/** `skein fleet upgrade`: makes a Bundle of an Upgrade and its packages. */

import { createHash, randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { Command } from 'commander';
import { connect } from '../../../cli/api/connect.ts';
import { kubectlFlagsOf, usesKubeconfig } from '../../../cli/cluster-access.ts';
import {
  checkPackages,
  HUB_UNDO_ANNOTATION,
  namePrefixOf,
  type Upgrade,
  uploadPackages,
} from '../../maintenance/index.ts';
import { invalid } from '../folder/file-tree.ts';
import type { CarriedPackage } from '../kinds/artifacts.ts';
import type { Bundle, RolloutPolicy } from '../kinds/bundle.ts';
import type { BundleContent } from '../kinds/bundle-content.ts';
import { BundleApi } from './bundle-api.ts';
import type { RolloutFlags } from './rollout-flags.ts';
import { submitBundle } from './submit-bundle.ts';

type Flags = RolloutFlags & {
  readonly dataDir: string;
  readonly name: string;
  readonly undoTime?: number;
  readonly stable?: number;
  readonly healthTimeout?: number;
  readonly allowDowngrade?: true;
  readonly undo?: true;
};

const FILE = 'upgrade.json';
const DRY_RUN_PATH = '/apis/skein.io/v1/upgrades?dryRun=All';
/** Generous, because an Upgrade takes minutes for each node and reports its own failures anyway. */
const DEADLINE_SECONDS = 4 * 3600;
/**
 * An undo goes to all sites at once and tolerates any failure. Each site can undo only for a
 * limited time, and the sites where that time has run out must not stop the others.
 */
const UNDO_POLICY = { waves: [], toleratedFailures: '100%' };
/** On an undone Upgrade: the policy from before the undo, as JSON, for the next upgrade. */
const POLICY_ANNOTATION = 'skein.io/former-rollout';

/** Rejects with config-invalid, before the Bundle is written, if the input is invalid. */
export async function upgradeSites(command: Command, paths: readonly string[]): Promise<void> {
  const { name, undo = false, onFailure } = command.opts<Flags>();
  if (paths.length > 0 === undo) throw invalid('give either packages or --undo');
  if (onFailure === 'undo') {
    throw invalid(
      'an older revision does not bring an older version back; after a failure run this with --undo',
    );
  }
  const old = await (await BundleApi.open(command, name)).find();
  const last = old && upgradeIn(old);
  const former = last?.metadata.annotations?.[POLICY_ANNOTATION];
  const policy = former ? (JSON.parse(former) as RolloutPolicy) : old?.spec.rollout;
  await submitBundle(command, name, {
    content: undo ? undoing(last, policy) : await upgrading(command, paths, last),
    rollout: {
      deadlineSeconds: DEADLINE_SECONDS,
      ...policy,
      ...(undo && UNDO_POLICY),
      onFailure: 'Stop',
    },
  });
}

async function upgrading(
  command: Command,
  paths: readonly string[],
  last: Upgrade | undefined,
): Promise<BundleContent> {
  const flags = command.opts<Flags>();
  if (usesKubeconfig(command))
    throw invalid(
      'to upload packages, run this as root on a replica of the hub, without a kubeconfig',
    );
  const { version, files } = await checkPackages(paths, flags.dataDir);
  const packages = await Promise.all(
    files.map(async ({ architecture, path }) => ({ architecture, digest: await digestOf(path) })),
  );
  packages.sort((a, b) => a.architecture.localeCompare(b.architecture));
  // A node installs once for each Upgrade, so another attempt needs another name.
  const goesOn =
    last && !flags.retry && !last.spec.undo && isDeepStrictEqual(last.spec.packages, packages);
  const newName = namePrefixOf(version) + randomBytes(3).toString('hex');
  // A setting that the user did not give is left out of the Upgrade, so the site owns that field. A
  // local "skein upgrade --undo" at the site therefore does not count as drift.
  const settings = {
    soakSeconds: flags.undoTime,
    stableSeconds: flags.stable,
    healthTimeoutSeconds: flags.healthTimeout,
    allowDowngrade: flags.allowDowngrade,
  };
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  const spec = { ...(goesOn && last.spec), packages, ...Object.fromEntries(given) };
  const upgradeNamed = (name: string) => ({
    apiVersion: 'skein.io/v1',
    kind: 'Upgrade',
    metadata: { name },
    spec,
  });
  // A dry run against the hub's API catches an Upgrade that every site's API would refuse.
  await connect(await kubectlFlagsOf(command)).create(DRY_RUN_PATH, upgradeNamed(newName));
  if (!flags.dryRun) await uploadPackages(files, flags.dataDir);
  const text = JSON.stringify(upgradeNamed(goesOn ? last.metadata.name : newName));
  // The dry run has checked the architectures.
  return { files: [{ name: FILE, text }], packages: packages as CarriedPackage[] };
}

/** The content that undoes `last`. It needs no package, as each node has kept its old version. */
function undoing(last: Upgrade | undefined, policy: RolloutPolicy | undefined): BundleContent {
  if (last === undefined) throw invalid('there is no upgrade to undo');
  const annotations = {
    [HUB_UNDO_ANNOTATION]: 'true',
    [POLICY_ANNOTATION]: JSON.stringify(policy),
  };
  const metadata = { ...last.metadata, annotations };
  return {
    files: [
      {
        name: FILE,
        text: JSON.stringify({ ...last, metadata, spec: { ...last.spec, undo: true } }),
      },
    ],
  };
}

function upgradeIn({ metadata, spec }: Bundle): Upgrade {
  const [file, other] = spec.content.files ?? [];
  if (file?.name === FILE && file.text !== undefined && other === undefined)
    return JSON.parse(file.text) as Upgrade;
  throw invalid(`the Bundle ${metadata.name} is no upgrade; choose another name with --name`);
}

async function digestOf(path: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  return `sha256:${hash.digest('hex')}`;
}
