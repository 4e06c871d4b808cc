/** Builds the npm package without touching dist/, which a lab may be running. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import manifest from '../../../package.json' with { type: 'json' };
import { bundle } from './bundle.ts';
import { copyDocuments } from './documents.ts';
import { writeSbom } from './sbom.ts';
import { normalizeModes, runTool, withStage, writeFiles } from './stage.ts';

/** The fields of package.json that only a checkout or an installation from a git URL needs. */
const CHECKOUT_FIELDS = ['scripts', 'devDependencies', 'overrides', 'bundleDependencies'];

/** Writes skein-<version>.tgz and its SBOM into the folder `out`; returns its path. */
export function buildTarball(root: string, out: string): Promise<string> {
  return withStage(async (stage) => {
    await bundle(root, join(stage, 'dist'));
    await copyDocuments(root, stage);
    const fields = Object.entries(manifest).filter(([key]) => !CHECKOUT_FIELDS.includes(key));
    const text = JSON.stringify(Object.fromEntries(fields), null, 2);
    await writeFiles(stage, { 'package.json': `${text}\n` });
    await normalizeModes(stage);
    const name = await runTool('npm', ['pack', stage, '--pack-destination', out]);
    const file = join(out, name.trim());
    const licenses = await readFile(join(stage, 'dist/THIRD-PARTY-LICENSES'), 'utf8');
    await writeSbom(file, { licenses });
    return file;
  });
}
