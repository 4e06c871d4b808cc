/** Reads and renders a folder of a local repository with the code of a GitRepository. */

import { execFileSync } from 'node:child_process';
import { gunzipSync } from 'node:zlib';
import { decodeDocument } from '../../../src/extension/object-api-port.ts';
import { partsBySite, render } from '../../../src/features/fleet/index.ts';
import { remoteReleaseOf } from '../../../src/features/fleet/kinds/remote-chart.ts';
import { commitTree } from '../../../src/features/git/checkout/commit-tree.ts';
import type { Folder as TreeFolder } from '../../../src/features/git/checkout/entries.ts';
import { LIMITS } from '../../../src/features/git/checkout/limits.ts';
import type { CommitTree } from '../../../src/features/git/checkout/types.ts';
import { unpack } from '../../../src/features/git/checkout/unpack.ts';
import { readCommit } from '../../../src/features/git/cluster/fetch/read-commit.ts';
import type { Folder } from '../../../src/features/git/cluster/folder-store.ts';
import type { GitRepository } from '../../../src/features/git/kinds/git-repository.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { TimeBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { parseJson } from '../../../src/lib/exact-json.ts';
import type { Files } from './deployed-folders.ts';

export type Head = { readonly commit: string; readonly files: Files; openTree(): CommitTree };

export type Verdict = {
  /** `excluded` if the folder is refused because it needs the network, a plugin or a key. */
  readonly outcome: 'accepted' | 'refused' | 'excluded';
  /** The reason of a refusal, or else the warnings. */
  readonly details: readonly string[];
};

const NEEDS_MORE =
  /names a remote base|needs a plugin of kustomize|is not in charts\/|is encrypted with SOPS/;
const bounds = { limits: LIMITS, signal: new AbortController().signal };

/** Rejects with a CheckoutError if the commit exceeds a GitRepository's limits. */
export async function openHead(directory: string): Promise<Head> {
  const git = (input: string, ...args: string[]) =>
    execFileSync('git', ['-C', directory, ...args], { input, maxBuffer: 2 ** 30 });
  const commit = String(git('', 'rev-parse', 'HEAD')).trim();
  const objects = String(git('', 'rev-list', '--objects', '--no-walk', commit));
  const pack = git(objects, 'pack-objects', '--quiet', '--stdout');
  const { entries } = await unpack(
    { tip: commit, commit, pack },
    { ref: { kind: 'branch', name: 'HEAD' }, signers: undefined },
    bounds,
  );
  const files = new Map<string, Buffer>();
  const folders = [entries.find('.') as TreeFolder];
  for (const { children } of folders)
    for (const child of children.values()) {
      if (child.kind === 'folder') folders.push(child);
      if (child.kind === 'file') files.set(child.path, child.content);
    }
  return { commit, files, openTree: () => commitTree(entries, undefined, bounds) };
}

/** Judges the folder as the only entry of `spec.paths`. */
export async function judgeFolder(tree: CommitTree, path: string): Promise<Verdict> {
  const spec: Partial<GitRepository['spec']> = { paths: [path] };
  const repository = { metadata: { name: 'app', namespace: 'default' }, spec };
  try {
    const details: string[] = [];
    for (const { bytes } of await readCommit(repository as GitRepository, tree, bounds.signal)) {
      const folder = parseJson(String(gunzipSync(bytes))) as Folder;
      await renderForSites(folder);
      if (remoteReleaseOf(folder.spec.content)) details.push('(its chart was not downloaded)');
      details.push(...folder.warnings);
    }
    return { outcome: 'accepted', details };
  } catch (error) {
    const message = messageOf(error);
    return { outcome: NEEDS_MORE.test(message) ? 'excluded' : 'refused', details: [message] };
  }
}

/**
 * Renders the folder for a site without labels, and for a site that matches each overlay. A site
 * label that a placeholder refers to gets a sample value, because real sites would have that label.
 */
async function renderForSites({ name: bundle, spec }: Folder): Promise<void> {
  const asked = JSON.stringify(spec).match(/(?<=\$\{fleet\.site\.labels\.)[\w./-]+/g) ?? [];
  const samples = Object.fromEntries(asked.map((label) => [label, 'sample']));
  for (const chosen of [undefined, ...(spec.overlays ?? [])]) {
    const labels = chosen?.selector?.matchLabels ?? {};
    const site = { name: chosen?.sites?.[0] ?? 'local', labels };
    const { overlay, values, content } = partsBySite(spec)(site);
    if (overlay?.skip) continue;
    const release = { replicas: [], deadlineSeconds: 600, keepFailed: false };
    const inputs = { site: { ...site, labels: { ...samples, ...labels } }, values };
    const { flaw } = await render(
      { bundle, release, content, inputs, isAdministrator: true },
      { decode: decodeDocument, stored: () => undefined },
      new TimeBudget(systemClock),
    );
    if (flaw !== undefined) throw new Error(flaw);
  }
}
