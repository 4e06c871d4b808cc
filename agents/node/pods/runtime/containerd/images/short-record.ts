/**
 * `ctr images import` stores a name such as `app:1` as the archive spells it. CRI lists such an
 * image, but can neither find it by that name nor run it.
 */

import { CRI_NAMESPACE, type Cri, callUnlessAbsent } from '../cri.ts';
import { type Image as ImageRecord, Images } from '../generated/images.generated.ts';
import { fullName, shortName } from './cri-view.ts';

/** containerd's record under the short form of `name`; undefined if there is none. */
export async function shortRecordOf(
  cri: Cri,
  name: string,
  signal: AbortSignal,
): Promise<ImageRecord | undefined> {
  const short = shortName(fullName(name));
  if (short === fullName(name)) return undefined;
  const answer = await callUnlessAbsent(`inspecting image ${name}`, signal, (options) =>
    cri.client(Images).get({ name: short }, { ...options, headers: CRI_NAMESPACE }),
  );
  return answer?.image;
}
