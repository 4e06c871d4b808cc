/**
 * The fields of Rancher Fleet's `fleet.yaml`: the schema of those that Skein supports, and the
 * error or warning for each of the others. Pure.
 */

import { SELECTOR } from '../../../../extension/kinds/selector.ts';
import { isRecord } from '../../../../lib/is-record.ts';
import type { Infer } from '../../../../lib/schema.ts';
import {
  labelKeyProblems,
  labelValueProblems,
} from '../../../../resources/common/names-validation.ts';
import {
  anyObject,
  choice,
  flag,
  int32,
  intOrString,
  list,
  map,
  object,
  text,
} from '../../../../resources/declared/schema.ts';
import {
  BUNDLE_NAME_PATTERN,
  DEPENDENCY_STATES,
  LABELS_MAX,
  type Values,
} from '../../kinds/bundle.ts';
import { BUNDLE_NAME_CHARACTERS_MAX } from '../../kinds/bundle-sections.ts';

export type RancherFile = Infer<typeof RANCHER_FILE>;
/** What the file and each of its customizations can set. */
export type Options = Infer<typeof OPTIONS>;
export type ComparePatch = Infer<typeof COMPARE_PATCH>;
export type Strategy = Infer<typeof STRATEGY>;

/**
 * The error or warning for an unsupported field. Neither is given if `isMet` returns true, which
 * means that the value asks for what Skein does anyway.
 */
type Answer = { readonly isMet?: (value: unknown) => boolean } & (
  | { readonly refuse: string }
  | { readonly warn: string }
);

const ITEMS_MAX = 256;
/** The conditions by which a site judges the health of a custom object. */
const COUNTED_CONDITIONS = ['Ready', 'Healthy', 'Established'];
const PATH = text(1, 1024);

const COMPARE_PATCH = object({
  apiVersion: text(),
  kind: text(),
  namespace: text(),
  name: text(),
  jsonPointers: list(text()),
  operations: list(object({ op: text(), path: text() })),
});

const OPTION_FIELDS = {
  defaultNamespace: text(1, 63),
  namespace: text(1, 63),
  namespaceLabels: map(text(0, 63), ITEMS_MAX),
  namespaceAnnotations: map(text(), ITEMS_MAX),
  diff: object({ comparePatches: list(COMPARE_PATCH) }),
  ignore: object({}),
  kustomize: object({ dir: PATH }),
  yaml: object({ overlays: list(PATH, ITEMS_MAX) }),
  helm: object({
    chart: text(1, 2048),
    repo: text(1, 2048),
    version: text(1, 256),
    releaseName: text(1, 53),
    values: anyObject<Values>(),
    valuesFiles: list(PATH, ITEMS_MAX),
    timeoutSeconds: int32(1, 86_400),
    takeOwnership: flag,
    disablePreProcess: flag,
  }),
};
const OPTIONS = object(OPTION_FIELDS);

const STRATEGY = object({
  maxUnavailable: intOrString,
  autoPartitionSize: intOrString,
  partitions: list(
    object({ name: text(), 'clusterSelector!': SELECTOR, maxUnavailable: intOrString }),
    16,
  ),
});

export const RANCHER_FIELDS = {
  ...OPTION_FIELDS,
  targetCustomizations: list(
    object({
      ...OPTION_FIELDS,
      name: text(1, 63),
      clusterName: text(1, 253),
      clusterSelector: SELECTOR,
      doNotDeploy: flag,
    }),
    ITEMS_MAX,
  ),
  overrideTargets: list(object({ name: text(), 'clusterSelector!': SELECTOR })),
  rolloutStrategy: STRATEGY,
  labels: map(text(0, 63), LABELS_MAX),
  dependsOn: list(
    object({
      name: text(1, BUNDLE_NAME_CHARACTERS_MAX, BUNDLE_NAME_PATTERN),
      selector: SELECTOR,
      acceptedStates: list(choice(...DEPENDENCY_STATES)),
    }),
  ),
};
const RANCHER_FILE = object(RANCHER_FIELDS);

const ALWAYS: Answer = { isMet: () => true, warn: '' };
const BY_LABEL = { refuse: 'give the sites a label, and write a clusterSelector' };
const NO_GROUPS = { refuse: `Skein has no groups; ${BY_LABEL.refuse}` };
const MISPLACED = { warn: 'Rancher does not read it there either; indent it below "selector:"' };
const SHARED_LABELS = { warn: 'a Bundle has the same labels at all sites; move them to the top' };
const NO_DELETION = { warn: 'Skein deletes no data with a Bundle; delete that by hand' };
const ONE_WAVE = { warn: 'the waves follow each other, whatever the number of sites' };

/** The unsupported fields, by their path without list indexes and `targetCustomizations`. */
const ANSWERS: Readonly<Record<string, Answer>> = {
  annotations: { warn: 'to annotate a Bundle, use "kubectl annotate bundle"' },
  clusterGroup: NO_GROUPS,
  clusterGroupSelector: NO_GROUPS,
  correctDrift: {
    isMet: (value) => isRecord(value) && value['enabled'] === true && !value['force'],
    warn: 'a site always repairs drift, and replaces no object for that',
  },
  createNamespace: {
    isMet: Boolean,
    refuse: 'a site always creates a missing namespace; remove it',
  },
  deleteCRDResources: NO_DELETION,
  deleteNamespace: NO_DELETION,
  'dependsOn.matchExpressions': MISPLACED,
  'dependsOn.matchLabels': MISPLACED,
  'diff.comparePatches.operations.value': ALWAYS,
  downstreamResources: { refuse: 'put those objects into a Bundle, and name that in dependsOn' },
  forceSyncGeneration: { warn: 'to deploy again, run "skein fleet apply --retry"' },
  'helm.atomic': ALWAYS,
  'helm.disableDNS': ALWAYS,
  'helm.disableDependencyUpdate': ALWAYS,
  'helm.force': { warn: 'Skein changes objects in place; rename one whose fields cannot change' },
  'helm.maxHistory': { warn: 'a release keeps five revisions' },
  'helm.skipSchemaValidation': { refuse: "add values.schema.json to the chart's .helmignore" },
  'helm.templateValues': { refuse: 'write helm.values, or valuesByLabel' },
  'helm.valuesFrom': {
    refuse: 'write valuesBySite, or put a HelmChart with valuesSecrets among the manifests',
  },
  'helm.waitForJobs': ALWAYS,
  'ignore.conditions': {
    isMet: (value) => [value].flat().every(isUncountedCondition),
    refuse: 'the conditions Ready, Healthy and Established always count; remove those entries',
  },
  imageScans: { refuse: 'Skein writes to no repository; let a tool such as Renovate commit tags' },
  keepResources: { refuse: 'annotate the objects with "helm.sh/resource-policy: keep"' },
  'overrideTargets.clusterGroup': NO_GROUPS,
  'overrideTargets.clusterGroupSelector': NO_GROUPS,
  'overrideTargets.clusterName': BY_LABEL,
  'rolloutStrategy.autoPartitionThreshold': ONE_WAVE,
  'rolloutStrategy.maxNew': ONE_WAVE,
  'rolloutStrategy.maxUnavailablePartitions': ONE_WAVE,
  'rolloutStrategy.partitions.clusterGroup': NO_GROUPS,
  'rolloutStrategy.partitions.clusterGroupSelector': NO_GROUPS,
  'rolloutStrategy.partitions.clusterName': BY_LABEL,
  serviceAccount: { refuse: "each site names the account, in its Hub's spec.serviceAccount" },
  targetCustomizationMode: {
    isMet: (value) => value === 'FirstMatch',
    refuse: 'the first match wins; for values that add up, write valuesByLabel',
  },
  targets: { refuse: 'write targetCustomizations, and choose the sites with selector' },
};

/** Fields that hold arbitrary keys and values of the user, and so are not sifted. */
const OPAQUE = /^helm\.values$|[sS]elector$|^namespace(Labels|Annotations)$/;
/** Fields in which an empty map or list means "not set". */
const SECTIONS = /^(diff|ignore|labels|dependsOn\.acceptedStates)$/;
/** Fields in which 0 is a real value, and does not mean "not set". */
const COUNT = /(maxUnavailable|autoPartitionSize)$/;
/** Fields in which Rancher reads a boolean or an integer, as in `gpu: true`, as a string. */
const TEXTS =
  /(matchLabels|^labels|^namespaceLabels|^namespaceAnnotations|^name|clusterName|version)$/;

/** The paths of the fields that are not obeyed, as in ANSWERS. The manual has to list them all. */
export const ANSWERED_FIELDS = Object.keys(ANSWERS);

/** True for a key at the top of the file that Skein's own dialect lacks. */
export const isRancherField = (key: string): boolean =>
  key !== 'namespace' &&
  key !== 'dependsOn' &&
  (Object.hasOwn(RANCHER_FIELDS, key) || Object.hasOwn(ANSWERS, key));

/**
 * Returns the fields that the schema is to check. It removes the fields in ANSWERS, and those whose
 * value is `false`, `0` or `""`, which in Go mean that a field is not set. Throws one error that
 * lists every refused field.
 */
export function siftFields(fields: object): { fields: object; warnings: string[] } {
  const [refusals, warnings]: [string[], string[]] = [[], []];
  const sift = (value: unknown, path: string): unknown => {
    if (path === 'labels') return validLabels(withTexts(value, path), warnings);
    if (ruleOf(path) === 'dependsOn.acceptedStates') return [value].flat();
    if (OPAQUE.test(ruleOf(path))) return withTexts(value, ruleOf(path));
    if (Array.isArray(value)) return value.map((item, index) => sift(item, `${path}[${index}]`));
    if (!isRecord(value)) return withTexts(value, ruleOf(path));
    const entries = Object.entries(value).flatMap(([key, inner]) => {
      const field = path ? `${path}.${key}` : key;
      const rule = ruleOf(field);
      const answer = answerTo(field);
      const isSet = SECTIONS.test(rule)
        ? !isEmpty(inner)
        : Boolean(inner) || (inner === 0 && COUNT.test(rule));
      if (answer === undefined) return isSet ? [[key, sift(inner, field)]] : [];
      const isIdle = isEmpty(inner) && !(rule === 'createNamespace' && inner === false);
      if (isIdle || answer.isMet?.(inner)) return [];
      if ('refuse' in answer) refusals.push(`${field}: ${answer.refuse}`);
      else warnings.push(`${field} has no effect: ${answer.warn}`);
      return [];
    });
    return Object.fromEntries(entries);
  };
  const left = sift(fields, '') as object;
  if (refusals.length > 0) throw new Error(refusals.join('. '));
  return { fields: left, warnings };
}

function answerTo(field: string): Answer | undefined {
  const rule = ruleOf(field);
  if (rule === 'labels' && field !== rule) return SHARED_LABELS;
  return Object.hasOwn(ANSWERS, rule) ? ANSWERS[rule] : undefined;
}

/** Leaves out the labels that a Bundle cannot have. Release 0.5.0 accepted a folder with any. */
function validLabels(labels: unknown, warnings: string[]): Values {
  if (!isRecord(labels) || Object.keys(labels).length > LABELS_MAX) {
    warnings.push(`labels has no effect: write a map of at most ${LABELS_MAX} labels`);
    return {};
  }
  const valid = Object.entries(labels).flatMap(([key, given]) => {
    const value = given ?? '';
    const [problem] =
      typeof value === 'string'
        ? [...labelKeyProblems(key), ...labelValueProblems(value)]
        : ['write its value as a text in quotes'];
    if (problem === undefined) return [[key, value]];
    warnings.push(`labels.${key} has no effect: ${problem}`);
    return [];
  });
  return Object.fromEntries(valid);
}

const isUncountedCondition = (one: unknown): boolean =>
  isRecord(one) && typeof one['type'] === 'string' && !COUNTED_CONDITIONS.includes(one['type']);

const ruleOf = (path: string): string => path.replace(/^targetCustomizations\[\d+]\.|\[\d+]/g, '');

const isEmpty = (value: unknown): boolean =>
  typeof value === 'object' && value !== null ? Object.keys(value).length === 0 : !value;

/**
 * Converts booleans and integers to strings in the fields of TEXTS. A fraction is not converted, so
 * the schema refuses it: parsing has already turned `1.10` into `1.1`.
 */
function withTexts(value: unknown, rule: string): unknown {
  const asText = (one: unknown) =>
    typeof one === 'boolean' || Number.isInteger(one) ? String(one) : one;
  if (rule === 'helm.values') return value;
  if (!isRecord(value)) return TEXTS.test(rule) ? asText(value) : value;
  const entries = Object.entries(value).map(([key, inner]) => [
    key,
    TEXTS.test(rule) ? asText(inner) : withTexts(inner, key),
  ]);
  return Object.fromEntries(entries);
}
