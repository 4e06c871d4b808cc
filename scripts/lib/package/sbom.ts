/** The software bill of materials of a package, in CycloneDX 1.6. It lists what the file contains. */

import { writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import manifest from '../../../package.json' with { type: 'json' };
import type { DebianProgram, Source } from './debian-programs.ts';
import { type Library, librariesIn } from './licenses.ts';

export type Contents = {
  /** The package's THIRD-PARTY-LICENSES, which is made from the inputs of its bundles. */
  readonly licenses: string;
  /** Default: none. */
  readonly programs?: readonly DebianProgram[];
};

export type Component = {
  readonly type: 'application' | 'library';
  readonly name: string;
  readonly version: string;
  readonly purl?: string;
  readonly cpe?: string;
  readonly licenses?: readonly { readonly expression: string }[];
  /** The components that are linked into this component. */
  readonly components?: readonly Component[];
};

/** Appended to the package's file name to name its SBOM. */
export const SBOM_SUFFIX = '.cdx.json';

/** Entries of `process.versions` that are no libraries. */
const NOT_LIBRARIES = ['node', 'modules', 'napi', 'unicode'];

/**
 * Writes the SBOM beside the package `file`. The SBOM has no date and no hash, so it stays valid
 * when the package is signed.
 */
export function writeSbom(file: string, contents: Contents): Promise<void> {
  return writeFile(
    file + SBOM_SUFFIX,
    `${JSON.stringify(sbomOf(basename(file), contents), null, 2)}\n`,
  );
}

/**
 * Builds the SBOM. The versions of Node's libraries are taken from this process, so it throws if
 * the package contains a different version of Node.
 */
export function sbomOf(fileName: string, { licenses, programs = [] }: Contents) {
  const { name, version, license } = manifest;
  const component = {
    type: 'application',
    name,
    version,
    description: fileName,
    ...licensed(license),
  };
  const components = [...librariesIn(licenses).map(ofLibrary), ...programs.map(ofProgram)];
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component },
    components,
  };
}

const licensed = (expression: string | undefined) => expression && { licenses: [{ expression }] };

function ofLibrary({ name, version, license }: Library): Component {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}`;
  const library = { type: 'library', name, version, purl, ...licensed(license) } as const;
  if (!name.startsWith('node-linux-')) return library;
  if (version !== process.versions.node) {
    throw new Error(
      `the package has Node ${version}, and this is ${process.version}; run scripts/package`,
    );
  }
  const components = Object.entries(process.versions).flatMap(([name, version]): Component[] =>
    version && !NOT_LIBRARIES.includes(name) ? [{ type: 'library', name, version }] : [],
  );
  const cpe = `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`;
  return { ...library, type: 'application', name: 'node', cpe, components };
}

function ofProgram({ license, parts, ...source }: DebianProgram): Component {
  return {
    ...ofSource(source),
    type: 'application',
    ...licensed(license),
    components: parts.map(ofSource),
  };
}

function ofSource({ name, version }: Source): Component {
  const purl = `pkg:deb/debian/${name}@${encodeURIComponent(version)}?arch=source`;
  return { type: 'library', name, version, purl };
}
