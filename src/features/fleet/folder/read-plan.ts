/** Reads a folder's `fleet.yaml`, and the values files that it names. */

import { join } from 'node:path';
import { isRecord } from '../../../lib/is-record.ts';
import { readYaml } from '../../../lib/read-yaml.ts';
import { mergeValues, type Values } from '../kinds/bundle.ts';
import { checkSettings } from '../kinds/bundle-request.ts';
import { isKustomization } from './check-manifests.ts';
import { entriesOf, type FileTree, invalid, naming, parseFile } from './file-tree.ts';
import { CHART } from './pack-chart.ts';
import { EMPTY_PLAN, OVERLAYS, type Plan, type Recipe, type Variant } from './plan.ts';
import { translate } from './rancher/translate.ts';
import {
  isSettingsFile,
  type OwnOverlay,
  parseSettings,
  type SettingsFile,
} from './settings-file.ts';

/** Rejects with config-invalid, naming the file and the field. */
export async function readPlan(tree: FileTree, root: string): Promise<Plan> {
  const [name, second] = (await namesIn(tree, root)).filter(isSettingsFile);
  if (name === undefined) return EMPTY_PLAN;
  if (second) throw invalid(`${root} has both ${name} and ${second}; keep one`);
  const path = join(root, name);
  const file = await parseFile(tree, path, parseSettings);
  const plan = await naming(path, () => planOf(file, tree, root));
  const warnings = [...file.warnings, ...plan.warnings].map((text) => `${name}: ${text}`);
  return { ...plan, withheld: [name, ...plan.withheld], warnings };
}

async function planOf({ own, rancher }: SettingsFile, tree: FileTree, root: string): Promise<Plan> {
  const { name, namespace, releaseName, overlays = [], ...given } = own;
  const isOwn = releaseName !== undefined || overlays.length > 0 || hasOwnSettings(given);
  const foreign = rancher
    ? await translate({ ...rancher, ...(namespace && { namespace }) }, (path) =>
        parseFile(tree, join(root, path), parseValues),
      )
    : { ...EMPTY_PLAN, recipe: { namespace, elsewhere: isOwn ? 'keep' : 'warn' } as const };
  const complete = (recipe: Recipe): Recipe => ({
    ...recipe,
    releaseName: recipe.releaseName ?? releaseName,
    ...(isOwn && recipe.elsewhere === 'move' && { elsewhere: 'refuse' }),
  });
  const recipe = complete(foreign.recipe);
  const variants = foreign.variants.map((one) => ({ ...one, recipe: complete(one.recipe) }));
  for (const [index, { name = `overlay-${index + 1}`, ...overlay }] of overlays.entries()) {
    const names =
      overlay.folder === undefined ? [] : await namesIn(tree, join(root, overlay.folder));
    variants.push({ name, ...variantOf(overlay, recipe, names) });
  }
  const { values, rollout } = foreign.settings;
  const settings = {
    ...foreign.settings,
    ...given,
    ...(values && { values: mergeValues(values, given.values ?? {}) }),
    ...(rollout && { rollout: { ...rollout, ...given.rollout } }),
  };
  checkSettings({ ...settings, overlays: variants.map(({ recipe: _, ...overlay }) => overlay) });
  // Withhold all of `overlays/`, so that a folder which no overlay names any longer is not sent to
  // all sites.
  const withheld = [...foreign.withheld, ...(overlays.some((one) => one.folder) ? [OVERLAYS] : [])];
  return { ...foreign, name, settings, recipe, variants, withheld };
}

/** True if a setting exists only in Skein's dialect. Rancher has `dependsOn` and `paused` too. */
const hasOwnSettings = (given: object): boolean =>
  Object.keys(given).some((key) => key !== 'dependsOn' && key !== 'paused');

/** `names` are the entries of the overlay's folder. */
function variantOf(
  { folder, namespace, releaseName, ...overlay }: Omit<OwnOverlay, 'name'>,
  base: Recipe,
  names: readonly string[],
): Omit<Variant, 'name'> {
  const recipe = { ...base, ...(namespace && { namespace }), ...(releaseName && { releaseName }) };
  if (overlay.skip && (folder || namespace || releaseName))
    throw new Error('overlays: the sites of skip get nothing; remove it, or the fields beside it');
  if (folder === undefined) return { ...overlay, recipe };
  if (names.some(isKustomization))
    return { ...overlay, recipe: { ...recipe, kustomization: folder, chart: undefined } };
  if (names.includes(CHART))
    return { ...overlay, recipe: { ...recipe, kustomization: undefined, chart: folder } };
  return { ...overlay, recipe: { ...recipe, patches: [...(base.patches ?? []), folder] } };
}

const namesIn = async (tree: FileTree, folder: string): Promise<string[]> =>
  (await entriesOf(tree, folder)).map(({ name }) => name);

/** Parses one of `helm.valuesFiles`. As in Rancher it may be empty, unlike a file of `--values`. */
function parseValues(bytes: Buffer): Values {
  const values = readYaml(bytes) ?? {};
  if (!isRecord(values)) throw new Error('expected values by name');
  return values;
}
