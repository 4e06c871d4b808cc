/** ValidatingWebhookConfigurations and MutatingWebhookConfigurations. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, type KindDeclaration, PLAIN } from '../common/declare-kind.ts';
import { repeats } from '../common/equality.ts';
import { duplicate, invalid, notSupported, required } from '../common/field-errors.ts';
import { isEmptySelector } from '../common/labels.ts';
import { dns1035LabelProblems, dnsSubdomainProblems } from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateLabelSelector } from '../common/selectors-validation.ts';
import { validateGrammar, validateOptionalChoice } from '../common/values-validation.ts';
import { validateWebhookClient } from '../common/webhook-client-validation.ts';
import type {
  MutatingWebhook,
  MutatingWebhookConfiguration,
  ValidatingWebhook,
  ValidatingWebhookConfiguration,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { ExpressionScope } from './expression-scope.ts';
import {
  defaultRules,
  FAILURE_POLICIES,
  MATCH_POLICIES,
  namesConnect,
  validateMatchConditions,
  validateRule,
} from './rules-validation.ts';

type Configuration = ValidatingWebhookConfiguration | MutatingWebhookConfiguration;

const GROUP = 'admissionregistration.k8s.io';

/** Upstream accepts `Some` and `Unknown` in v1beta1 only. */
const SIDE_EFFECTS: readonly string[] = ['None', 'NoneOnDryRun', 'Some', 'Unknown'];
const REVIEW_VERSIONS: readonly string[] = ['v1', 'v1beta1'];
const SECONDS_MAX = 30;

/** The declaration of ValidatingWebhookConfiguration. */
export const validatingWebhookKind = declareKind<ValidatingWebhookConfiguration>({
  ...common<ValidatingWebhookConfiguration>('ValidatingWebhookConfiguration'),
  plural: 'validatingwebhookconfigurations',
  defaults: ({ webhooks }) => webhooks?.forEach(defaultWebhook),
});

/** The declaration of MutatingWebhookConfiguration. */
export const mutatingWebhookKind = declareKind<MutatingWebhookConfiguration>({
  ...common<MutatingWebhookConfiguration>('MutatingWebhookConfiguration'),
  plural: 'mutatingwebhookconfigurations',
  defaults: ({ webhooks }) =>
    webhooks?.forEach((hook) => {
      defaultWebhook(hook);
      hook.reinvocationPolicy ??= 'Never';
    }),
});

function common<T extends Configuration>(
  kind: string,
): Omit<KindDeclaration<T>, 'plural' | 'defaults'> {
  return {
    ...PLAIN,
    updatesNeedVersion: true,
    group: GROUP,
    version: 'v1',
    kind,
    categories: ['api-extensions'],
    namespaced: false,
    schema: `io.k8s.api.admissionregistration.v1.${kind}`,
    served: [
      olderVersion<T>(kind, GROUP, 'v1beta1', {
        storage: `${GROUP}/v1`,
        lifetime: ['v1.16', 'v1.22'],
        defaults: ({ webhooks }) => webhooks?.forEach(defaultBetaWebhook),
      }),
    ],
    countsGeneration: true,
    plainFinalizers: true,
    validate: validateWebhooks,
    warnings: selectorWarnings,
    columns: [
      NAME_COLUMN,
      column('Webhooks', 'Number of webhooks in the configuration.', 'integer'),
      AGE_COLUMN,
    ],
    cells: (configuration, nowMs) => [
      configuration.metadata.name,
      (configuration.webhooks ?? []).length,
      ageCell(configuration, nowMs),
    ],
  };
}

function defaultWebhook(hook: ValidatingWebhook | MutatingWebhook): void {
  hook.failurePolicy ??= 'Fail';
  hook.matchPolicy ??= 'Equivalent';
  hook.namespaceSelector ??= {};
  hook.objectSelector ??= {};
  hook.timeoutSeconds ??= 10;
  defaultRules(hook.rules);
  if (hook.clientConfig?.service !== undefined) hook.clientConfig.service.port ??= 443;
}

/** v1beta1 defaults: `failurePolicy` Ignore, and a timeout of 30 s. */
function defaultBetaWebhook(hook: ValidatingWebhook | MutatingWebhook): void {
  hook.failurePolicy ??= 'Ignore';
  hook.matchPolicy ??= 'Exact';
  hook.timeoutSeconds ??= 30;
  hook.sideEffects ??= 'Unknown';
  if ((hook.admissionReviewVersions ?? []).length === 0) hook.admissionReviewVersions = ['v1beta1'];
}

/** Validates the webhooks of either kind of configuration. */
function validateWebhooks(
  given: ValidatingWebhookConfiguration | MutatingWebhookConfiguration,
): FieldError[] {
  const names = new Set<string>();
  return (given.webhooks ?? []).flatMap((hook, index) => {
    const at = `webhooks[${index}]`;
    const errors = webhookErrors(hook, at);
    if (hook.name && names.has(hook.name)) errors.push(duplicate(`${at}.name`, hook.name));
    names.add(hook.name);
    return errors;
  });
}

function webhookErrors(hook: ValidatingWebhook | MutatingWebhook, at: string): FieldError[] {
  const { timeoutSeconds: seconds, sideEffects } = hook;
  const errors = [
    ...qualifiedNameErrors(hook.name ?? '', `${at}.name`),
    ...(hook.rules ?? []).flatMap((rule, index) => validateRule(rule, `${at}.rules[${index}]`)),
    ...validateOptionalChoice(hook.failurePolicy, FAILURE_POLICIES, `${at}.failurePolicy`),
    ...validateOptionalChoice(hook.matchPolicy, MATCH_POLICIES, `${at}.matchPolicy`),
  ];
  if (sideEffects === undefined) {
    errors.push(required(`${at}.sideEffects`, 'must specify one of None, NoneOnDryRun'));
  } else if (!SIDE_EFFECTS.includes(sideEffects)) {
    errors.push(notSupported(`${at}.sideEffects`, sideEffects, ['None', 'NoneOnDryRun']));
  }
  if (seconds !== undefined && (seconds < 1 || seconds > SECONDS_MAX)) {
    const why = 'the timeout value must be between 1 and 30 seconds';
    errors.push(invalid(`${at}.timeoutSeconds`, seconds, why));
  }
  if ('reinvocationPolicy' in hook) {
    const policies = ['IfNeeded', 'Never'];
    const place = `${at}.reinvocationPolicy`;
    errors.push(...validateOptionalChoice(hook.reinvocationPolicy, policies, place));
  }
  return [
    ...errors,
    ...validateLabelSelector(hook.namespaceSelector, `${at}.namespaceSelector`),
    ...validateLabelSelector(hook.objectSelector, `${at}.objectSelector`),
    ...validateWebhookClient(hook.clientConfig, `${at}.clientConfig`),
    ...validateMatchConditions(
      hook.matchConditions,
      `${at}.matchConditions`,
      new ExpressionScope(),
    ),
    ...reviewVersionErrors(hook.admissionReviewVersions, `${at}.admissionReviewVersions`),
  ];
}

function qualifiedNameErrors(name: string, at: string): FieldError[] {
  if (name === '') return [required(at)];
  const problems = dnsSubdomainProblems(name);
  if (problems.length > 0) return [invalid(at, name, problems.join(','))];
  return name.split('.').length < 3
    ? [invalid(at, name, 'should be a domain with at least three segments separated by dots')]
    : [];
}

function reviewVersionErrors(versions: readonly string[] = [], at: string): FieldError[] {
  const known = REVIEW_VERSIONS.join(', ');
  if (versions.length === 0) return [required(at, `must specify one of ${known}`)];
  const isRepeated = repeats(versions);
  const errors = versions.flatMap((version, index) =>
    isRepeated[index]
      ? [invalid(`${at}[${index}]`, version, 'duplicate version')]
      : validateGrammar(version, dns1035LabelProblems, `${at}[${index}]`),
  );
  return versions.some((version) => REVIEW_VERSIONS.includes(version))
    ? errors
    : [...errors, invalid(at, versions, `must include at least one of ${known}`)];
}

/**
 * Warns about a webhook that has both a rule for CONNECT requests and an `objectSelector`. The
 * selector matches no CONNECT request, so the webhook seems to guard exec but is not called for it.
 */
function selectorWarnings({ webhooks = [] }: Configuration): string[] {
  return webhooks.flatMap(({ rules = [], objectSelector = {} }, index) => {
    if (isEmptySelector(objectSelector) || !rules.some(namesConnect)) return [];
    return [
      `webhooks[${index}].objectSelector: it selects no CONNECT request, such as an exec; use a webhook without it for those`,
    ];
  });
}
