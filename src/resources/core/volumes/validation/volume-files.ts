/**
 * Validation of volumes whose files come from the API: `secret`, `configMap`, `downwardAPI`,
 * `projected`.
 */

import {
  FILE_FIELDS,
  validateFieldRef,
  validateResourceField,
} from '../../../common/downward-fields-validation.ts';
import { forbidden, invalid, required } from '../../../common/field-errors.ts';
import {
  certificateFiles,
  KEY_TYPES,
  LIFETIME_SECONDS_MIN,
  lifetimeSecondsMax,
  validateUserAnnotations,
} from '../../../common/pod-certificates.ts';
import { validateSignerName } from '../../../common/signer-validation.ts';
import { validateLocalPath, validateOptionalChoice } from '../../../common/values-validation.ts';
import type {
  KeyToPath,
  PodCertificateProjection,
  ProjectedVolumeSource,
  Volume,
} from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';

const FILE_MODE_MAX = 0o777;
const TOKEN_SECONDS_MIN = 600;
const TOKEN_SECONDS_MAX = 2 ** 32;

type Items = readonly KeyToPath[] | undefined;
type Projection = NonNullable<ProjectedVolumeSource['sources']>[number];
type DownwardItems = NonNullable<Volume['downwardAPI']>['items'];

/** Validates `items` and file modes of a `secret` or `configMap` volume. */
export function validateKeyFiles(
  source: { readonly defaultMode?: number | undefined; readonly items?: Items },
  field: string,
): FieldError[] {
  return [
    ...modeErrors(source.defaultMode, `${field}.defaultMode`),
    ...itemErrors(source.items, `${field}.items`),
  ];
}

/** Validates the files of a `downwardAPI` volume. */
export function validateDownwardFiles(
  source: NonNullable<Volume['downwardAPI']>,
  field: string,
): FieldError[] {
  return [
    ...modeErrors(source.defaultMode, `${field}.defaultMode`),
    ...downwardErrors(source.items, field),
  ];
}

/**
 * Validates a `projected` volume. Each source may have only one type, and no two files may have the
 * same path. For a service account token or a trust bundle, a repeated path only gets a warning.
 */
export function validateProjected(projected: ProjectedVolumeSource, field: string): FieldError[] {
  const taken = new Set<string>();
  return [
    ...modeErrors(projected.defaultMode, `${field}.defaultMode`),
    ...(projected.sources ?? []).flatMap((source, index) => {
      const at = `${field}.sources[${index}]`;
      const errors = [
        ...projectionErrors(source, { field, at }),
        ...conflicts(source, taken).map((value) =>
          invalid(field, value, 'conflicting duplicate paths'),
        ),
      ];
      const given = Object.values(source).filter((one) => one !== undefined);
      if (given.length <= 1) return errors;
      return [...errors, forbidden(at, 'may not specify more than 1 volume type per source')];
    }),
  ];
}

/**
 * Validates one source of a projected volume. `at` is the path of the source. `field` is the path
 * of the whole volume, which upstream uses in errors about a service account token's `path`.
 */
function projectionErrors(
  source: Projection,
  { field, at }: { readonly field: string; readonly at: string },
): FieldError[] {
  const errors: FieldError[] = [];
  for (const kind of ['secret', 'configMap'] as const) {
    const object = source[kind];
    if (object === undefined) continue;
    if ((object.name ?? '') === '') errors.push(required(`${at}.${kind}.name`));
    errors.push(...itemErrors(object.items, `${at}.${kind}.items`));
  }
  errors.push(...downwardErrors(source.downwardAPI?.items, `${at}.downwardAPI`));
  const token = source.serviceAccountToken;
  if (token !== undefined) {
    const seconds = token.expirationSeconds ?? TOKEN_SECONDS_MIN;
    errors.push(
      ...lifetimeErrors(seconds, `${at}.serviceAccountToken.expirationSeconds`),
      ...fileErrors(token.path, `${field}.path`),
    );
  }
  const { clusterTrustBundle: bundle, podCertificate: certificate } = source;
  if (bundle) errors.push(...fileErrors(bundle.path, `${at}.clusterTrustBundle.path`));
  if (certificate) errors.push(...certificateErrors(certificate, `${at}.podCertificate`));
  return errors;
}

function certificateErrors(source: PodCertificateProjection, at: string): FieldError[] {
  const { signerName = '', keyType = '', maxExpirationSeconds: seconds } = source;
  const errors = [
    ...validateSignerName(signerName, `${at}.signerName`),
    ...validateUserAnnotations(source.userAnnotations, `${at}.userAnnotations`),
    ...validateOptionalChoice(keyType, KEY_TYPES, `${at}.keyType`),
  ];
  const max = lifetimeSecondsMax(signerName);
  if (seconds !== undefined && (seconds < LIFETIME_SECONDS_MIN || seconds > max)) {
    const bound = seconds > max ? `<= ${max}` : `>= ${LIFETIME_SECONDS_MIN}`;
    const why = `if provided, maxExpirationSeconds must be ${bound}`;
    errors.push(invalid(`${at}.maxExpirationSeconds`, seconds, why));
  }
  const files = certificateFiles(source);
  const none = 'specify at least one of credentialBundlePath, keyPath, and certificateChainPath';
  if (files.length === 0) errors.push(required(at, none));
  return [...errors, ...files.flatMap(({ field, path }) => fileErrors(path, `${at}.${field}`))];
}

function lifetimeErrors(seconds: number, field: string): FieldError[] {
  if (seconds < TOKEN_SECONDS_MIN) {
    return [invalid(field, seconds, 'may not specify a duration less than 10 minutes')];
  }
  if (seconds <= TOKEN_SECONDS_MAX) return [];
  return [invalid(field, seconds, 'may not specify a duration larger than 2^32 seconds')];
}

/**
 * Finds the files of `source` whose paths are already in `taken`, and adds the other paths to
 * `taken`. For each conflict it returns the name of the Secret or ConfigMap, or else the path.
 * Service account tokens and trust bundles are skipped.
 */
function conflicts(source: Projection, taken: Set<string>): string[] {
  const isTaken = ({ path = '' }: { readonly path?: string }) => {
    const before = taken.has(path);
    if (path !== '') taken.add(path);
    return before;
  };
  return [
    ...(source.secret?.items ?? []).filter(isTaken).map(() => source.secret?.name ?? ''),
    ...(source.configMap?.items ?? []).filter(isTaken).map(() => source.configMap?.name ?? ''),
    ...(source.downwardAPI?.items ?? []).filter(isTaken).map(({ path }) => path),
    ...certificateFiles(source.podCertificate)
      .filter(isTaken)
      .map(({ path }) => path),
  ];
}

function downwardErrors(items: DownwardItems, field: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const item of items ?? []) {
    errors.push(...fileErrors(item.path, `${field}.path`));
    if (item.fieldRef !== undefined) {
      errors.push(...validateFieldRef(item.fieldRef, FILE_FIELDS, `${field}.fieldRef`));
      if (item.resourceFieldRef !== undefined) {
        const why = 'fieldRef and resourceFieldRef can not be specified simultaneously';
        errors.push(invalid(field, 'resource', why));
      }
    } else if (item.resourceFieldRef !== undefined) {
      const at = `${field}.resourceFieldRef`;
      errors.push(...validateResourceField(item.resourceFieldRef, at, true));
    } else {
      errors.push(required(field, 'one of fieldRef and resourceFieldRef is required'));
    }
    errors.push(...modeErrors(item.mode, `${field}.mode`));
  }
  return errors;
}

function itemErrors(items: Items, field: string): FieldError[] {
  return (items ?? []).flatMap((item, index) => {
    const at = `${field}[${index}]`;
    return [
      ...((item.key ?? '') === '' ? [required(`${at}.key`)] : []),
      ...fileErrors(item.path, `${at}.path`),
      ...modeErrors(item.mode, `${at}.mode`),
    ];
  });
}

/**
 * Names that begin with `..` are reserved for the node's atomic update of all files of a volume.
 */
function fileErrors(path: string | undefined, field: string): FieldError[] {
  if (path === undefined || path === '') return [required(field)];
  const errors = validateLocalPath(path, field);
  if (!path.startsWith('..') || path.startsWith('../')) return errors;
  return [...errors, invalid(field, path, "must not start with '..'")];
}

function modeErrors(mode: number | undefined, field: string): FieldError[] {
  if (mode === undefined || (mode >= 0 && mode <= FILE_MODE_MAX)) return [];
  return [invalid(field, mode, 'must be a number between 0 and 0777 (octal), both inclusive')];
}
