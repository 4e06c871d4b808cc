/**
 * A kustomization beside a chart. Rancher adds the chart's objects to the kustomization's resources
 * and builds that. If the kustomization only lists resources, the result is the chart's objects
 * unchanged plus those resources, so Skein can deploy the two side by side.
 */

import { dirname } from 'node:path';
import { isRecord } from '../../../../lib/is-record.ts';
import { readYaml } from '../../../../lib/read-yaml.ts';
import { objectsOf } from '../check-manifests.ts';
import { type FileTree, invalid, naming, parseFile } from '../file-tree.ts';

/** The fields of a kustomization that change no object. */
const ADDING_FIELDS = ['apiVersion', 'kind', 'metadata', 'resources', 'bases'];
/** The hash in the name of a generated object, which kustomize also writes into references. */
const GENERATED_NAME = /-[2456789bcdfghkmt]{10}$/;
const REMEDY = 'use the chart\'s values, or kustomize the output of "helm template"';

/** Builds the kustomization at `path`. Rejects with config-invalid if it would change the chart. */
export async function buildBesideChart(tree: FileTree, path: string): Promise<Buffer> {
  const refusal = (why: string) =>
    invalid(`${path}: Skein runs no kustomize on a chart, ${why}; ${REMEDY}`);
  const fields = await parseFile(tree, path, readYaml);
  const [changing] =
    Object.entries(isRecord(fields) ? fields : {}).find(
      ([field, value]) => value !== null && !ADDING_FIELDS.includes(field),
    ) ?? [];
  if (changing !== undefined)
    throw refusal(`so a kustomization beside a chart may have resources, but not ${changing}`);
  const built = await naming(path, () => tree.kustomize(dirname(path)));
  const generated = (await naming(path, () => objectsOf(built))).find(
    ({ kind, name }) => (kind === 'ConfigMap' || kind === 'Secret') && GENERATED_NAME.test(name),
  );
  if (generated) throw refusal(`so the chart would not find the generated ${generated.name}`);
  return built;
}
