/** Writes blobs to containerd's content store. */

import { createHash, randomUUID } from 'node:crypto';
import { Code } from '../../../plugins/grpc-error.ts';
import { WriteAction } from '../generated/content.generated.ts';
import { ignoring, type Lease, type NativeApi } from './native-api.ts';

export type Written = { readonly digest: string; readonly size: bigint };

/** containerd answers each message, so small chunks are joined. */
const MESSAGE_BYTES = 512 * 1024;

/** Stores the chunks as one blob, which the lease keeps. Rejects also with the error of `chunks`. */
export async function writeContent(
  api: NativeApi,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  lease: Lease,
): Promise<Written> {
  const ref = `skein-${randomUUID()}`;
  let written: Written | undefined;
  let failure: unknown;
  async function* requests() {
    const hash = createHash('sha256');
    let offset = 0n;
    try {
      for await (const data of joined(chunks)) {
        hash.update(data);
        yield { action: WriteAction.WRITE, ref, offset, data };
        offset += BigInt(data.length);
      }
      written = { digest: `sha256:${hash.digest('hex')}`, size: offset };
      // If containerd has the blob already, it refuses the commit and does not lease the blob. Its
      // garbage collection could then delete that blob before the image refers to it.
      const resource = { id: written.digest, type: 'content' };
      await api.leases.addResource({ id: lease.id, resource }, lease);
    } catch (error) {
      failure = error;
      return;
    }
    yield { action: WriteAction.COMMIT, ref, offset, total: offset, expected: written.digest };
  }
  const send = async () => {
    for await (const _answer of api.content.write(requests(), lease));
  };
  await send()
    .catch(ignoring(Code.AlreadyExists))
    .catch((error: unknown) => {
      failure ??= error;
    });
  if (failure !== undefined || written === undefined) throw failure;
  return written;
}

/** Adds labels to a blob. A label `containerd.io/gc.ref.*` keeps what its value names. */
export async function labelContent(
  api: NativeApi,
  info: { readonly digest: string; readonly labels: Record<string, string> },
  lease: Lease,
): Promise<void> {
  const paths = Object.keys(info.labels).map((key) => `labels.${key}`);
  await api.content.update({ info, updateMask: { paths } }, lease);
}

async function* joined(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  let parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += MESSAGE_BYTES) {
      const part = chunk.subarray(at, at + MESSAGE_BYTES);
      parts.push(part);
      bytes += part.length;
      if (bytes < MESSAGE_BYTES) continue;
      yield Buffer.concat(parts);
      [parts, bytes] = [[], 0];
    }
  }
  if (bytes > 0) yield Buffer.concat(parts);
}
