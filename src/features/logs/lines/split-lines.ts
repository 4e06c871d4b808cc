/** Cuts a stream of bytes into lines. */

const NEWLINE = 0x0a;
/** The input size of one batch. The consumer handles a batch without yielding to the event loop. */
const BLOCK_BYTES = 64 * 1024;

/**
 * Yields batches of lines without their newlines. A line longer than `bytesMax` may lose its start,
 * which bounds the memory.
 */
export async function* splitLines(
  chunks: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<string[], void> {
  let begun: Uint8Array[] = [];
  let begunBytes = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += BLOCK_BYTES) {
      const block = chunk.subarray(at, at + BLOCK_BYTES);
      const end = block.lastIndexOf(NEWLINE);
      if (end >= 0) yield `${Buffer.concat([...begun, block.subarray(0, end)])}`.split('\n');
      if (end >= 0 || begunBytes > bytesMax) [begun, begunBytes] = [[], 0];
      begun.push(block.subarray(end + 1));
      begunBytes += block.length - end - 1;
    }
  }
}
