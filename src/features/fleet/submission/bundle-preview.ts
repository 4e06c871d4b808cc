/** Lets `skein fleet apply` render a Bundle as a site will. */

import { hash } from 'node:crypto';
import type { Located } from '../../../../agents/common/manifests/applications.ts';
import { absentScaleTargets } from '../../../../agents/common/manifests/contested-fields.ts';
import {
  type ManifestObject,
  parseManifest,
} from '../../../../agents/common/manifests/documents.ts';
import { ARGO_HOOK, ARGO_WAVE } from '../../../../agents/common/manifests/hooks.ts';
import { decodeDocument as decode } from '../../../extension/object-api-port.ts';
import { systemClock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { runYielding, type Steps, TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { render } from '../cluster/bundles/render.ts';
import { builtInKindOf } from '../folder/check-manifests.ts';
import type { BundleSpec, Values } from '../kinds/bundle.ts';
import { type BundleContent, unpackFiles } from '../kinds/bundle-content.ts';
import { hasIgnoreRules } from '../kinds/ignore-rules.ts';
import { isBefore06 } from '../kinds/names.ts';
import { runsRelease04, type Site } from '../kinds/site.ts';
import { type Recipient, recipientsOf } from '../kinds/site-settings.ts';
import { foreseeComplaints } from './site-plan.ts';

/**
 * Each group of sites that render alike is previewed, until the previews have had this many objects
 * together. The first site of each overlay is previewed in any case.
 */
const OBJECTS_MAX = 32_000;
const FAILURES_SHOWN_MAX = 16;
/** The labels that controllers add to pods, and that are therefore not in the pod template. */
const CONTROLLER_LABEL = /^(statefulset|apps|batch)\.kubernetes\.io\/|^job-name$/;

/**
 * Returns the objects in the content's files, with placeholders left unfilled. Rejects
 * if a file cannot be read.
 */
export async function objectNamesOf(content: BundleContent): Promise<Located[]> {
  const reader = { decode, namespace: content.namespace ?? 'default' };
  const objects: Located[] = [];
  for (const [file, bytes] of await unpackFiles(content))
    for (const object of await parseManifest(bytes, reader, new TimeBudget(systemClock)))
      objects.push({ ...object, file });
  return objects;
}

/**
 * Renders the Bundle for one site of each group, and returns warnings about what would fail or is
 * probably a mistake. Rejects if no site can render it, or if a site of release 0.4 would get hooks
 * or waves that it does not support.
 */
export async function previewBundle(
  bundle: string,
  spec: BundleSpec,
  sites: readonly Site[],
): Promise<string[]> {
  const recipients = await runYielding(recipientsOf(spec, sites), systemClock);
  const groups = await runYielding(oneOfEachGroup(recipients), systemClock);
  const release = {
    keepFailed: false,
    replicas: spec.divide?.workloads ?? [],
    deadlineSeconds: spec.rollout.deadlineSeconds,
  };
  const failures: string[] = [];
  const doubts = new Set<string>();
  const outdated = groups.find(({ site }) => runsRelease04(site))?.named.name;
  let renames = false;
  let [previews, objectsLeft] = [0, OBJECTS_MAX];
  const overlayPreviews = 2 * (1 + (spec.overlays?.length ?? 0));
  const api = { decode: cached(decode), stored: () => undefined };
  const timeBudget = new TimeBudget(systemClock);
  for (const { site, named, values, content } of groups) {
    // While all previews have failed, only the remaining groups can tell whether to refuse.
    if (objectsLeft <= 0 && previews >= overlayPreviews && previews > failures.length) break;
    previews++;
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const inputs = { site: named, values };
    const source = { bundle, release, content, inputs, isAdministrator: true };
    const { objects, flaw, hasRenamed } = await render(source, api, timeBudget).catch(
      (error: unknown) => ({ objects: [], flaw: messageOf(error), hasRenamed: false }),
    );
    objectsLeft -= objects.length;
    const { refusal = flaw, warnings } = await foreseeComplaints(objects);
    if (refusal !== undefined) failures.push(`at site ${inputs.site.name}: ${refusal}`);
    for (const warning of warnings) doubts.add(warning);
    const ordered = runsRelease04(site) && objects.find(needsOrder);
    if (ordered)
      throw new Error(
        `${ordered.kind} ${ordered.name} is a hook or in a wave, and sites of release 0.4 apply all at once; first upgrade ${named.name}`,
      );
    renames ||= hasRenamed;
    if (objects.some(({ kind }) => kind === 'HelmChart')) continue;
    for (const target of absentScaleTargets(objects))
      doubts.add(
        `an autoscaler scales ${target}, which this Bundle lacks; check its scaleTargetRef`,
      );
    for (const { namespace, name } of servicesWithoutPods(objects))
      doubts.add(
        `Service ${namespace}/${name} selects no pod of this Bundle; check its spec.selector`,
      );
  }
  if (failures.length > 0 && failures.length === groups.length) throw new Error(failures[0]);
  const problems = failures.slice(0, FAILURES_SHOWN_MAX);
  if (failures.length > problems.length)
    problems.push(`it would fail at ${failures.length - problems.length} more sites at least`);
  if (previews < groups.length)
    problems.push(
      `only ${previews} of ${groups.length} groups of sites were checked; "skein fleet diff" checks all`,
    );
  problems.push(...doubts);
  if (renames && outdated)
    problems.push(
      `sites of release 0.4, such as ${outdated}, replace no pods when a value in a generated ConfigMap changes; upgrade them`,
    );
  const repairing = recipients.find(
    ({ site, content }) => isBefore06(site.status?.version) && hasIgnoreRules(content),
  );
  if (repairing)
    problems.push(
      `sites before release 0.6, such as ${repairing.named.name}, ignore diff.comparePatches and repair those fields too; upgrade them`,
    );
  return problems;
}

/** Parses each document once, however many sites get it. */
function cached(parse: typeof decode): (document: string) => Promise<unknown> {
  const parsed = new Map<string, unknown>();
  return async (document) => {
    if (!parsed.has(document)) parsed.set(document, await parse(document));
    return parsed.get(document);
  };
}

/**
 * Returns one site of each group that renders alike: sites that agree in whether they run release
 * 0.4.0, in their overlay, and in the keys of their values and labels. One site of each overlay
 * comes first, because the end of a long list may not be previewed.
 */
function* oneOfEachGroup(recipients: readonly Recipient[]): Steps<Recipient[]> {
  const shapes = new Map<Values, string>();
  const shapeOf = (_key: string, value: unknown) =>
    typeof value === 'object' || String(value).includes('$') ? value : typeof value;
  const [byOverlay, byShape] = [new Map<string, Recipient>(), new Map<string, Recipient>()];
  for (const one of recipients) {
    const { overlay, values, named } = one;
    const shape = shapes.get(values) ?? hash('sha256', JSON.stringify(values, shapeOf));
    shapes.set(values, shape);
    const kind = JSON.stringify([overlay?.name, runsRelease04(one.site)]);
    byShape.set(JSON.stringify([kind, shape, Object.keys(named.labels)]), one);
    byOverlay.set(kind, one);
    yield;
  }
  return [...new Set([...byOverlay.values(), ...byShape.values()])];
}

/**
 * True if the object relies on an order of applying that sites of release 0.4.0 ignore. Helm hooks
 * with a fixed name do not count, since that release accepted them.
 */
function needsOrder({ stage, json }: ManifestObject): boolean {
  if (stage === undefined) return false;
  const { annotations = {}, generateName } = JSON.parse(json).metadata;
  return Boolean(annotations[ARGO_HOOK] || annotations[ARGO_WAVE] || generateName);
}

/**
 * Returns the Services that select no pod among the objects. Returns none if there is a custom
 * object, because its operator may create the pods.
 */
function servicesWithoutPods(objects: readonly ManifestObject[]): ManifestObject[] {
  if (!objects.every(builtInKindOf)) return [];
  const pods = objects.flatMap(({ kind, namespace, json }) => {
    const object = JSON.parse(json);
    const pod = kind === 'Pod' ? object : (object.spec?.jobTemplate ?? object).spec?.template;
    return pod ? { namespace, labels: pod.metadata?.labels } : [];
  });
  return objects.filter(({ kind, namespace, json }) => {
    if (kind !== 'Service') return false;
    const wanted = Object.entries(JSON.parse(json).spec?.selector ?? {}).filter(
      ([key]) => !CONTROLLER_LABEL.test(key),
    );
    const isSelected = (pod: (typeof pods)[number]) =>
      pod.namespace === namespace && wanted.every(([key, value]) => pod.labels?.[key] === value);
    return wanted.length > 0 && !pods.some(isSelected);
  });
}
