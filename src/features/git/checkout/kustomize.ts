/** Builds a kustomization of a commit in the sandbox, without the network, plugins or other programs. */

import { posix } from 'node:path';
import { describeFailure, findKustomize } from '../../../../agents/node/manifests/builder.ts';
import { KUSTOMIZATION_NAMES, pathsIn } from '../../../../agents/node/manifests/kustomizations.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runYielding, type Steps } from '../../../lib/event-loop/time-budget.ts';
import { runInSandbox, SandboxError, type SandboxFile } from '../../../lib/linux/sandbox.ts';
import { CheckoutError } from './checkout-error.ts';
import type { Entries, File, Folder } from './entries.ts';
import { fileTooLarge, tooLarge, tooSlow } from './git-failure.ts';
import { type Bounds, type Limits, MIB } from './limits.ts';
import { missingProgram } from './run-git.ts';

export type KustomizeSource = {
  readonly entries: Entries;
  /** Returns the plaintext. */
  readonly open: (file: File) => Promise<Buffer>;
};

type Inputs = {
  /** The folders of the kustomization and of its bases. kustomize reads no file outside them. */
  readonly folders: Set<Folder>;
  /** The files that these kustomizations name. */
  readonly named: Set<File>;
  /**
   * By path, why something that the kustomizations name cannot be provided. Not every such field is
   * really a path, so an entry is reported only if kustomize fails and mentions it.
   */
  readonly faults: Map<string, CheckoutError>;
};

const ROOT = '/work/tree';
const REMOTE = /^(\w+:\/\/|git::|[\w.-]+@[\w.-]+:|(github|gitlab)\.com[/:]|bitbucket\.org\/)/;
const FEATURES_OFF =
  /must specify --enable-helm|external plugins disabled|unable to (load|find) .{0,20}plugin/i;
const KUSTOMIZATION_BYTES_MAX = MIB;
const COMPLAINT_LENGTH_MAX = 8192;

/** Returns the objects as YAML. */
export async function kustomize(
  folder: Folder,
  source: KustomizeSource,
  { limits, signal }: Bounds,
): Promise<Buffer> {
  const program = findKustomize();
  if (!program) throw missingProgram('kustomize', 'put its binary at /usr/local/bin/kustomize');
  const inputs = await runYielding(inputsOf(folder, source.entries), systemClock);
  const plaintexts = new Map<File, Buffer>();
  // Decrypt only the files that a kustomization names. Others may be encrypted for another cluster.
  for (const file of inputs.named) plaintexts.set(file, await source.open(file));
  const given = { folders: inputs.folders, plaintexts };
  const files = await runYielding(filesOf(given, source.entries, limits), systemClock);
  const name = posix.basename(program.path);
  const run = {
    // Without a PATH, kustomize cannot run git to clone a base, not even one within the commit.
    command: ['env', 'PATH=/none', `/${name}`, program.verb, posix.join(ROOT, folder.path)],
    programs: { [name]: program.path },
    files,
    deadlineMs: limits.localDeadlineMs,
  };
  try {
    const output = await runInSandbox(run, signal);
    // Empty output becomes a comment, because an empty manifest counts as damaged. Copying the
    // output lets the sandbox's buffer be freed.
    return Buffer.from(output.length > 0 ? output : '# none');
  } catch (error) {
    if (!(error instanceof SandboxError)) throw error;
    const hasSecrets = plaintexts.entries().some(([file, text]) => text !== file.content);
    throw failureOf(error, { path: folder.path, faults: inputs.faults, hasSecrets });
  }
}

function* inputsOf(top: Folder, entries: Entries): Steps<Inputs> {
  const inputs: Inputs = { folders: new Set([top]), named: new Set(), faults: new Map() };
  for (const folder of inputs.folders) {
    for (const name of KUSTOMIZATION_NAMES) {
      const file = entries.find(`${folder.path}/${name}`);
      if (file?.kind !== 'file') continue;
      if (file.content.length > KUSTOMIZATION_BYTES_MAX)
        throw fileTooLarge(file.path, KUSTOMIZATION_BYTES_MAX);
      inputs.named.add(file);
      for (const path of pathsIn(file.content)) {
        const found = REMOTE.test(path)
          ? remoteBase(file)
          : entries.tryFind(posix.isAbsolute(path) ? path : posix.join(folder.path, path));
        if (found instanceof CheckoutError) inputs.faults.set(path, found);
        else if (found?.kind === 'folder') inputs.folders.add(found);
        else if (found) inputs.named.add(found);
        yield;
      }
    }
    yield;
  }
  return inputs;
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
function remoteBase({ path }: File): CheckoutError {
  const remedy = 'commit a copy, or follow that repository with a GitRepository of its own';
  return new CheckoutError('BuildFailed', `${path} names a remote base or file`, remedy);
}

function failureOf(
  error: SandboxError,
  build: { readonly path: string; readonly faults: Inputs['faults']; readonly hasSecrets: boolean },
): CheckoutError {
  const { path, faults, hasSecrets } = build;
  if (error.limit === 'time') return tooSlow(`kustomize has not built ${path}`);
  if (error.limit === 'output')
    return new CheckoutError('TooLarge', `${path} builds to more than 16 MiB`, 'split it');
  const complaint = error.message.slice(0, COMPLAINT_LENGTH_MAX);
  for (const [name, fault] of faults) if (complaint.includes(name)) return fault;
  if (FEATURES_OFF.test(complaint))
    return new CheckoutError(
      'BuildFailed',
      `${path} needs a plugin of kustomize or helmCharts, and neither is run`,
      'use a HelmChart for a chart, and list files of SOPS as plain resources',
    );
  const problem = hasSecrets
    ? `kustomize cannot build ${path}, and its message might quote a decrypted file`
    : `${path}: ${describeFailure(complaint.replaceAll(`${ROOT}/`, ''))}`;
  return new CheckoutError('BuildFailed', problem, `run "kubectl kustomize" in a clone to see all`);
}
