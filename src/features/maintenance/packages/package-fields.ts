/**
 * Reads the metadata of a Skein package: from a Debian package's control file, or an rpm's header.
 */

import { SkeinError } from '../../../lib/errors.ts';
import { isRpm, LEAD_BYTES, readBytes, readDebControl, readRpmHeader } from './package-archives.ts';

export type PackageFields = {
  /** As in package.json. */
  readonly version: string;
  /** See package-architectures.ts. */
  readonly architecture: string;
  /** The feature levels that this release supports. */
  readonly levels: { readonly min: number; readonly max: number };
  readonly installedBytes: number;
  /**
   * Pre-Depends and Depends, in the syntax of deb-control(5). May be empty, and always is for an
   * rpm.
   */
  readonly depends: string;
  /** Conflicts and Breaks, in the same form as `depends`. */
  readonly conflicts: string;
};

type Written = Omit<PackageFields, 'levels'> & { readonly name: string; readonly levels: string };

/** Its value is a range, such as `1-4`. */
export const LEVELS_FIELD = 'Skein-Feature-Levels';
/** An rpm provides this capability, with the range of feature levels as its version. */
export const LEVELS_CAPABILITY = 'skein-feature-levels';

const TAGS = {
  name: 1000,
  version: 1001,
  size: 1009,
  arch: 1022,
  provides: 1047,
  provided: 1113,
  longSize: 5009,
};

/** rpm allows no hyphen in a version, and sorts a tilde as SemVer does a hyphen. */
export const rpmVersionOf = (version: string): string => version.replaceAll('-', '~');
export const versionOfRpm = (version: string): string => version.replaceAll('~', '-');

/**
 * Parses the file, so verify the signature first. Rejects if it is no package, and with config-invalid
 * if a cluster cannot upgrade to it.
 */
export async function readPackageFields(path: string): Promise<PackageFields> {
  const read = isRpm(await readBytes(path, 0, LEAD_BYTES)) ? readRpm : readDeb;
  const { name, levels: range, ...fields } = await read(path);
  if (name !== 'skein')
    throw new SkeinError('config-invalid', `the package is "${name}", not skein`);
  const levels = /^(\d+)-(\d+)$/.exec(range);
  if (levels === null) {
    const text = `skein ${fields.version} is too old to be installed by the cluster (it has no field ${LEVELS_FIELD}); install it with apt on each node`;
    throw new SkeinError('config-invalid', text);
  }
  return { ...fields, levels: { min: Number(levels[1]), max: Number(levels[2]) } };
}

async function readDeb(path: string): Promise<Written> {
  const control = (await readDebControl(path)).replace(/\n[ \t]/g, ' ');
  const field = (name: string): string =>
    new RegExp(`^${name}:(.*)$`, 'im').exec(control)?.[1]?.trim() ?? '';
  const joined = (...names: string[]): string => names.map(field).filter(Boolean).join(', ');
  return {
    name: field('Package'),
    version: field('Version'),
    architecture: field('Architecture'),
    levels: field(LEVELS_FIELD),
    installedBytes: Number(field('Installed-Size')) * 1024,
    depends: joined('Pre-Depends', 'Depends'),
    conflicts: joined('Conflicts', 'Breaks'),
  };
}

async function readRpm(path: string): Promise<Written> {
  const values = await readRpmHeader(path);
  const field = (tag: number): string => values(tag)[0] ?? '';
  return {
    name: field(TAGS.name),
    version: versionOfRpm(field(TAGS.version)),
    architecture: field(TAGS.arch),
    levels: values(TAGS.provided)[values(TAGS.provides).indexOf(LEVELS_CAPABILITY)] ?? '',
    installedBytes: Number(field(TAGS.size) || field(TAGS.longSize)),
    depends: '',
    conflicts: '',
  };
}
