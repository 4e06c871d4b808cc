/**
 * Checks the certificates in TLS Secrets. An expired certificate is no problem if nothing uses it.
 */

import { X509Certificate } from 'node:crypto';
import { GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import type { Certificate } from '../../../../agents/common/routing/model.ts';
import { certificateOf } from '../../../../agents/common/routing/references.ts';
import { parseKey } from '../../../client/keys.ts';
import type { ObjectKey } from '../../../client/types.ts';
import type { ObjectRef, Remedy } from '../../../contracts/diagnostics.ts';
import { decodeBase64Text } from '../../../lib/decode-text.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Secret } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { kubectlIn } from '../common/commands.ts';
import { causedBy, diagnose, type Finding, fine } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { lookUp, mayReadAll, readable } from '../common/lookups.ts';
import { refOf, timeText, titleOf } from '../common/refs.ts';
import { genericExplainer } from '../generic.ts';
import { evaluateRefusal } from './refusals.ts';

export type Listener = {
  readonly name: string;
  readonly tls?: { certificateRefs?: { kind?: string; namespace?: string; name: string }[] };
};
type Gateway = KubeObject & { readonly spec?: { readonly listeners?: Listener[] } };

const TLS = 'kubernetes.io/tls';
const TLS_INDEX = 'why/tls';
const USERS_MAX = 5;
/** Reasons of a healthy TLSCertificate for which no certificate is on its way. */
const LEFT_TO_OTHERS = ['LeftToCertManager', 'ForeignSecret'];

export const secretExplainer: Explainer<Secret> = {
  // Only TLS Secrets are candidates. Others, such as Helm's, are large and need not be parsed.
  candidates({ client }) {
    client.informer('Secret').addIndex(TLS_INDEX, tlsIndex, [TLS]);
    return client.informer('Secret').byIndex(TLS_INDEX, TLS);
  },
  mayHaveProblem: (secret, world) =>
    !!secret.data?.['tls.crt'] && evaluateValidity(secret, world).severity !== 'ok',
  *explain(secret, world) {
    if (!secret.data?.['tls.crt']) return yield* genericExplainer.explain(secret, world);
    const finding = evaluateUsable(secret, world);
    if (finding.severity === 'ok' || finding.reason === 'NotServed')
      return diagnose(secret, finding);
    const users = (yield* findUsers(secret, world)).slice(0, USERS_MAX);
    const evidence = users.map((object) => ({ text: `${titleOf(object)} uses it`, object }));
    if (users.length > 0) return diagnose(secret, { ...finding, evidence });
    const { namespace } = secret.metadata;
    if (!mayReadAll(world, 'Ingress', namespace) || !mayReadAll(world, 'Pod', namespace)) {
      const cause = `${finding.cause}; you may not read all the Ingresses and pods that could use it`;
      return diagnose(secret, { ...finding, severity: 'warning', cause });
    }
    const cause = `${finding.cause}; no Ingress, Gateway or pod uses it`;
    return diagnose(secret, { ...finding, severity: 'ok', cause });
  },
};

/** The Secrets that a listener of a Gateway in the namespace `own` names. */
export function secretsOf({ tls }: Listener, own: string | undefined): ObjectKey[] {
  return (tls?.certificateRefs ?? []).flatMap(({ kind = 'Secret', namespace = own, name }) =>
    kind === 'Secret' ? { namespace, name } : [],
  );
}

/**
 * Like `evaluateCertificate`. If the cluster is asked to issue the certificate, the cause comes
 * from the TLSCertificate of the same name.
 */
export function* evaluateIssuance(
  key: ObjectKey,
  title: string,
  world: World,
): Steps<Finding | undefined> {
  const effect = `${title} has no valid certificate`;
  const finding = evaluateCertificate(key, effect, world);
  const ref = {
    apiVersion: 'skein.io/v1',
    kind: 'TLSCertificate',
    namespace: key.namespace ?? '',
    name: key.name,
  };
  const issuance = world.mayRead(ref) ? yield* world.explain(ref) : undefined;
  if (issuance === undefined) return finding;
  if (issuance.severity !== 'ok') {
    const caused = causedBy(issuance, finding ? effect : `${title} gets no new certificate`);
    return { ...caused, severity: finding?.severity ?? 'warning' };
  }
  if (finding === undefined) return undefined;
  if (finding.reason === 'TlsSecretNotFound' && !LEFT_TO_OTHERS.includes(issuance.reason))
    return fine('WaitingForCertificate', `${title} waits for its certificate: ${issuance.cause}`);
  return {
    ...finding,
    evidence: [...(finding.evidence ?? []), { text: issuance.cause, object: ref }],
  };
}

/**
 * Explains why clients cannot trust the Secret that a listener names. The cause begins with
 * `effect`.
 */
function evaluateCertificate(key: ObjectKey, effect: string, world: World): Finding | undefined {
  const secret = lookUp(world, 'Secret', key);
  if (secret === 'hidden') return undefined;
  if (secret === 'missing') {
    return {
      severity: 'error',
      reason: 'TlsSecretNotFound',
      cause: `${effect}: its TLS Secret ${key.namespace}/${key.name} does not exist`,
      remedies: [
        {
          text: 'Create the Secret. If a certificate issuer should create it, check that issuer',
          command: createCommand(key),
        },
      ],
    };
  }
  const parsed = certificateOf(secret);
  const finding: Finding =
    'problem' in parsed
      ? {
          severity: 'error',
          reason: 'InvalidCertificate',
          cause: `${titleOf(secret)} ${parsed.problem}`,
          remedies: [replacement(key)],
        }
      : evaluateUsable(secret, world);
  return finding.severity === 'ok' ? undefined : causedBy(diagnose(secret, finding), effect);
}

/**
 * Like `evaluateCertificate`, for a certificate that a proxy presents. Its expiry is reported even
 * if the user may not read the Secret, since every client can see that date.
 */
export function evaluatePresented(
  { secret, pem }: Certificate,
  effect: string,
  world: World,
): Finding | undefined {
  const key = parseKey(secret);
  if (lookUp(world, 'Secret', key) !== 'hidden') return evaluateCertificate(key, effect, world);
  const { validToDate } = new X509Certificate(pem);
  if (world.nowMs <= validToDate.getTime()) return undefined;
  return {
    severity: 'error',
    reason: 'CertificateExpired',
    cause: `${effect}: clients get a certificate that expired on ${timeText(validToDate)}`,
    remedies: [{ text: 'Ask someone who may write its Secret to replace it' }],
  };
}

function evaluateUsable(secret: Secret, world: World): Finding {
  const refusal = evaluateRefusal(secret, world);
  if (refusal === undefined) return evaluateValidity(secret, world);
  return { ...refusal, remedies: [replacement(secret.metadata)] };
}

function evaluateValidity(secret: Secret, { nowMs }: World): Finding {
  const leaf = leafOf(secret);
  const failing = { severity: 'error', remedies: [replacement(secret.metadata)] } as const;
  if (!leaf) {
    const cause = `${titleOf(secret)} has a tls.crt that is no certificate`;
    return { ...failing, reason: 'InvalidCertificate', cause };
  }
  const subject = `The certificate in ${titleOf(secret)}`;
  const [from, to] = [leaf.validFromDate, leaf.validToDate];
  if (nowMs > to.getTime())
    return {
      ...failing,
      reason: 'CertificateExpired',
      cause: `${subject} expired on ${timeText(to)}`,
    };
  if (nowMs < from.getTime())
    return {
      ...failing,
      reason: 'CertificateNotYetValid',
      cause: `${subject} is not valid before ${timeText(from)}`,
    };
  return fine('CertificateValid', `${subject} is valid until ${timeText(to)}`);
}

function leafOf({ data }: Secret): X509Certificate | undefined {
  try {
    return new X509Certificate(decodeBase64Text(data?.['tls.crt']));
  } catch {
    return undefined;
  }
}

function* findUsers({ metadata: { namespace, name } }: Secret, world: World): Steps<ObjectRef[]> {
  const ingresses = (yield* readable(world, 'Ingress', namespace)).filter(({ spec }) =>
    spec?.tls?.some(({ secretName }) => secretName === name),
  );
  const pods = (yield* readable(world, 'Pod', namespace)).filter(({ spec }) =>
    spec.volumes?.some(
      ({ secret, projected }) =>
        secret?.secretName === name || projected?.sources?.some((one) => one.secret?.name === name),
    ),
  );
  // A Gateway of any namespace may have been granted the Secret.
  const gateways = ((yield* readable(world, GATEWAY_KINDS.Gateway)) as Gateway[]).filter(
    ({ metadata, spec }) =>
      spec?.listeners
        ?.flatMap((listener) => secretsOf(listener, metadata.namespace))
        .some((key) => key.namespace === namespace && key.name === name),
  );
  return [...ingresses, ...gateways, ...pods].map(refOf);
}

function replacement(key: ObjectKey): Remedy {
  const command = `${createCommand(key)} --dry-run=client -o yaml | kubectl apply -f -`;
  return { text: 'Replace it with a valid certificate', command };
}

function createCommand({ namespace = '', name }: ObjectKey): string {
  return kubectlIn(namespace, 'create', 'secret', 'tls', name, '--cert=tls.crt', '--key=tls.key');
}

function tlsIndex({ type }: Secret): string[] {
  return type === TLS ? [TLS] : [];
}
