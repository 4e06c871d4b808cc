/**
 * Replaces a record that has a short name by one with the full name.
 *
 * CRI lists a short record under the full name, and keeps that name on an image even after the record
 * has moved or gone. CRI takes the name from an image only when a full record is moved away from that
 * image. So the full record is pointed at each outdated image first, and then at the current image.
 */

import { timestampMs } from '@bufbuild/protobuf/wkt';
import { KeyedMutex } from '../../../../../../src/lib/keyed-mutex.ts';
import { Code } from '../../../plugins/grpc-error.ts';
import type { Image as ImageRecord } from '../generated/images.generated.ts';
import { fullName, listImages } from './cri-view.ts';
import { ignoring, type NativeApi, scopeOf } from './native-api.ts';
import { recordOf, TEMPORARY, writeRecords } from './records.ts';
import { shortRecordOf } from './short-record.ts';

/** Serializes the expansions of each name, so that none ends while another points at an old image. */
const expansions = new KeyedMutex();

/**
 * Does nothing if `name` has no short record. That record is deleted last, so the next call completes
 * an interrupted one.
 */
export async function expandShortName(
  api: NativeApi,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  const release = await expansions.take(fullName(name), signal);
  try {
    const short = await shortRecordOf(api.cri, name, signal);
    if (short) await expand(api, short, signal);
  } finally {
    release();
  }
}

async function expand(api: NativeApi, short: ImageRecord, signal: AbortSignal): Promise<void> {
  const { name } = short;
  const full = await recordOf(api, name, signal);
  const isFullNewer = full && !full.labels[TEMPORARY] && changedMs(full) > changedMs(short);
  const { target } = isFullNewer ? full : short;
  if (target === undefined) return;
  const id = (await (await api.contentFiles(signal)).manifestOf(target.digest))?.config?.digest;
  const holders = (await listImages(api.cri, signal)).filter(({ tags }) => tags.includes(name));
  // CRI has not learned of the record yet, or the record is no image for this machine.
  if (id === undefined || !holders.some((holder) => holder.id === id)) return;
  if (isFullNewer) {
    // After an interruption, only the short record tells which image is the current one.
    const change = { image: { name, target }, updateMask: { paths: ['target'] } };
    await api.images.update(change, scopeOf(signal));
  }
  for (const outdated of holders.filter((holder) => holder.id !== id)) {
    const own = (await recordOf(api, outdated.id, signal))?.target;
    if (own === undefined) continue;
    const naming = { id: outdated.id, target: own, names: [name], isTemporary: true };
    await writeRecords(api, naming, signal);
  }
  // containerd 1.7 writes no record of the id when an import replaces a name.
  await writeRecords(api, { id, target, names: [id, name] }, signal);
  const latest = await shortRecordOf(api.cri, name, signal);
  if (latest && latest.target?.digest !== target.digest) {
    // Another import has replaced the short record meanwhile. That import is newer than the full
    // record's image, although the full record was written later.
    await writeRecords(api, { id, target, names: [name], isTemporary: true }, signal);
    return expand(api, latest, signal);
  }
  await api.images.delete({ name }, scopeOf(signal)).catch(ignoring(Code.NotFound));
}

const changedMs = ({ updatedAt }: ImageRecord): number => (updatedAt ? timestampMs(updatedAt) : 0);
