/** ClusterTrustBundles: root certificates that pods can project into their volumes. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN, validatorsOf } from '../common/declare-kind.ts';
import { invalid, required } from '../common/field-errors.ts';
import { olderVersion } from '../common/older-version.ts';
import { certificateIn, lineOfIncompleteBlock, pemBlocks } from '../common/pem.ts';
import { validateSignerName } from '../common/signer-validation.ts';
import { validateUnchanged } from '../common/values-validation.ts';
import type { ClusterTrustBundle } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

const BYTES_MAX = 1024 * 1024;
const GROUP = 'certificates.k8s.io';
const RULES = {
  namespaced: false,
  nameRule: 'path-segment',
  validateUpdate: validateTrustBundleUpdate,
} as const;

/**
 * The declaration of ClusterTrustBundle. The storage version is v1beta1, which has the same fields
 * as v1. The reason is that a replica of release 0.4.0 serves the stored bytes as v1beta1, whatever
 * apiVersion they contain.
 */
export const clusterTrustBundleKind = declareKind<ClusterTrustBundle>({
  ...PLAIN,
  ...RULES,
  group: GROUP,
  version: 'v1beta1',
  kind: 'ClusterTrustBundle',
  plural: 'clustertrustbundles',
  schema: 'io.k8s.api.certificates.v1beta1.ClusterTrustBundle',
  served: [
    {
      ...olderVersion<ClusterTrustBundle>('ClusterTrustBundle', GROUP, 'v1', {
        storage: `${GROUP}/v1beta1`,
      }),
      validators: validatorsOf({ ...RULES, validate: validateAuthorities }),
    },
  ],
  validate: validateTrustBundle,
  warnings: trustBundleWarnings,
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
    ...(signerName === '' ? [] : validateSignerName(signerName, 'spec.signerName')),
    ...bundleErrors(trustBundle, 'spec.trustBundle'),
  ];
}

/**
 * Validates a bundle in v1, which also requires that each certificate is a CA certificate and
 * occurs only once.
 */
function validateAuthorities(bundle: ClusterTrustBundle): FieldError[] {
  const errors = validateTrustBundle(bundle);
  if (errors.length > 0) return errors;
  const entries = [...pemBlocks(bundle.spec.trustBundle).entries()];
  const equal = Map.groupBy(entries, ([, { der }]) => der.toString('base64'));
  const problems = [
    ...entries.flatMap(([index, block]) =>
      certificateIn(block)?.ca ? [] : `entry ${index} does not have the CA bit set`,
    ),
    ...[...equal.values()].flatMap((same) =>
      same.length === 1
        ? []
        : `duplicate trust anchor (indices [${same.map(([index]) => index).join(' ')}])`,
    ),
  ];
  return problems.map((why) => invalid('spec.trustBundle', '<value omitted>', why));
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

/**
 * Warns about a truncated certificate. It is not an error, because upstream and release 0.4.0
 * accept it: they treat it as ignorable text between the other certificates.
 */
function trustBundleWarnings({ spec }: ClusterTrustBundle): string[] {
  const text = spec?.trustBundle ?? '';
  const line = text.length > BYTES_MAX ? undefined : lineOfIncompleteBlock(text);
  if (line === undefined) return [];
  return [
    `spec.trustBundle: the certificate at line ${line} is cut off, and pods do not get it; copy it again from BEGIN to END, or remove it`,
  ];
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
  const blocks = pemBlocks(text);
  if (blocks.length === 0) return wrong('at least one trust anchor must be provided');
  for (const [index, block] of blocks.entries()) {
    const { type, hasHeaders } = block;
    if (type !== 'CERTIFICATE') return wrong(`entry ${index} has bad block type: ${type}`);
    if (hasHeaders) return wrong(`entry ${index} has PEM block headers`);
    if (!certificateIn(block)) return wrong(`entry ${index} does not parse as X.509`);
  }
  return [];
}
