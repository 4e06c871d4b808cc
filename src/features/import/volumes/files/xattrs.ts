/**
 * Extended attributes, which include ACLs and file capabilities. A small program, xattrs.c, reads
 * and writes them in the helper pods, since busybox cannot.
 */

import { escapeControls } from '../../../../cli/output.ts';
import { shellQuote } from '../../../../lib/shell-quote.ts';
import type { Pair } from './entries.ts';
import { askScript, failureIn, type Volume } from './run-script.ts';
import { XATTRS_PROGRAMS } from './xattrs-programs.ts';

/** The attributes in which a copy differs from its source. */
export type LostXattrs = {
  /** The number of files and folders. */
  readonly paths: number;
  /** The first of those paths, fit for printing. */
  readonly first: string;
  /** The names of the attributes, fit for printing. At most NAMES_MAX. */
  readonly names: readonly string[];
};

const NAMES_MAX = 5;

/**
 * Puts the program into the volume's scratch folder. Returns the volume with `xattrs` set, or
 * without if the program does not run there, as on another processor or a `noexec` mount.
 */
export async function withXattrs(volume: Volume, signal: AbortSignal): Promise<Volume> {
  const xattrs = shellQuote(`${volume.scratch}/xattrs`);
  const cases = Object.entries(XATTRS_PROGRAMS).map(
    ([machine, program]) => `${machine}*) program='${program}';;`,
  );
  const script = `case $(busybox uname -m) in ${cases.join('\n')} *) program=;; esac
    { [ -n "$program" ] && echo "$program" | busybox base64 -d >${xattrs} &&
      busybox chmod 700 ${xattrs} && ${xattrs} </dev/null; } 2>/dev/null && echo yes || echo no`;
  const answer = await askScript(volume, script, { signal });
  if (!/^(yes|no)\n$/.test(answer)) throw failureIn(volume.title, '');
  return answer === 'yes\n' ? { ...volume, xattrs } : volume;
}

/** Compares the attributes of the paths that both sides have. Undefined if they are equal. */
export async function lostXattrsOf(pairs: AsyncIterable<Pair>): Promise<LostXattrs | undefined> {
  const printable = (bytes: Buffer) => escapeControls(bytes.toString());
  const names = new Set<string>();
  let [paths, first] = [0, ''];
  for await (const { path, wanted, present } of pairs) {
    if (!wanted || !present || wanted.xattrs === present.xattrs) continue;
    if (paths++ === 0) first = printable(Buffer.from(`/${path}`, 'latin1'));
    const [ofSource, ofCopy] = [wanted.xattrs.split(','), present.xattrs.split(',')];
    for (const one of new Set(ofSource).symmetricDifference(new Set(ofCopy)))
      if (names.size < NAMES_MAX) names.add(printable(Buffer.from(one.replace(/=.*/, ''), 'hex')));
  }
  return paths === 0 ? undefined : { paths, first, names: [...names] };
}
