/** Certificates that a node issues for itself with the cluster's CA, whose key every member has. */

import type { CertificateSigner } from '../../../agents/cluster/index.ts';
import { type Authorizer, isAllowed } from '../../api/auth/authorizer.ts';
import {
  readCertificateRequest,
  signCertificateRequest,
} from '../../api/auth/certificate-requests.ts';
import { kubeconfigText } from '../../api/auth/kubeconfig.ts';
import { type IssueOptions, issueClient, issueServing, type KeyPair } from '../../api/auth/pki.ts';
import type { ClusterFile } from '../../data-directory/data-dir.ts';
import { type SigningKeys, trustBundle, trustedKeys } from '../../encryption/key-set.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { nthAddress } from '../../lib/ip.ts';
import { isClockSet, OUTLASTING_MS } from '../../lib/unset-clock.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';

type AuthorityFile = Pick<SigningKeys, 'caCertificatePem' | 'caKeyPem'>;

/**
 * The expiry of an administrator's certificate that is issued while the clock is not set. Such a
 * certificate cannot be revoked, so it needs an expiry even then.
 */
const UNSET_CLOCK_ADMIN_END_MS = Date.UTC(2029, 0, 1);

export const authorityOf = (file: AuthorityFile): KeyPair => ({
  certificatePem: file.caCertificatePem,
  keyPem: file.caKeyPem,
});

/**
 * Issues a serving certificate, followed by the cross certificates that link its CA to former CAs.
 * Called at every start, so that the certificate matches the node's addresses.
 */
export async function servingCertificate(
  file: ClusterFile,
  addresses: readonly string[],
  clock: Clock = systemClock,
): Promise<KeyPair> {
  const serviceIps = cidrsOf(file).serviceCidrs.map((cidr) => nthAddress(cidr, 1));
  const [signing] = trustedKeys(file);
  const { certificatePem, keyPem } = await issueServing(
    authorityOf(signing),
    { nodeName: file.node, addresses: [...addresses, ...serviceIps] },
    validity(clock, OUTLASTING_MS),
  );
  const chain = [certificatePem, ...(signing.crossCertificatePems ?? [])];
  return { certificatePem: chain.join('\n'), keyPem };
}

/** Returns a kubeconfig with a new administrator's certificate, which outlasts a rotation. */
export async function adminKubeconfig(
  file: ClusterFile,
  server: string,
  {
    clusterName = 'skein',
    clock = systemClock,
    serverName,
  }: { clusterName?: string; clock?: Clock; serverName?: string } = {},
): Promise<string> {
  const credentials = await issueClient(
    authorityOf(file),
    { name: 'skein-admin', groups: ['system:masters'] },
    validity(clock, UNSET_CLOCK_ADMIN_END_MS - clock.nowMs()),
  );
  return kubeconfigText({
    server,
    serverName,
    authorityPem: trustBundle(file),
    credentials,
    clusterName,
    userName: `${clusterName}-admin`,
  });
}

/**
 * Returns a validity period that includes the real time even if `clock` is wrong. It starts in 1970
 * and ends a year from now, or `ifUnsetMs` from now if the clock is not set.
 */
function validity(clock: Clock, ifUnsetMs: number): IssueOptions {
  return { clock, hasNoStart: true, ...(!isClockSet(clock.nowMs()) && { lifetimeMs: ifUnsetMs }) };
}

/**
 * Signs CertificateSigningRequests with the cluster's CA, for requesters that `authorizer` permits.
 */
export function certificateSigner(
  signing: () => AuthorityFile,
  authorizer: Authorizer,
  clock: Clock = systemClock,
): CertificateSigner {
  return {
    read: readCertificateRequest,
    sign: (pem, options) =>
      signCertificateRequest(authorityOf(signing()), pem, { ...options, clock }),
    permits: ({ username = '', uid, groups = [], extra = {} }, subresource) =>
      isAllowed(authorizer, {
        user: { name: username, ...(uid && { uid }), groups, extra },
        verb: 'create',
        group: 'certificates.k8s.io',
        resource: 'certificatesigningrequests',
        subresource,
        namespace: '',
        name: '',
      }),
  };
}
