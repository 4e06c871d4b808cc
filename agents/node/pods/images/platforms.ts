/** Which images this machine can run. */

import { readdir, readFile } from 'node:fs/promises';
import { ARCHITECTURE } from '../../../../src/lib/architecture.ts';

export type Built = {
  /** As the image's configuration has it. An image without one runs everywhere. */
  readonly architecture?: string | undefined;
};

/** The 32-bit programs that a 64-bit kernel usually runs too. */
const ALSO_RUNS: Readonly<Record<string, string>> = { amd64: '386', arm64: 'arm' };

/** ELF's `e_machine` by architecture, in hex and in the byte order of the file header. */
const ELF_MACHINES: Readonly<Record<string, string>> = {
  386: '0300',
  amd64: '3e00',
  arm: '2800',
  arm64: 'b700',
  ppc64le: '1500',
  riscv64: 'f300',
  s390x: '0016',
};

/** True if the image is built for this machine. */
export const isNative = ({ architecture }: Built): boolean =>
  !architecture || architecture === ARCHITECTURE;

/** True also for 32-bit images, and for those that an emulator in `binfmt` takes. Never rejects. */
export async function canRun(image: Built, binfmt = '/proc/sys/fs/binfmt_misc'): Promise<boolean> {
  if (isNative(image) || image.architecture === ALSO_RUNS[ARCHITECTURE]) return true;
  const machine = ELF_MACHINES[image.architecture ?? ''];
  const handler = new RegExp(`^enabled\\n.*^magic 7f454c46\\w{28}${machine}`, 'ms');
  for (const name of await readdir(binfmt).catch(() => [])) {
    if (handler.test(await readFile(`${binfmt}/${name}`, 'utf8').catch(() => ''))) return true;
  }
  return false;
}

/** Says why none of `images` can run here, and what to do. `holder` is who has them: `node2`. */
export function describeForeign(images: readonly Built[], holder: string): string {
  const built = [...new Set(images.map(({ architecture }) => architecture))].join(' and ');
  return `the image on ${holder} is built for ${built}, and this node is ${ARCHITECTURE}: load or push one for ${ARCHITECTURE}, or select nodes by kubernetes.io/arch`;
}
