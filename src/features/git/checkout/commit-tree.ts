/** Serves the files of a commit. It never returns ciphertext or a Git LFS pointer as content. */

import { MANIFEST } from '../../../../agents/common/manifests/read/file-names.ts';
import {
  FILE_BYTES_MAX,
  type TreeEntry,
} from '../../../../agents/common/manifests/read/file-source.ts';
import { fileTree } from '../../../../agents/common/manifests/read/file-tree.ts';
import { type SecretWords, secretWordsOf } from '../../../extension/secrecy/secret-words.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runYielding, type Steps, TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { CheckoutError } from './checkout-error.ts';
import { hasCiphertext, isEncrypted } from './ciphertext.ts';
import { decrypt, strayCiphertext } from './decrypt.ts';
import type { Entries, File, Folder } from './entries.ts';
import { fileTooLarge } from './git-failure.ts';
import { kustomize } from './kustomize.ts';
import type { Bounds } from './limits.ts';
import type { CommitTree } from './types.ts';

type Decrypted = { readonly plaintext: Buffer; readonly words: SecretWords };

const LFS_POINTER = Buffer.from('version https://git-lfs.github.com/spec/');

/** `ageKeys` is from `readAgeKeys`. */
export function commitTree(
  entries: Entries,
  ageKeys: string | undefined,
  bounds: Bounds,
): CommitTree {
  const plaintexts = new Map<File, Promise<Decrypted>>();
  const secretWords = new Set<string>();
  // A caller's loop over files in memory would otherwise never let the event loop run.
  const timeBudget = new TimeBudget(systemClock);

  async function stored({ path, content }: File): Promise<Buffer> {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    if (content.length > FILE_BYTES_MAX) throw fileTooLarge(path, FILE_BYTES_MAX);
    if (content.subarray(0, LFS_POINTER.length).equals(LFS_POINTER))
      throw new CheckoutError(
        'InvalidContent',
        `${path} is kept in Git LFS`,
        'commit the file itself',
      );
    return content;
  }

  async function open(file: File): Promise<Buffer> {
    const content = await stored(file);
    if (!isEncrypted(file.path, content)) return content;
    const { decryptedFilesMax, secretWordsMax } = bounds.limits;
    if (!plaintexts.has(file) && plaintexts.size >= decryptedFilesMax) {
      const problem = `more than ${decryptedFilesMax} encrypted files are in use`;
      throw new CheckoutError('TooLarge', problem, 'put several Secrets into one file');
    }
    const decrypted = plaintexts.get(file) ?? decryptWithWords(file);
    plaintexts.set(file, decrypted);
    const { plaintext, words } = await decrypted;
    for (const word of words) {
      if (secretWords.add(word).size <= secretWordsMax) continue;
      const problem = `the encrypted files of one folder have more than ${secretWordsMax} words`;
      throw new CheckoutError('TooLarge', problem, 'encrypt only the values that are secret');
    }
    return plaintext;
  }

  async function decryptWithWords(file: File): Promise<Decrypted> {
    const plaintext = await decrypt(file, ageKeys, bounds);
    const words = await runYielding(secretWordsOf(plaintext, file.content), systemClock);
    return { plaintext, words };
  }

  function folderAt(path: string): Folder {
    const found = entries.find(path);
    if (found?.kind === 'folder') return found;
    throw missing('folder', path);
  }

  function fileAt(path: string): File {
    const found = entries.find(path);
    if (found?.kind === 'file') return found;
    throw missing('file', path);
  }

  const tree = fileTree({
    top: '.',
    async find(path) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const found = entries.find(path);
      return found && { isFolder: found.kind === 'folder', realPath: found.path };
    },
    async list(path) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      return runYielding(listOf(folderAt(path), entries), systemClock);
    },
    async read(path) {
      const content = await open(fileAt(path));
      if (MANIFEST.test(path) && hasCiphertext(content)) throw strayCiphertext(path);
      return content;
    },
    readStored: async (path) => stored(fileAt(path)),
    async runKustomize(inputs) {
      const output = await kustomize(inputs, { entries, folderAt, fileAt, open }, bounds);
      if (hasCiphertext(output)) throw strayCiphertext(`the build of ${inputs.folder}`);
      return output;
    },
  });

  return {
    ...tree,
    // The reader adds a file's name to the error of the source, but a CheckoutError has it already.
    kustomize: (path) =>
      tree.kustomize(path).catch((error: Error) => {
        throw error.cause instanceof CheckoutError ? error.cause : error;
      }),
    kindOf: (path) => entries.find(path)?.kind,
    takeSecretWords() {
      const words = [...secretWords].sort();
      secretWords.clear();
      return words;
    },
  };
}

function* listOf({ path, children }: Folder, entries: Entries): Steps<TreeEntry[]> {
  const listed: TreeEntry[] = [];
  for (const name of [...children.keys()].sort()) {
    const found = entries.tryFind(`${path}/${name}`);
    if (found instanceof CheckoutError)
      listed.push({ name, isFolder: children.get(name)?.kind !== 'link', problem: found.message });
    else if (found?.kind === 'folder') listed.push({ name, isFolder: true, realPath: found.path });
    else listed.push({ name, isFolder: false });
    yield;
  }
  return listed;
}

const missing = (kind: string, path: string): CheckoutError =>
  new CheckoutError(
    'InvalidContent',
    `the commit has no ${kind} ${path}`,
    'push it, or correct the path',
  );
