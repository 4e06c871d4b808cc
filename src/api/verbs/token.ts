/**
 * serviceaccounts/token: issues a service account token with an expiry and audiences, optionally
 * bound to an object.
 */

import { invalid as invalidField } from '../../resources/common/field-errors.ts';
import type { Pod, TokenRequest as TokenRequestObject } from '../../resources/generated/kinds.ts';
import type { FieldError, KubeObject } from '../../resources/types.ts';
import { objectKey } from '../../store/keys.ts';
import { admitOwn } from '../admission/chain.ts';
import type { VerbRequest } from '../admission/types.ts';
import { isAllowed, nodeOf } from '../auth/authorizer.ts';
import { needsAudience } from '../auth/nodes/pod-references.ts';
import { decodeTyped } from '../objects/body.ts';
import type { ApiContext } from '../objects/context.ts';
import { nowIso } from '../objects/context.ts';
import { badRequest, conflict, failure, forbidden, invalid, notFound } from '../status.ts';
import type { ObjectAnswer, TokenRequest } from '../types.ts';
import { agreeOnNamespace } from './create.ts';
import { getObject } from './get.ts';

const API_VERSION = 'authentication.k8s.io/v1';
const EXPECTED = {
  kind: 'TokenRequest',
  group: 'authentication.k8s.io',
  version: 'v1',
  schema: 'io.k8s.api.authentication.v1.TokenRequest',
};
const SUBJECT = { group: 'authentication.k8s.io', plural: 'tokenrequests', kind: 'TokenRequest' };
const EXPIRATION_DEFAULT_SECONDS = 3_600;
const EXPIRATION_MIN_SECONDS = 600;
const EXPIRATION_MAX_SECONDS = 2 ** 32;
/** Kinds that a token may be bound to. */
const BINDABLE: Readonly<Record<string, string>> = {
  Pod: 'pods',
  Secret: 'secrets',
  Node: 'nodes',
};

/** Issues a token for the body's TokenRequest. */
export async function createToken(request: VerbRequest, body: unknown): Promise<ObjectAnswer> {
  const { verbs, context } = request;
  const { tokens } = verbs;
  if (tokens === undefined) {
    throw failure(501, 'NotImplemented', 'service account tokens are not issued by this server');
  }
  const tokenRequest = decodeTyped(context, EXPECTED, body) as TokenRequestObject;
  agreeOnNamespace(request.target, tokenRequest);
  const write = { operation: 'create', own: EXPECTED, object: tokenRequest } as const;
  await admitOwn(request, write);
  const { item } = await getObject(request, {});
  const account = item?.object as KubeObject;
  const { name, namespace = '', uid = '' } = account.metadata;
  const expirationSeconds = tokenRequest.spec?.expirationSeconds ?? EXPIRATION_DEFAULT_SECONDS;
  const wanted = tokenRequest.metadata.name ?? '';
  if (wanted !== '' && wanted !== name) {
    const why = 'must match the service account name if specified';
    throw invalid(SUBJECT, name, [invalidField('metadata.name', wanted, why)]);
  }
  const wantedUid = tokenRequest.metadata.uid ?? '';
  if (wantedUid !== '' && wantedUid !== uid) {
    const why = `the UID in the token request (${wantedUid}) does not match the UID of the service account (${uid})`;
    throw conflict({ group: EXPECTED.group, plural: EXPECTED.kind }, name, why);
  }
  checkExpiration(expirationSeconds);
  const audiences = tokenRequest.spec?.audiences ?? [];
  const boundObject = boundObjectOf(verbs, namespace, tokenRequest);
  await checkNode(request, account, { bound: boundObject, spec: tokenRequest.spec });
  const pod =
    boundObject?.kind === 'Pod' ? podAt(verbs.store, namespace, boundObject.name) : undefined;
  if (pod !== undefined && (pod.spec.serviceAccountName || 'default') !== name) {
    throw badRequest(
      `cannot bind token for serviceaccount "${name}" to pod running with different serviceaccount name.`,
    );
  }
  const issued = await tokens.issue({
    namespace,
    serviceAccount: name,
    serviceAccountUid: uid,
    audiences,
    expirationSeconds,
    ...(boundObject === undefined ? {} : { boundObject }),
    ...nodeOfPod(verbs, pod),
  });
  const answer = {
    kind: 'TokenRequest',
    apiVersion: API_VERSION,
    metadata: { name, namespace, creationTimestamp: nowIso(verbs.clock) },
    spec: { ...tokenRequest.spec, audiences: issued.audiences, expirationSeconds },
    status: { token: issued.token, expirationTimestamp: issued.expirationTimestamp },
  };
  return { code: 201, bytes: Buffer.from(JSON.stringify(answer), 'utf8') };
}

function checkExpiration(seconds: number): void {
  const field = 'spec.expirationSeconds';
  const errors: FieldError[] = [];
  if (seconds < EXPIRATION_MIN_SECONDS) {
    errors.push(invalidField(field, seconds, 'may not specify a duration less than 10 minutes'));
  }
  if (seconds > EXPIRATION_MAX_SECONDS) {
    errors.push(
      invalidField(field, seconds, 'may not specify a duration larger than 2^32 seconds'),
    );
  }
  if (errors.length > 0) throw invalid(SUBJECT, '', errors);
}

/** The object that the token is bound to; it must exist, with the requested uid. */
function boundObjectOf(
  verbs: ApiContext,
  namespace: string,
  tokenRequest: TokenRequestObject,
): TokenRequest['boundObject'] {
  const reference = tokenRequest.spec?.boundObjectRef;
  if (reference === undefined) return undefined;
  const { apiVersion = '', kind = '', name = '', uid: wanted = '' } = reference;
  const plural = BINDABLE[kind];
  if (plural === undefined) {
    const type = `${apiVersion.includes('/') ? '' : '/'}${apiVersion}, Kind=${kind}`;
    throw badRequest(`cannot bind token to object of type ${type}`);
  }
  const scope = kind === 'Node' ? {} : { namespace };
  const found = verbs.store.get(objectKey({ group: '', plural, name, ...scope }));
  if (found === undefined) throw notFound({ group: '', plural }, name);
  const { uid = '' } = (found.object as KubeObject).metadata;
  if (wanted !== '' && wanted !== uid) {
    const why = `the UID in the bound object reference (${wanted}) does not match the UID in record. The object might have been deleted and then recreated`;
    throw conflict({ group: '', plural }, name, why);
  }
  return { kind, name, uid };
}

/** A node gets tokens only for its pods: bound to the pod, and for audiences that the pod uses. */
async function checkNode(
  { verbs: { store, permissions }, context: { user } }: VerbRequest,
  { metadata }: KubeObject,
  { bound, spec }: Pick<TokenRequestObject, 'spec'> & { bound: TokenRequest['boundObject'] },
): Promise<void> {
  const node = nodeOf(user);
  if (node === undefined) return;
  const { namespace = '' } = metadata;
  const subject = { group: '', plural: 'serviceaccounts' };
  const refuse = (why: string) => forbidden(subject, metadata.name, `node requested token ${why}`);
  if (bound?.kind !== 'Pod') throw refuse('not bound to a pod');
  if (!spec?.boundObjectRef?.uid) throw refuse('with a pod binding without a uid');
  const pod = podAt(store, namespace, bound.name);
  if (pod?.spec.nodeName !== node) throw refuse('bound to a pod scheduled on a different node');
  const [audience = '', ...others] = spec.audiences ?? [];
  if (others.length > 0) {
    throw forbidden(subject, metadata.name, 'node may only request 0 or 1 audiences');
  }
  if (needsAudience(store, pod, audience)) return;
  // RBAC may grant further audiences, for credential providers and CSI drivers.
  const verb = 'request-serviceaccounts-token-audience';
  const asked = { group: '', resource: audience, subresource: '', namespace, name: metadata.name };
  if (permissions && (await isAllowed(permissions.authorizer, { user, verb, ...asked }))) return;
  const why = `audience ${JSON.stringify(audience)} not found in pod spec volume, ${user.name} is not authorized to request tokens for this audience`;
  throw forbidden(subject, metadata.name, why);
}

/**
 * The node of the bound pod; undefined if the token is not bound to a pod, or the pod is not
 * scheduled.
 */
function nodeOfPod({ store }: ApiContext, pod: Pod | undefined): Pick<TokenRequest, 'node'> {
  if (pod === undefined) return {};
  const name = pod.spec.nodeName ?? '';
  const node = store.get(objectKey({ group: '', plural: 'nodes', name }))?.object;
  const uid = (node as KubeObject | undefined)?.metadata.uid;
  return uid === undefined ? {} : { node: { name, uid } };
}

function podAt(store: ApiContext['store'], namespace: string, name: string): Pod | undefined {
  const key = objectKey({ group: '', plural: 'pods', namespace, name });
  return store.get(key)?.object as Pod | undefined;
}
