/** Reads and writes files of a container with its own programs. Paths are absolute. */

import type { Target } from './containers.tsx';
import { execute } from './exec.ts';

export type Entry = { readonly name: string; readonly type: 'directory' | 'file' | 'other' };

/** The size limit for transfers, which are held in the browser's memory. */
const FILE_BYTES_MAX = 64 * 2 ** 20;
const TOO_LARGE = `Files over ${FILE_BYTES_MAX / 2 ** 20} MiB need kubectl cp.`;

const LIST = `cd "$1" || exit
for name in * .[!.]* ..?*; do
  if [ -d "$name" ]; then type=directory; elif [ -f "$name" ]; then type=file
  elif [ -e "$name" ] || [ -L "$name" ]; then type=other; else continue; fi
  printf '%s/%s\\0' $type "$name"
done`;
const READ = 'head -c "$2" < "$1"';
/**
 * Writes a temporary file and renames it. An existing file is first copied with `cp -p`, so that
 * its mode and owner are preserved.
 */
const WRITE = `new=$1.upload-$$
trap 'rm -f "$new"' EXIT HUP
if [ -d "$1" ]; then echo "$1 is a directory" >&2; exit 1; fi
{ [ ! -f "$1" ] || cp -p "$1" "$new"; } && head -c "$2" > "$new" &&
  [ "$(wc -c < "$new")" -eq "$2" ] && mv -f "$new" "$1"`;

/** Lists a directory, with subdirectories first. */
export async function listDirectory(target: Target, path: string): Promise<Entry[]> {
  const text = await (await run(target, [LIST, path])).text();
  const entries = text.split('\0').flatMap((item) => {
    const [type, name] = item.split('/');
    return name === undefined ? [] : [{ name, type } as Entry];
  });
  const rank = ({ type }: Entry) => Number(type !== 'directory');
  return entries.sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
}

/** The first `bytes` of a file. */
export function readStart(target: Target, path: string, bytes: number): Promise<Blob> {
  return run(target, [READ, path, String(bytes)]);
}

/** Reads a whole file. Rejects if it is larger than FILE_BYTES_MAX. */
export function readFile(target: Target, path: string): Promise<Blob> {
  return readStart(target, path, FILE_BYTES_MAX + 1);
}

/** Replaces the file in one step, or not at all. */
export async function writeFile(target: Target, path: string, content: Blob): Promise<void> {
  if (content.size > FILE_BYTES_MAX) throw new Error(TOO_LARGE);
  const input = new Uint8Array(await content.arrayBuffer());
  await run(target, [WRITE, path, String(content.size)], input);
}

/** Resolves with a script's output; rejects with its error output. */
async function run(
  target: Target,
  [script, ...args]: readonly [string, ...string[]],
  input?: Uint8Array,
): Promise<Blob> {
  const output: Uint8Array<ArrayBuffer>[] = [];
  const errors: Uint8Array<ArrayBuffer>[] = [];
  let bytes = 0;
  const execution = execute(target, ['sh', '-c', script, 'sh', ...args], {
    tty: false,
    onOutput(data, isError) {
      bytes += data.length;
      if (bytes > FILE_BYTES_MAX) execution.close();
      else (isError ? errors : output).push(data);
    },
  });
  if (input !== undefined) execution.write(input);
  const code = await execution.ended.catch((error: unknown) => {
    if (bytes <= FILE_BYTES_MAX) throw error;
  });
  if (bytes > FILE_BYTES_MAX) throw new Error(TOO_LARGE);
  if (code === 0) return new Blob(output);
  const said = await new Blob(errors.length > 0 ? errors : output.slice(0, 1)).text();
  throw new Error(said.trim() || `The container's shell has ended with the exit code ${code}.`);
}
