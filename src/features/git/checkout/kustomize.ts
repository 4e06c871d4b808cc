/** Builds a kustomization of a commit in the sandbox, without the network, plugins or other programs. */

import { posix } from 'node:path';
import type { KustomizationInputs } from '../../../../agents/common/manifests/read/file-source.ts';
import {
  describeFailure,
  findKustomize,
  NEEDS_PLUGIN,
  needsPlugin,
} from '../../../../agents/common/manifests/read/kustomize-program.ts';
import { runInSandbox, SandboxError, type SandboxFile } from '../../../extension/sandbox.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runYielding, type Steps } from '../../../lib/event-loop/time-budget.ts';
import { CheckoutError } from './checkout-error.ts';
import type { Entries, File, Folder } from './entries.ts';
import { tooLarge, tooSlow } from './git-failure.ts';
import type { Bounds, Limits } from './limits.ts';
import { missingProgram } from './run-git.ts';

export type KustomizeSource = {
  readonly entries: Entries;
  readonly folderAt: (path: string) => Folder;
  readonly fileAt: (path: string) => File;
  /** Returns the plaintext. */
  readonly open: (file: File) => Promise<Buffer>;
};

const ROOT = '/work/tree';
const COMPLAINT_LENGTH_MAX = 8192;

/** Returns the objects as YAML. */
export async function kustomize(
  inputs: KustomizationInputs,
  source: KustomizeSource,
  { limits, signal }: Bounds,
): Promise<Buffer> {
  const program = findKustomize();
  if (!program) throw missingProgram('kustomize', 'put its binary at /usr/local/bin/kustomize');
  const plaintexts = new Map<File, Buffer>();
  // Decrypt only the files that a kustomization names. Others may be encrypted for another cluster.
  for (const file of inputs.files.keys().map(source.fileAt))
    plaintexts.set(file, await source.open(file));
  const given = { folders: new Set(inputs.folders.values().map(source.folderAt)), plaintexts };
  const files = await runYielding(filesOf(given, source.entries, limits), systemClock);
  const name = posix.basename(program.path);
  const run = {
    // Without a PATH, kustomize cannot run git to clone a base, not even one within the commit.
    command: ['env', 'PATH=/none', `/${name}`, program.verb, posix.join(ROOT, inputs.folder)],
    programs: { [name]: program.path },
    files,
    deadlineMs: limits.localDeadlineMs,
  };
  try {
    // Copying the output lets the sandbox's buffer be freed.
    return Buffer.from(await runInSandbox(run, signal));
  } catch (error) {
    if (!(error instanceof SandboxError)) throw error;
    const hasSecrets = plaintexts.entries().some(([file, text]) => text !== file.content);
    throw failureOf(error, inputs, hasSecrets);
  }
}

/**
 * Returns the files for the sandbox, by path. A link to a file becomes a copy, because kustomize
 * refuses a link that leads out of its folder.
 */
function* filesOf(
  given: { readonly folders: ReadonlySet<Folder>; readonly plaintexts: ReadonlyMap<File, Buffer> },
  entries: Entries,
  limits: Limits,
): Steps<Map<string, SandboxFile>> {
  const files = new Map<string, SandboxFile>();
  const folders = new Set(given.folders);
  let bytes = 0;
  for (const folder of folders) {
    for (const child of folder.children.values()) {
      yield;
      const target = child.kind === 'link' ? entries.tryFind(child.path) : child;
      if (child.kind === 'folder') folders.add(child);
      if (target instanceof CheckoutError || target?.kind !== 'file') continue;
      files.set(`tree/${child.path}`, given.plaintexts.get(target) ?? target.content);
      bytes += target.content.length;
      if (bytes > limits.treeBytesMax) throw tooLarge(limits);
    }
  }
  // Also add named files outside the folders, so that kustomize says why it refuses them instead of
  // reporting them as missing.
  for (const [{ path }, plaintext] of given.plaintexts) files.set(`tree/${path}`, plaintext);
  for (const link of entries.links) {
    yield;
    const target = entries.tryFind(link);
    if (target instanceof CheckoutError || target?.kind !== 'folder') continue;
    files.set(`tree/${link}`, { linkTo: `${ROOT}/${target.path}` });
  }
  return files;
}

/** The error for a remote base. It does not quote the URL, which may hold a token. */
function remoteBase(path: string): CheckoutError {
  const remedy = 'commit a copy, or follow that repository with a GitRepository of its own';
  return new CheckoutError('BuildFailed', `${path} names a remote base or file`, remedy);
}

function failureOf(
  error: SandboxError,
  { folder: path, faults, remotes }: KustomizationInputs,
  hasSecrets: boolean,
): CheckoutError {
  if (error.limit === 'time') return tooSlow(`kustomize has not built ${path}`);
  if (error.limit === 'output')
    return new CheckoutError('TooLarge', `${path} builds to more than 16 MiB`, 'split it');
  const complaint = error.message.slice(0, COMPLAINT_LENGTH_MAX);
  for (const [url, file] of remotes) if (complaint.includes(url)) return remoteBase(file);
  for (const [name, fault] of faults)
    if (complaint.includes(name) && fault instanceof CheckoutError) return fault;
  if (needsPlugin(complaint))
    return new CheckoutError('BuildFailed', `${path} ${NEEDS_PLUGIN.problem}`, NEEDS_PLUGIN.remedy);
  const problem = hasSecrets
    ? `kustomize cannot build ${path}, and its message might quote a decrypted file`
    : `${path}: ${describeFailure(complaint.replaceAll(`${ROOT}/`, ''))}`;
  return new CheckoutError(
    'BuildFailed',
    problem,
    `run "kubectl kustomize" in a clone to see the whole message`,
  );
}
