/**
 * The built-in signers, for which the cluster's certificate authority signs, and what each of them
 * requires of a request. The rules are upstream's.
 */

import 'reflect-metadata';
import { Pkcs10CertificateRequest, SubjectAlternativeNameExtension } from '@peculiar/x509';

/** The subject and subject alternative names of a certificate signing request. */
export type RequestedSubject = {
  readonly commonName: string;
  readonly organizations: readonly string[];
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  /** Alternative names of any other kind, such as email addresses and URIs. */
  readonly otherNames: readonly string[];
};

type Check = (subject: RequestedSubject, usages: readonly string[]) => string | undefined;

/** Signs certificates with which a node is a client of the API. */
export const NODE_CLIENT = 'kubernetes.io/kube-apiserver-client-kubelet';
const CLIENT = 'kubernetes.io/kube-apiserver-client';
const NODE_SERVING = 'kubernetes.io/kubelet-serving';
const OPTIONAL_USAGES = ['digital signature', 'key encipherment'];
const NODE_PREFIX = 'system:node:';

/** The check of each built-in signer. It returns the reason to refuse a request, or undefined. */
const SIGNERS: Readonly<Record<string, Check>> = {
  [CLIENT]: (_subject, usages) => usageProblem(usages, 'client auth'),
  [NODE_CLIENT]: (subject, usages) => {
    const { dnsNames, ipAddresses, otherNames } = subject;
    if (dnsNames.length + ipAddresses.length + otherNames.length > 0) {
      return 'subjectAltNames are not allowed';
    }
    return nodeProblem(subject) ?? usageProblem(usages, 'client auth');
  },
  [NODE_SERVING]: (subject, usages) => {
    const { dnsNames, ipAddresses, otherNames } = subject;
    if (dnsNames.length + ipAddresses.length === 0) return 'DNS or IP subjectAltName is required';
    if (otherNames.length > 0) return 'email and URI subjectAltNames are not allowed';
    return nodeProblem(subject) ?? usageProblem(usages, 'server auth');
  },
};

/** True if the cluster's authority signs for this signer. */
export function isOwnSigner(signerName: string): boolean {
  return Object.hasOwn(SIGNERS, signerName);
}

/**
 * Why the signer does not sign a request for `subject`; undefined if it does, or is not a built-in
 * signer.
 */
export function signerProblem(
  signerName: string,
  subject: RequestedSubject,
  usages: readonly string[],
): string | undefined {
  return SIGNERS[signerName]?.(subject, usages);
}

/**
 * Returns the node signer (client or serving) whose rules a request meets, if there is one.
 * `encoded` is the PEM request in base64. A v1beta1 request may omit `signerName`, which is then
 * inferred this way.
 */
export function nodeSignerOf(encoded: string, usages: readonly string[]): string | undefined {
  let subject: RequestedSubject;
  try {
    subject = subjectOf(new Pkcs10CertificateRequest(Buffer.from(encoded, 'base64').toString()));
  } catch {
    return undefined;
  }
  return [NODE_CLIENT, NODE_SERVING].find(
    (name) => signerProblem(name, subject, usages) === undefined,
  );
}

/** Reads the subject and subject alternative names of a PKCS #10 request. */
export function subjectOf(request: Pkcs10CertificateRequest): RequestedSubject {
  const names = alternativeNames(request)?.names.toJSON() ?? [];
  const ofType = (type: string) => names.flatMap((name) => (name.type === type ? name.value : []));
  return {
    commonName: request.subjectName.getField('CN')[0] ?? '',
    organizations: request.subjectName.getField('O'),
    dnsNames: ofType('dns'),
    ipAddresses: ofType('ip'),
    otherNames: names.flatMap(({ type, value }) => (type === 'dns' || type === 'ip' ? [] : value)),
  };
}

/** The names that a request asks for besides its subject's. */
export function alternativeNames(
  request: Pkcs10CertificateRequest,
): SubjectAlternativeNameExtension | undefined {
  return request.extensions.find((one) => one instanceof SubjectAlternativeNameExtension);
}

function nodeProblem({ commonName, organizations }: RequestedSubject): string | undefined {
  if (organizations.length !== 1 || organizations[0] !== 'system:nodes') {
    return 'subject organization is not system:nodes';
  }
  return commonName.startsWith(NODE_PREFIX) && commonName.length > NODE_PREFIX.length
    ? undefined
    : 'subject common name does not begin with system:node:';
}

function usageProblem(usages: readonly string[], needed: string): string | undefined {
  const other = usages.find((usage) => usage !== needed && !OPTIONAL_USAGES.includes(usage));
  if (other !== undefined) return `invalid usage for this certificate: ${other}`;
  return usages.includes(needed) ? undefined : `missing required usage: ${needed}`;
}
