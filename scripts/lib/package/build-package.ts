/** The kinds of packages. */

import {
  ARCHITECTURE_NAMES,
  formatOf,
  type PackageArchitecture,
} from '../../../src/extension/package-architectures.ts';
import { buildDeb } from './deb.ts';
import { buildRpm } from './rpm.ts';
import { buildTarball } from './tarball.ts';

export type Kind = 'npm' | PackageArchitecture;

export const KINDS: readonly Kind[] = ['npm', ...ARCHITECTURE_NAMES];

/** Writes a package of the checkout `root` and its SBOM into the folder `out`; returns its path. */
export function buildKind(root: string, out: string, kind: Kind): Promise<string> {
  if (kind === 'npm') return buildTarball(root, out);
  return (formatOf(kind) === 'rpm' ? buildRpm : buildDeb)(root, out, kind);
}
