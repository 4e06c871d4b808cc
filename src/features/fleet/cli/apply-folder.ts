/** `skein fleet apply`: makes a Bundle of a folder, its settings file and the flags. */

import type { Command } from 'commander';
import { escapeControls, say, sayAside } from '../../../cli/output.ts';
import { dnsLabelProblems } from '../../../resources/common/names-validation.ts';
import { invalid, naming, parseFile } from '../folder/file-tree.ts';
import { parseFields } from '../folder/settings-file.ts';
import { type ValueUse, valueUseOf } from '../folder/value-use.ts';
import { mergeValues, type RevisionSettings, type Values } from '../kinds/bundle.ts';
import type { Site } from '../kinds/site.ts';
import { BundleApi } from './bundle-api.ts';
import { carryImages } from './carry-images.ts';
import { parseValue, rivalKeysOf, splitSite } from './flag-settings.ts';
import type { ImageFlags } from './image-flags.ts';
import { localDisk, readPath } from './local-disk.ts';
import { type Submission, submitBundle } from './submit-bundle.ts';

type ApplyFlags = ImageFlags & {
  readonly to?: readonly string[];
  readonly name?: string;
  readonly namespace?: string;
  readonly releaseName?: string;
  readonly values?: readonly string[];
  readonly set?: readonly string[];
};

/** Rejects with config-invalid, before anything is written, if the input is invalid. */
export async function applyFolder(command: Command, path: string): Promise<void> {
  const { name, submission } = await readSubmission(command, path, say);
  await submitBundle(command, name, submission);
}

/** Reads the path and the flags, and writes nothing. `tell` gets the lines about images. */
export async function readSubmission(
  command: Command,
  path: string,
  tell: (line: string) => void,
): Promise<{ readonly name: string; readonly submission: Submission }> {
  const flags = command.opts<ApplyFlags>();
  if (flags.namespace !== undefined && dnsLabelProblems(flags.namespace).length > 0)
    throw invalid(
      `--namespace ${JSON.stringify(flags.namespace)}: give up to 63 lower-case letters, digits and inner hyphens, such as my-shop`,
    );
  const folder = await readPath(path, {
    ...flags,
    choosesSites: flags.to !== undefined,
    valuesFiles: flags.values?.map((one) => splitSite(one).rest) ?? [],
  });
  const { name, settings, content } = folder;
  for (const warning of folder.warnings) sayAside(`warning: ${escapeControls(warning)}`);
  const use = await naming(path, () => valueUseOf(folder));
  const sites = flags.set?.some(rivalKeysOf)
    ? await (await BundleApi.open(command, name)).sites()
    : [];
  const values = await valuesOf(settings, flags, (written) => hasSelector(written, sites, use));
  for (const warning of use.warnings({ ...settings, ...values }))
    sayAside(`warning: ${escapeControls(warning)}`);
  const carried = await carryImages({ content, overlays: settings.overlays }, flags, tell);
  return { name, submission: { ...settings, ...values, ...carried } };
}

/**
 * Decides whether `--set a=b:c=d` is the value `c=d` for the sites with the label `a=b`, or one
 * value `a` whose text contains a colon. It is a selector if some site has the label `a`, or else
 * if the files use the value `c` but not `a`. Prints a warning if the choice is doubtful.
 */
function hasSelector(written: string, sites: readonly Site[], { mentions }: ValueUse): boolean {
  const keys = rivalKeysOf(written);
  if (keys === undefined) return false;
  const [first, second] = keys;
  const isLabel = sites.some(({ metadata }) => Object.hasOwn(metadata.labels ?? {}, first));
  if (isLabel) {
    if (mentions(first) && !mentions(second))
      sayAside(
        `warning: --set ${first}=... selects sites by their label ${first}; for a value with a colon, write all:${first}=...`,
      );
    return true;
  }
  if (mentions(first) !== mentions(second)) return mentions(second);
  sayAside(
    `warning: --set ${first}=... is one value, since no site has the label ${first}; for a selector, write "${first} in (...):${second}=..."`,
  );
  return false;
}

async function valuesOf(
  settings: RevisionSettings,
  flags: ApplyFlags,
  selects: (written: string) => boolean,
): Promise<RevisionSettings> {
  const layers = settings.values ? [settings.values] : [];
  const valuesByLabel = [...(settings.valuesByLabel ?? [])];
  const bySite = new Map(Object.entries(settings.valuesBySite ?? {}));
  const add = (site: string | undefined, values: Values) =>
    site === undefined
      ? layers.push(values)
      : bySite.set(site, mergeValues(bySite.get(site) ?? {}, values));
  for (const { site, rest } of flags.values?.map(splitSite) ?? [])
    add(site, await parseFile(localDisk, rest, (bytes) => parseFields(bytes, 'values by name')));
  for (const { site, rest } of flags.set?.map(splitSite) ?? []) {
    const { selector, values } = parseValue(rest, site === undefined && selects(rest));
    if (selector && site) throw invalid(`--set @${site}: give a site or a selector, not both`);
    if (selector) valuesByLabel.push({ selector, values });
    else add(site, values);
  }
  return {
    ...(layers.length > 0 && { values: layers.reduce(mergeValues) }),
    ...(valuesByLabel.length > 0 && { valuesByLabel }),
    ...(bySite.size > 0 && { valuesBySite: Object.fromEntries(bySite) }),
  };
}
