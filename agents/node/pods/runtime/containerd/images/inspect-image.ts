/** Finds an image by name or id, and first gives it the full names without which CRI cannot run it. */

import type { Clock } from '../../../../../../src/lib/clock.ts';
import { type Cri, call } from '../cri.ts';
import { fullName, type InspectedImage, imageStatus, isStandIn } from './cri-view.ts';
import { shortRecordOf } from './short-record.ts';

type Deps = { readonly cri: Cri; readonly clock: Clock };

/** The image with this name or id, also if it is the stand-in. */
export async function inspectImage(
  deps: Deps,
  name: string,
  signal: AbortSignal,
): Promise<InspectedImage | undefined> {
  await expand(deps, [name], signal);
  const image = await imageStatus(deps.cri, name, signal);
  const others = image?.tags.filter((tag) => fullName(tag) !== fullName(name)) ?? [];
  return (await expand(deps, others, signal)) ? imageStatus(deps.cri, name, signal) : image;
}

/** As `inspectImage`, but pods and peers never get the stand-in in place of the real image. */
export async function findImage(
  deps: Deps,
  name: string,
  signal: AbortSignal,
): Promise<InspectedImage | undefined> {
  const image = await inspectImage(deps, name, signal);
  return image && !isStandIn(image) ? image : undefined;
}

/** Returns true if one of the names had a short record. */
async function expand(
  { cri, clock }: Deps,
  names: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  let hasFound = false;
  for (const name of names) {
    if ((await shortRecordOf(cri, name, signal)) === undefined) continue;
    const { NativeApi } = await import('./native-api.ts');
    const { expandShortName } = await import('./short-names.ts');
    await call(`naming image ${name}`, signal, () =>
      expandShortName(new NativeApi(cri, clock), name, signal),
    );
    hasFound = true;
  }
  return hasFound;
}
