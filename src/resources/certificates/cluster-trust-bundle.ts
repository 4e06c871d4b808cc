/** ClusterTrustBundles: root certificates that pods can project into their volumes. */

import { X509Certificate } from 'node:crypto';
import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { invalid, required } from '../common/field-errors.ts';
import { validateUnchanged } from '../common/values-validation.ts';
import type { ClusterTrustBundle } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { signerErrors } from './certificate-signing-request-validation.ts';

const BYTES_MAX = 1024 * 1024;
const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----\s+([^-]*)-----END \1-----/g;

/** The declaration of ClusterTrustBundle. */
export const clusterTrustBundleKind = declareKind<ClusterTrustBundle>({
  ...PLAIN,
  group: 'certificates.k8s.io',
  version: 'v1beta1',
  kind: 'ClusterTrustBundle',
  plural: 'clustertrustbundles',
  namespaced: false,
  schema: 'io.k8s.api.certificates.v1beta1.ClusterTrustBundle',
  nameRule: 'path-segment',
  validate: validateTrustBundle,
  validateUpdate: validateTrustBundleUpdate,
  selectableFields: ({ spec }) => ({ 'spec.signerName': spec?.signerName ?? '' }),
  columns: [NAME_COLUMN, column('SignerName', 'Whose certificates it vouches for.'), AGE_COLUMN],
  cells: (bundle, nowMs) => [
    bundle.metadata.name,
    bundle.spec?.signerName || '<none>',
    ageCell(bundle, nowMs),
  ],
});

/** Validates a ClusterTrustBundle. */
export function validateTrustBundle({ metadata, spec }: ClusterTrustBundle): FieldError[] {
  const { signerName = '', trustBundle = '' } = spec ?? {};
  return [
    // Metadata validation reports a missing name.
    ...nameErrors(metadata.name ?? '', signerName),
    ...(signerName === '' ? [] : signerErrors(signerName, 'spec.signerName')),
    ...bundleErrors(trustBundle, 'spec.trustBundle'),
  ];
}

/** Validates an update: `spec.signerName` is immutable. */
export function validateTrustBundleUpdate(
  bundle: ClusterTrustBundle,
  old: ClusterTrustBundle,
): FieldError[] {
  return validateUnchanged(
    bundle.spec?.signerName ?? '',
    old.spec?.signerName ?? '',
    'spec.signerName',
  );
}

/** The name must start with the signer's name, since RBAC permits writes by name. */
function nameErrors(name: string, signerName: string): FieldError[] {
  if (signerName === '') {
    if (!name.includes(':')) return [];
    const why = 'ClusterTrustBundle without signer name must not have ":" in its name';
    return [invalid('metadata.name', name, why)];
  }
  const prefix = `${signerName.replaceAll('/', ':')}:`;
  if (name.startsWith(prefix)) return [];
  const why = `ClusterTrustBundle for signerName ${signerName} must be named with prefix ${prefix}`;
  return [invalid('metadata.name', name, why)];
}

function bundleErrors(text: string, at: string): FieldError[] {
  if (text === '') return [required(at)];
  const wrong = (why: string) => [invalid(at, '<value omitted>', why)];
  if (text.length > BYTES_MAX) return wrong(`must have at most ${BYTES_MAX} bytes`);
  const blocks = [...text.matchAll(BLOCK)];
  if (blocks.length === 0) return wrong('must contain at least one trust anchor');
  for (const [index, [pem, type, content = '']] of blocks.entries()) {
    if (type !== 'CERTIFICATE') return wrong(`entry ${index} has bad block type: ${type}`);
    if (content.includes(':')) return wrong(`entry ${index} has headers, which are not allowed`);
    try {
      new X509Certificate(pem);
    } catch {
      return wrong(`entry ${index} does not parse as X.509`);
    }
  }
  return [];
}
