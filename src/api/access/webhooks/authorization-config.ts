/** AuthorizationConfiguration: the file of --authorization-config, as a chain. Pure. */

import * as v from 'valibot';
import { goDurationMs } from '../../../lib/duration.ts';
import { dnsSubdomainProblems } from '../../../resources/common/names-validation.ts';
import { AUTHORIZATION_MODES, type AuthorizationMode } from '../../auth/authorization-modes.ts';
import {
  checked,
  choice,
  fields,
  header,
  itemsOf,
  refuseField,
  refuseRepeated,
  requiredText,
  switchOf,
} from '../files/config-file.ts';
import type { AuthorizationWebhookOptions } from './authorization-webhook.ts';

/**
 * A webhook whose kubeconfig has not been read yet. `field` is the setting that names the
 * kubeconfig, for error messages.
 */
export type WebhookEntry = Omit<AuthorizationWebhookOptions, 'server'> & {
  readonly kubeconfig: { readonly field: string; readonly path: string };
};

/** The authorizers in their order. */
export type AuthorizationConfig = readonly (AuthorizationMode | WebhookEntry)[];

/** Upstream's limits and defaults. */
const CONDITIONS_MAX = 64;
const TIMEOUT_MS_MAX = 30_000;
const TTL_MS = { granted: 5 * 60_000, refused: 30_000 };

const DURATION = 'must be a duration like 3s or 5m';
const durationMs = v.pipe(
  v.string(DURATION),
  v.transform(goDurationMs),
  v.number(DURATION),
  v.minValue(0, 'must not be negative'),
);
const WEBHOOK = fields({
  timeout: v.pipe(
    durationMs,
    v.check((ms) => ms !== 0 && !(ms > TIMEOUT_MS_MAX), 'must be more than 0s and at most 30s'),
  ),
  authorizedTTL: v.optional(durationMs, '0'),
  unauthorizedTTL: v.optional(durationMs, '0'),
  cacheAuthorizedRequests: switchOf(true),
  cacheUnauthorizedRequests: switchOf(true),
  subjectAccessReviewVersion: choice('v1', 'v1beta1'),
  matchConditionSubjectAccessReviewVersion: v.optional(
    v.union([choice('v1'), v.literal('')], 'must be v1'),
  ),
  failurePolicy: choice('NoOpinion', 'Deny'),
  connectionInfo: fields({
    // kube-apiserver validates the type InClusterConfig, and then fails to start with it.
    type: v.literal('KubeConfigFile', 'must be KubeConfigFile; name a kubeconfig of the webhook'),
    kubeConfigFile: v.pipe(requiredText, v.startsWith('/', 'must be an absolute path')),
  }),
  matchConditions: itemsOf(fields({ expression: requiredText }), CONDITIONS_MAX),
});
const FILE = fields({
  ...header('apiserver.config.k8s.io', 'AuthorizationConfiguration'),
  authorizers: itemsOf(
    fields({
      type: choice(...AUTHORIZATION_MODES, 'Webhook'),
      name: requiredText,
      webhook: v.optional(WEBHOOK),
    }),
  ),
});

/** Checks all but the expressions and kubeconfigs. Throws an Error with the field. */
export function checkAuthorizationConfig(document: unknown): AuthorizationConfig {
  const { authorizers } = checked(FILE, document);
  if (authorizers.length === 0) refuseField('authorizers', 'needs at least one, such as RBAC');
  const builtIn = authorizers.map(({ type }) => (type === 'Webhook' ? '' : type));
  refuseRepeated(builtIn, (at) => `authorizers[${at}].type`);
  const names = authorizers.map(({ name }) => name);
  refuseRepeated(names, (at) => `authorizers[${at}].name`);
  return authorizers.map(({ type, name, webhook }, at) => {
    const field = `authorizers[${at}].webhook`;
    if (dnsSubdomainProblems(name).length > 0) {
      refuseField(`authorizers[${at}].name`, 'may have only small letters, digits, - and .');
    }
    if (type !== 'Webhook') {
      return webhook ? refuseField(field, 'belongs only with type: Webhook; remove it') : type;
    }
    return webhook ? entryOf(name, webhook, field) : refuseField(field, 'is required');
  });
}

function entryOf(name: string, given: v.InferOutput<typeof WEBHOOK>, field: string): WebhookEntry {
  const expressions = given.matchConditions.map(({ expression }) => expression);
  const conditionAt = (at: number) => `${field}.matchConditions[${at}].expression`;
  refuseRepeated(expressions, conditionAt);
  if (expressions.length > 0 && !given.matchConditionSubjectAccessReviewVersion) {
    const missing = `${field}.matchConditionSubjectAccessReviewVersion`;
    refuseField(missing, 'is required with matchConditions; set it to v1');
  }
  return {
    name,
    timeoutMs: given.timeout,
    // As upstream, a time of 0 stands for the default.
    ttlMs: {
      granted: given.cacheAuthorizedRequests ? given.authorizedTTL || TTL_MS.granted : 0,
      refused: given.cacheUnauthorizedRequests ? given.unauthorizedTTL || TTL_MS.refused : 0,
    },
    version: given.subjectAccessReviewVersion,
    failurePolicy: given.failurePolicy,
    matchConditions: expressions.map((expression, at) => ({ field: conditionAt(at), expression })),
    kubeconfig: {
      field: `${field}.connectionInfo.kubeConfigFile`,
      path: given.connectionInfo.kubeConfigFile,
    },
  };
}
