/** Makes pause images from the node's busybox, so that pods start without any registry. */

import { ARCHITECTURE } from '../../../../../../src/lib/architecture.ts';
import { busyboxTar } from '../../sandbox-image.ts';
import { STAND_IN_NAME } from './cri-view.ts';
import { nameImage } from './naming.ts';
import type { NativeApi } from './native-api.ts';
import { recordOf } from './records.ts';
import { LAYER_TYPE, storeImage } from './store-image.ts';
import { writeContent } from './write-content.ts';

/**
 * The stand-in's program: one process that never wakes by itself. The shell reads from a pipe that it
 * also holds open for writing: that of the empty here-document. The trap for SIGCHLD interrupts the
 * read, after which the shell reaps the orphans of a pod with shareProcessNamespace.
 */
const PAUSE_SCRIPT = [
  "trap 'exit 0' TERM INT",
  'trap : CHLD',
  'exec 3<<END',
  'END',
  'exec <>/proc/self/fd/3',
  'while :; do read _; done',
].join('\n');

/** As that of Kubernetes' pause image. */
const PAUSE_USER = '65535:65535';

/** Makes Skein's own image, which has no command, as on Docker. */
export function makeBusyboxImage(api: NativeApi, name: string, signal: AbortSignal): Promise<void> {
  return makeImage(api, { names: [name], settings: {}, isPinned: false }, signal);
}

/** Makes the stand-in for containerd's sandbox image `name`. */
export function makeStandIn(api: NativeApi, name: string, signal: AbortSignal): Promise<void> {
  const settings = { Entrypoint: ['/bin/sh', '-c', PAUSE_SCRIPT], User: PAUSE_USER };
  // The mark comes first, so that the image is never taken for the real one.
  return makeImage(api, { names: [STAND_IN_NAME, name], settings, isPinned: true }, signal);
}

/** Pins a real sandbox image. containerd does not if it had the image before its settings named it. */
export async function pinImage(
  api: NativeApi,
  { id, name }: { readonly id: string; readonly name: string },
  signal: AbortSignal,
): Promise<void> {
  const target = (await recordOf(api, name, signal))?.target;
  if (target) await nameImage(api, { id, target, names: [name], isPinned: true }, signal);
}

function makeImage(
  api: NativeApi,
  image: {
    readonly names: readonly string[];
    readonly settings: object;
    readonly isPinned: boolean;
  },
  signal: AbortSignal,
): Promise<void> {
  const { names, settings, isPinned } = image;
  return api.withLease(signal, async (lease) => {
    const layer = {
      mediaType: LAYER_TYPE,
      ...(await writeContent(api, [await busyboxTar()], lease)),
    };
    const rootfs = { type: 'layers', diff_ids: [layer.digest] };
    const config = Buffer.from(
      JSON.stringify({ architecture: ARCHITECTURE, os: 'linux', config: settings, rootfs }),
    );
    const stored = await storeImage(api, { config, layers: [layer] }, lease);
    await nameImage(api, { ...stored, names: [stored.id, ...names], isPinned }, signal);
  });
}
