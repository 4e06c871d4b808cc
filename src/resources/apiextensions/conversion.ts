/** Validation of `spec.conversion` of a CustomResourceDefinition. */

import { forbidden, invalid, required } from '../common/field-errors.ts';
import { dns1035LabelProblems } from '../common/names-validation.ts';
import { validateChoice, validateGrammar } from '../common/values-validation.ts';
import { validateWebhookClient } from '../common/webhook-client-validation.ts';
import type { CustomResourceConversion } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** Versions of ConversionReview that this server supports, the preferred one first. */
export const REVIEW_VERSIONS = ['v1', 'v1beta1'] as const;

const STRATEGIES = ['None', 'Webhook'];

/**
 * Validates `spec.conversion`. Errors use the field paths of v1beta1, where the webhook's fields
 * are siblings of `strategy`.
 */
export function conversionErrors(
  conversion: CustomResourceConversion | undefined,
  path: string,
): FieldError[] {
  if (conversion === undefined) return [];
  const { strategy, webhook } = conversion;
  const errors = validateChoice(strategy, STRATEGIES, `${path}.strategy`);
  const reviews = `${path}.conversionReviewVersions`;
  const { clientConfig, conversionReviewVersions = [] } = webhook ?? {};
  if (strategy !== 'Webhook') {
    const detail = 'should not be set when strategy is not set to Webhook';
    if (clientConfig !== undefined) errors.push(forbidden(`${path}.webhookClientConfig`, detail));
    if (conversionReviewVersions.length > 0) errors.push(forbidden(reviews, detail));
    return errors;
  }
  const at = `${path}.webhookClientConfig`;
  if (clientConfig === undefined) {
    errors.push(required(at, 'required when strategy is set to Webhook'));
  } else errors.push(...validateWebhookClient(clientConfig, at));
  return [...errors, ...reviewErrors(conversionReviewVersions, reviews)];
}

function reviewErrors(versions: readonly string[], path: string): FieldError[] {
  if (versions.length === 0) return [required(path)];
  const errors: FieldError[] = [];
  versions.forEach((version, index) => {
    if (versions.indexOf(version) < index) {
      errors.push(invalid(`${path}[${index}]`, version, 'duplicate version'));
      return;
    }
    errors.push(...validateGrammar(version, dns1035LabelProblems, `${path}[${index}]`));
  });
  if (!versions.some((version) => (REVIEW_VERSIONS as readonly string[]).includes(version))) {
    errors.push(
      invalid(path, versions, `must include at least one of ${REVIEW_VERSIONS.join(', ')}`),
    );
  }
  return errors;
}
