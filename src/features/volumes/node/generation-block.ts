/**
 * Reads and writes the disk block that holds a volume's generation. The block belongs to the file
 * `generation` in the volume's file system, next to the directory that pods see. So it is
 * replicated and restored with the data, and can be read from an image without mounting it.
 */

import { randomUUID } from 'node:crypto';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { scriptOutput } from '../../../../agents/node/common/disk-script.ts';
import { GENERATION_BYTES } from '../../../resources/storage/replicated/limits.ts';
import type {
  Generation,
  PlacedGeneration,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { exportName } from './block-graph.ts';
import { fetchExport } from './fetch-export.ts';
import { shareFile } from './run-files.ts';
import type { Peer } from './steps.ts';

/**
 * Identifies whose generation a block holds. Both fields are needed: a clone inherits the block of
 * its source, and a restored cluster may reuse epoch numbers.
 */
export type Owner = { readonly volumeUid: string; readonly cluster: string };

/** Where to look for a generation of this owner in another node's copy. */
export type Lookup = Owner & { readonly offset: number; readonly signal: AbortSignal };

type Target = Owner & { readonly mountPoint: string; readonly device: string };

const MAGIC = 'skein-generation';

/**
 * Reads with O_DIRECT if possible. The storage daemon's writes bypass the page cache, so a buffered
 * read could return old data.
 */
const READ_BLOCK = `
read_block() {
  set -- if="$1" bs=${GENERATION_BYTES} skip=$2 count=1 status=none
  dd "$@" iflag=direct || dd "$@" || true
}`;

/**
 * Arguments: the file, the loop device, and the line to write. Prints the number of the block. Once
 * the block is known to belong to the file, the script writes it directly on the device, if the
 * kernel allows that. A write through the file causes delayed metadata writes. These would count as
 * activity and trigger the next generation, and so on forever.
 */
const WRITE_SCRIPT = `${READ_BLOCK}
set -e
file=$1 device=$2 line=$3
locate() { filefrag -e -b${GENERATION_BYTES} "$file" | sed -n 's/^ *0: *0[.][.] *0: *\\([0-9]*\\)[.].*/\\1/p'; }
put() { echo "$line" | dd "$@" bs=${GENERATION_BYTES} iflag=fullblock oflag=direct conv=sync,notrunc,fsync status=none; }
holds() { [ -n "$block" ] && read_block $device $block | grep -qaF "$1"; }
block=$(locate 2> /dev/null)
if ! { holds ${MAGIC} && put of=$device seek=$block; }; then
  put of="$file"
  file_call fsync "$(dirname "$file")"
  block=$(locate)
fi
holds "$line" || { echo "$file is not where filefrag says" >&2; exit 1; }
echo $block`;

/** Resolves when `generation` is durable on every copy that the session writes to. */
export async function writeGeneration(
  target: Target,
  generation: Generation,
): Promise<PlacedGeneration> {
  const { epoch, session, count } = generation;
  const line = `${prefixOf(target)}${epoch} ${session} ${count}`;
  const args = [`${target.mountPoint}/generation`, target.device, line];
  const block = await scriptOutput('write the generation', WRITE_SCRIPT, args);
  return { ...generation, offset: Number(block) * GENERATION_BYTES };
}

/** Undefined if the block at `offset` is unreadable, or holds no generation of this owner. */
export async function readGeneration(
  image: string,
  offset: number,
  owner: Owner,
): Promise<Generation | undefined> {
  const args = [image, String(offset / GENERATION_BYTES)];
  const text = await scriptOutput('read the generation', `${READ_BLOCK}\nread_block "$@"`, args);
  return parse(text, owner);
}

/**
 * The generation in the copy of `peer`. Rejects if the copy cannot be read. `directory` is the
 * session's run directory.
 */
export async function fetchGeneration(
  peer: Peer,
  directory: string,
  { offset, signal, ...owner }: Lookup,
): Promise<Generation | undefined> {
  const block = join(directory, `generation-${randomUUID()}`);
  const range = { offset, size: GENERATION_BYTES };
  const name = exportName('live', peer.receiver.sizeBytes);
  try {
    await shareFile(block, '\0'.repeat(GENERATION_BYTES));
    await fetchExport(peer, block, { directory, exportName: name, range, signal });
    return parse(await readFile(block, 'utf8'), owner);
  } finally {
    await rm(block, { force: true });
  }
}

function parse(text: string, owner: Owner): Generation | undefined {
  const prefix = prefixOf(owner);
  const [, epoch, session, count] =
    /^(\d{1,9}) (\S+) (\d+)\n/.exec(text.slice(prefix.length)) ?? [];
  if (!text.startsWith(prefix) || session === undefined) return undefined;
  return { epoch: Number(epoch), session, count: Number(count) };
}

function prefixOf({ volumeUid, cluster }: Owner): string {
  return `${MAGIC} ${cluster} ${volumeUid} `;
}
