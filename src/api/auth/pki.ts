/**
 * The cluster's PKI: one ECDSA P-256 CA created at first start, serving certificates for every
 * node's API, and client certificates whose subject is the user. Keys and certificates are PEM
 * text; the caller stores them.
 */

import 'reflect-metadata';
import { createHash } from 'node:crypto';
import {
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type JsonName,
  X509Certificate,
} from '@peculiar/x509';
import { type IssueOptions, issue, issueForServer, type KeyPair, NO_END } from '../../lib/x509.ts';

export {
  type AuthorityOptions,
  certify,
  createAuthority,
  crossSign,
  type IssueOptions,
  type KeyPair,
  NO_END,
  SIGNING,
  signingKeyOf,
} from '../../lib/x509.ts';

export type ServingRequest = {
  /** Becomes the common name and one of the DNS names. */
  readonly nodeName: string;
  /** Further DNS names and IP addresses of this node's API. */
  readonly addresses: readonly string[];
};

/** DNS names of every API server, inside the cluster and on its own host. */
const COMMON_NAMES = [
  'kubernetes',
  'kubernetes.default',
  'kubernetes.default.svc',
  'kubernetes.default.svc.cluster.local',
  'localhost',
];
const LOOPBACK = ['127.0.0.1', '::1'];

/**
 * Issues a serving certificate for one node's API, valid for its names, the service names and
 * loopback.
 */
export async function issueServing(
  authority: KeyPair,
  request: ServingRequest,
  options: IssueOptions = {},
): Promise<KeyPair> {
  const names = new Set([request.nodeName, ...COMMON_NAMES, ...LOOPBACK, ...request.addresses]);
  return issueForServer(authority, { commonName: request.nodeName, names: [...names] }, options);
}

/** Issues a client certificate: the common name is the user, each organization a group. */
export async function issueClient(
  authority: KeyPair,
  user: { readonly name: string; readonly groups: readonly string[] },
  options: IssueOptions = {},
): Promise<KeyPair> {
  const subject: JsonName = [...user.groups.map((group) => ({ O: [group] })), { CN: [user.name] }];
  return issue(authority, subject, options, [
    new ExtendedKeyUsageExtension([ExtendedKeyUsage.clientAuth]),
  ]);
}

/** The wall time at which a CA's certificate expires; infinite if it never does. */
export function authorityEndMs(certificatePem: string): number {
  const { notAfter } = new X509Certificate(certificatePem);
  return notAfter < NO_END ? notAfter.getTime() : Number.POSITIVE_INFINITY;
}

/** SHA-256 of the certificate's DER form, by which join tokens identify the CA. */
export function authorityHash(certificatePem: string): Buffer {
  const der = Buffer.from(new X509Certificate(certificatePem).rawData);
  return createHash('sha256').update(der).digest();
}
