/** `skein fleet apply`: makes a Bundle of a folder, its settings file and the flags. */

import { basename, resolve } from 'node:path';
import type { Command } from 'commander';
import { dnsLabelProblems } from '../../resources/common/names-validation.ts';
import { mergeValues, type RevisionSettings } from '../../resources/fleet/bundle.ts';
import { packFile } from '../../resources/fleet/bundle-content.ts';
import { sayAside } from '../output.ts';
import { invalid } from './bundle-api.ts';
import { parseFields, parseValue } from './bundle-settings.ts';
import { carryImages } from './carry-images.ts';
import type { ImageFlags } from './image-flags.ts';
import { readFolder, readUserFile } from './read-folder.ts';
import { submitBundle } from './submit-bundle.ts';

type ApplyFlags = ImageFlags & {
  readonly name?: string;
  readonly namespace?: string;
  readonly releaseName?: string;
  readonly values?: readonly string[];
  readonly set?: readonly string[];
};

/** Rejects with config-invalid, before anything is written, if the input is unfit. */
export async function applyFolder(command: Command, path: string): Promise<void> {
  const flags = command.opts<ApplyFlags>();
  if (flags.namespace !== undefined && dnsLabelProblems(flags.namespace).length > 0)
    throw invalid(
      `--namespace ${JSON.stringify(flags.namespace)}: give up to 63 lower-case letters, digits and inner hyphens, such as my-shop`,
    );
  const { manifests, chart, settings, withheld = [] } = await readFolder(path, flags.values ?? []);
  for (const file of withheld)
    sayAside(
      `warning: ${file} is neither used nor sent to the sites, since it may hold the values of all; settings are read only from the fleet.yaml of a folder`,
    );
  const { name = nameOf(path), namespace, releaseName } = { ...settings, ...flags };
  if (releaseName !== undefined && !chart)
    throw invalid(`${path} is no chart; leave out --release-name, and releaseName in fleet.yaml`);
  const values = await valuesOf(settings, flags);
  const files = await Promise.all(manifests.entries().map((entry) => packFile(...entry)));
  const content = {
    ...(namespace !== undefined && { namespace }),
    ...(releaseName !== undefined && { releaseName }),
    ...(chart ? { chart: chart.toString('base64') } : { files }),
    ...(await carryImages([...manifests.values()], flags)),
  };
  await submitBundle(command, name, { ...settings, ...values, content });
}

/** Without an archive's version, so that the next one replaces it. */
function nameOf(path: string): string {
  const stem = basename(resolve(path))
    .toLowerCase()
    .replace(/(-v?\d+\.\d+\.\d+.*)?\.(tgz|tar\.gz)$|\.(ya?ml|json)$/, '');
  return stem.replace(/[ _.]+/g, '-');
}

async function valuesOf(settings: RevisionSettings, flags: ApplyFlags): Promise<RevisionSettings> {
  const layers = settings.values ? [settings.values] : [];
  const valuesByLabel = [...(settings.valuesByLabel ?? [])];
  for (const path of flags.values ?? [])
    layers.push(await readUserFile(path, (bytes) => parseFields(bytes, 'values by name')));
  for (const { selector, values } of (flags.set ?? []).map(parseValue)) {
    if (selector) valuesByLabel.push({ selector, values });
    else layers.push(values);
  }
  return {
    ...(layers.length > 0 && { values: layers.reduce(mergeValues) }),
    ...(valuesByLabel.length > 0 && { valuesByLabel }),
  };
}
