/** Makes the objects of a release from its content and this site's inputs. */

import { hash } from 'node:crypto';
import type { Located } from '../../../../../agents/common/manifests/applications.ts';
import {
  inApplyOrder,
  type ManifestObject,
  OBJECTS_MAX,
  parseManifest,
} from '../../../../../agents/common/manifests/documents.ts';
import {
  annotatedPaths,
  IGNORE_RULES_ANNOTATION,
  IGNORED_PATHS_ANNOTATION,
  type IgnoreRule,
  ignoredPaths,
} from '../../../../../agents/common/manifests/ignored-fields.ts';
import type { ObjectApi, ObjectName } from '../../../../../agents/common/manifests/object-api.ts';
import { isTransient } from '../../../../client/errors.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { TimeBudget } from '../../../../lib/event-loop/time-budget.ts';
import { parseJson } from '../../../../lib/exact-json.ts';
import { mergeJson } from '../../../../lib/merge-json.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { type BundleContent, canonicalText, unpackFiles } from '../../kinds/bundle-content.ts';
import type { ReplicaShare } from '../../kinds/bundle-sections.ts';
import { ignoreRulesIn } from '../../kinds/ignore-rules.ts';
import {
  REMOTE_CHART_FILE,
  type RemoteRelease,
  remoteReleaseOf,
} from '../../kinds/remote-chart.ts';
import type { Release } from '../../kinds/site-bundle.ts';
import { withCarriedImages } from '../artifacts/image-references.ts';
import { GeneratedNames } from './generated-names.ts';
import { findUnfilled, PLACEHOLDER_START, Placeholders } from './placeholders.ts';
import { Secrecy } from './secrecy.ts';

/** What differs from site to site, besides the replicas. */
export type SiteInputs = {
  readonly site: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly values: object;
};

export type RenderSource = {
  readonly bundle: string;
  readonly release: Pick<Release, 'replicas' | 'deadlineSeconds' | 'keepFailed'>;
  readonly content: BundleContent;
  readonly inputs: SiteInputs;
  /** True if the site grants the hub every right. */
  readonly isAdministrator: boolean;
};

export type Rendered = {
  /** In the order in which to apply them. */
  readonly objects: readonly Located[];
  /**
   * A defect that keeps the release from counting as a success, although its objects could be
   * applied: it is empty, or has an unfilled placeholder. If such a release is already running, its
   * objects are still repaired.
   */
  readonly flaw: string | undefined;
  /** True if a generated ConfigMap has got another name. */
  readonly hasRenamed: boolean;
  /** Hides the release's decrypted values in messages about its objects. */
  readonly secrecy: Secrecy;
};

type Tools = {
  readonly api: Pick<ObjectApi, 'decode' | 'stored'>;
  readonly timeBudget: TimeBudget;
  readonly secrecy: Secrecy;
};

const EMPTY = 'its files hold no object to apply; to remove a Bundle, delete it';
/** The limit of a HelmChart's `timeout`. */
const CHART_SECONDS_MAX = 86_400;

/** Rejects as `parseManifest` does. No error or flaw has a decrypted value. */
export async function render(
  source: RenderSource,
  api: Tools['api'],
  timeBudget: TimeBudget,
): Promise<Rendered> {
  const secrecy = await Secrecy.of(source.content, source.inputs.values);
  try {
    const { flaw, ...rendered } = await renderObjects(source, { api, timeBudget, secrecy });
    return { ...rendered, flaw: flaw && secrecy.redact(flaw), secrecy };
  } catch (error) {
    if (error instanceof Error && !isTransient(error))
      error.message = secrecy.redact(error.message);
    throw error;
  }
}

async function renderObjects(
  source: RenderSource,
  { api, timeBudget, secrecy }: Tools,
): Promise<Omit<Rendered, 'secrecy'>> {
  const { content, inputs, release } = source;
  const { namespace = 'default' } = content;
  const replicas = Object.fromEntries(release.replicas.map((one) => [one.name, one.replicas]));
  const inValues = new Placeholders({ site: inputs.site, replicas });
  const values = inValues.fill(inputs.values);
  const inFiles = new Placeholders({ site: inputs.site, replicas, values });
  const names = new GeneratedNames({ bundle: source.bundle, namespace, stored: api.stored });
  let unfilled = findUnfilled(inputs.values);
  const decode = async (document: string): Promise<unknown> => {
    const parsed = await api.decode(document);
    const filled = document.includes(PLACEHOLDER_START) ? inFiles.fill(parsed) : parsed;
    unfilled ??= findUnfilled(parsed);
    names.note(parsed, filled);
    return withCarriedImages(filled as object, content);
  };
  const objects: ManifestObject[] = [];
  const remote = remoteReleaseOf(content);
  const files = await unpackFiles(content);
  for (const [name, bytes] of files) {
    if (remote && name === REMOTE_CHART_FILE) continue;
    try {
      const parsed = await parseManifest(bytes, { decode, namespace }, timeBudget);
      objects.push(...parsed.map((object) => ({ ...object, file: name })));
    } catch (cause) {
      throw isTransient(cause) ? cause : new Error(`${name}: ${messageOf(cause)}`, { cause });
    }
    if (objects.length > OBJECTS_MAX) throw new Error(`it has more than ${OBJECTS_MAX} objects`);
  }
  for (const share of release.replicas) {
    const path = `replicas.${share.name}`;
    if (setReplicas(objects, { namespace, ...share })) continue;
    if (inValues.used.has(path) || inFiles.used.has(path)) continue;
    throw new Error(
      `it divides the replicas of ${share.kind} ${share.name}, but no file has that object, and no value is \${fleet.${path}}`,
    );
  }
  const rules = ignoreRulesIn(files);
  const all: ManifestObject[] = [];
  for (const object of objects) {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const renamed = await secrecy.markManifest(names.rename(object));
    all.push(withIgnoredPaths(renamed, ignoredPaths(rules, object)));
  }
  for (const object of chartObjects(source, values, remote))
    all.push(withRules(secrecy.markGenerated(object), rules));
  const isEmpty =
    all.every(({ otherHook }) => otherHook) && !content.images?.length && !content.packages?.length;
  return {
    objects: inApplyOrder(all),
    flaw: isEmpty ? EMPTY : unfilled,
    hasRenamed: names.count > 0,
  };
}

/** Builds a manifest object that does not come from a file of the Bundle. */
export function manifestOf(id: ObjectName, fields: object = {}): ManifestObject {
  const { apiVersion, kind, name } = id;
  return { ...id, json: JSON.stringify({ apiVersion, kind, metadata: { name }, ...fields }) };
}

/** Adds the paths to the object's annotation, which repairs obey. */
function withIgnoredPaths(object: ManifestObject, paths: readonly string[]): ManifestObject {
  if (paths.length === 0) return object;
  const body = parseJson(object.json) as KubeObject;
  const all = new Set([...annotatedPaths(body), ...paths]);
  return marked(object, { [IGNORED_PATHS_ANNOTATION]: JSON.stringify([...all]) });
}

/** Gives a HelmChart the rules for the objects of its release. */
const withRules = (object: ManifestObject, rules: readonly IgnoreRule[]): ManifestObject =>
  object.kind === 'HelmChart' && rules.length > 0
    ? marked(object, { [IGNORE_RULES_ANNOTATION]: JSON.stringify(rules) })
    : object;

/** A site of release 0.5.0 adds no marks, and its upgrade must not make hooks run again. */
const marked = (object: ManifestObject, annotations: Record<string, string>): ManifestObject => ({
  ...object,
  unmarkedJson: object.unmarkedJson ?? object.json,
  json: JSON.stringify(mergeJson(parseJson(object.json), { metadata: { annotations } })),
});

/** Sets the replicas of the share's workload. Returns false if it is not among the objects. */
function setReplicas(objects: ManifestObject[], share: Required<ReplicaShare>): boolean {
  const { kind, namespace, name, replicas } = share;
  const at = objects.findIndex(
    (one) => one.kind === kind && one.namespace === namespace && one.name === name,
  );
  const object = objects[at];
  if (object === undefined) return false;
  const json = JSON.stringify(mergeJson(parseJson(object.json), { spec: { replicas } }));
  objects[at] = { ...object, json };
  return true;
}

/**
 * Returns the HelmChart of a Bundle with a chart, and the Secrets with its archive and values. The
 * HelmChart's namespace determines helm's rights.
 * Each Secret's name contains a hash of its data. So every change gives the HelmChart a new
 * generation, and its old status cannot be mistaken for the result of that change.
 */
function chartObjects(
  source: RenderSource,
  values: unknown,
  remote: RemoteRelease | undefined,
): ManifestObject[] {
  const { bundle, content, release, isAdministrator } = source;
  const { chart, namespace: targetNamespace = 'default' } = content;
  if (chart === undefined && remote === undefined) return [];
  const releaseName = remote?.name ?? content.releaseName ?? bundle;
  const namespace = isAdministrator ? 'kube-system' : targetNamespace;
  const secretOf = (key: string, text: string): ManifestObject => {
    const name = `${releaseName}-${key}-${hash('sha256', text).slice(0, 10)}`;
    const data = { [key]: Buffer.from(text).toString('base64') };
    return manifestOf({ apiVersion: 'v1', kind: 'Secret', namespace, name }, { data });
  };
  const archive = chart === undefined ? undefined : secretOf('chart', chart);
  const settings = secretOf('values', canonicalText(values));
  const spec = {
    targetNamespace,
    ...(archive && { chartSecret: { name: archive.name } }),
    valuesSecrets: [{ name: settings.name, keys: ['values'] }],
    timeout: `${Math.min(release.deadlineSeconds, CHART_SECONDS_MAX)}s`,
    ...(release.keepFailed && { failurePolicy: 'abort' }),
    ...remote?.chart,
  };
  const id = { apiVersion: 'helm.cattle.io/v1', kind: 'HelmChart', namespace, name: releaseName };
  return [...(archive ? [archive] : []), settings, manifestOf(id, { spec })];
}
