/** Verifies a snapshot and reads its files, in one run of git without the network. */

import { systemClock } from '../../../lib/clock.ts';
import { runYielding, type Steps } from '../../../lib/event-loop/time-budget.ts';
import { CheckoutError, printable } from './checkout-error.ts';
import { Entries, PATH_BYTES_MAX } from './entries.ts';
import { tooLarge } from './git-failure.ts';
import type { Bounds, Limits } from './limits.ts';
import { requireProgram, runGit } from './run-git.ts';
import { invalidSigners, type Signers, signerOf } from './signers.ts';
import { hashOf, type Snapshot } from './snapshot.ts';
import type { Remote } from './types.ts';

export type Unpacked = {
  readonly subject: string;
  readonly signer?: string;
  readonly entries: Entries;
};

const SUBJECT_LENGTH_MAX = 100;
/** The output to allow for each entry: two lines, with a path of the usual length. */
const ENTRY_BYTES = 400;
const REPORT_BYTES_MAX = 8192;

/**
 * Verifies the signature of the tag or the commit. `$1` is the tip, `$2` the commit and `$3` the
 * name of the tag, if a tag is followed. A tag's signature counts only if the signed name is `$3`.
 * Otherwise the signed tag of an old release could be served under the name of a new one.
 */
const VERIFY = `mkdir -m 700 .gnupg
for key in key-*; do
  [ ! -f "$key" ] || gpg --batch --quiet --no-autostart --import "$key" 2>/dev/null ||
    { printf 'bad-key\\0\\0'; exit; }
done
verdict=refused
: >report
if [ "$1" != "$2" ] && [ "$(git cat-file tag "$1" | sed -n 3p)" = "tag $3" ] &&
  git verify-tag --raw "$1" 2>report; then
  verdict=accepted
else
  grep -v 'no signature found' report >tag-report || true
  if git verify-commit --raw "$2" 2>report; then verdict=accepted; else cat tag-report >>report; fi
fi
printf '%s\\0' $verdict
tr -d '\\0' <report | head -c ${REPORT_BYTES_MAX}
printf '\\0'
[ $verdict = accepted ] || exit 0`;

const INDEX = `git index-pack --stdin <commit.pack >/dev/null
rm commit.pack
echo "$2" >"$GIT_DIR/shallow"
[ "$(git rev-parse --verify "$1^{commit}")" = "$2" ]`;

/** Prints the subject, the listing and an empty field, each ended by NUL, and then every file. */
const READ = `git log -1 --format=%s "$2" | tr -d '\\0' | head -c ${4 * SUBJECT_LENGTH_MAX}
printf '\\0'
git ls-tree -r -t -z "$2" >listing
cat listing
printf '\\0'
sed -zn 's/^[0-7]* blob \\([0-9a-f]*\\).*/\\1/p' listing | tr '\\0' '\\n' |
  git cat-file --buffer --batch='%(objectsize)'`;

/** With `signers`, nothing of the commit is read unless one of them has signed. */
export async function unpack(
  { tip, commit, pack }: Snapshot,
  { ref, signers }: { readonly ref: Remote['ref']; readonly signers: Signers | undefined },
  bounds: Bounds,
): Promise<Unpacked> {
  const { limits } = bounds;
  const run = {
    script: (signers ? [INDEX, VERIFY, READ] : [INDEX, READ]).join('\n'),
    args: [tip, commit, ref.kind === 'tag' ? ref.name : ''],
    files: { 'commit.pack': pack, ...(signers && signerFiles(signers)) },
    env: hashOf(tip),
    deadlineMs: limits.localDeadlineMs,
    outputBytesMax: limits.treeBytesMax + limits.entriesMax * ENTRY_BYTES + REPORT_BYTES_MAX,
  };
  const output = new Output(await runGit(run, bounds));
  const what = ref.kind === 'tag' ? `the tag ${ref.name}` : `the commit ${commit.slice(0, 12)}`;
  const signer = signers && readVerdict(output, what);
  const subject = printable(String(output.until('\0')), SUBJECT_LENGTH_MAX);
  const entries = await runYielding(readEntries(output, limits), systemClock);
  return { subject, entries, ...(signer && { signer }) };
}

function signerFiles({ openPgp, ssh }: Signers): Record<string, string | Buffer> {
  if (openPgp.length > 0) requireProgram('gpg');
  if (ssh.length > 0) requireProgram('ssh-keygen');
  const keys = Object.fromEntries(openPgp.map((key, index) => [`key-${index}`, key]));
  return { ...keys, allowed_signers: `${ssh.join('\n')}\n` };
}

function readVerdict(output: Output, what: string): string {
  const [verdict, report] = [String(output.until('\0')), String(output.until('\0'))];
  if (verdict === 'bad-key') throw invalidSigners('gpg cannot read a key in the Secret of signers');
  return signerOf(what, verdict === 'accepted', report);
}

function* readEntries(output: Output, limits: Limits): Steps<Entries> {
  const listing: string[] = [];
  for (let line = output.until('\0'); line.length > 0; line = output.until('\0')) {
    if (listing.push(line.toString('utf8', 0, 2 * PATH_BYTES_MAX)) > limits.entriesMax)
      throw tooLarge(limits);
    yield;
  }
  const entries = new Entries();
  let treeBytes = 0;
  for (const line of listing) {
    const [mode, type] = line.split(' ', 2);
    const path = line.slice(line.indexOf('\t') + 1);
    if (type === 'blob') {
      const content = output.sized();
      treeBytes += content.length;
      if (treeBytes > limits.treeBytesMax) throw tooLarge(limits);
      entries.add(path, { kind: mode === '120000' ? 'link' : 'file', content });
    } else entries.add(path, { kind: type === 'tree' ? 'folder' : 'submodule' });
    yield;
  }
  return entries;
}

/**
 * A cursor in git's output. It throws if the output is cut short, because a missing file would have
 * its objects pruned.
 */
class Output {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  until(separator: string): Buffer {
    return this.#take(this.#bytes.indexOf(separator, this.#offset) - this.#offset);
  }

  /** Reads a line with a length, and returns that many of the following bytes. */
  sized(): Buffer {
    return this.#take(Number(String(this.until('\n'))));
  }

  /** Returns the next `length` bytes, and skips the separator that follows them. */
  #take(length: number): Buffer {
    const start = this.#offset;
    this.#offset += length + 1;
    if (length >= 0 && this.#offset <= this.#bytes.length)
      return this.#bytes.subarray(start, start + length);
    throw new CheckoutError('GitFailed', 'the commit lacks a file', 'run "git fsck" at the server');
  }
}
