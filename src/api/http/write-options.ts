/**
 * Query options of writes: fieldManager, dryRun, fieldValidation, force. Upstream reports all
 * invalid values at once.
 */

import {
  forbidden,
  invalid as invalidField,
  notSupported,
} from '../../resources/common/field-errors.ts';
import type { FieldError } from '../../resources/types.ts';
import { invalid } from '../status.ts';
import type { FieldValidation, PatchType } from '../types.ts';
import type { Query } from './query.ts';

export type WriteOptions = {
  readonly dryRun: boolean;
  /** The client's fieldManager, if it gave one. */
  readonly fieldManager: string | undefined;
  /** Default Warn. */
  readonly fieldValidation: FieldValidation;
  /** Whether an apply takes over fields that others own. */
  readonly force: boolean;
};

const OPTIONS: Readonly<Record<string, string>> = {
  POST: 'CreateOptions',
  PUT: 'UpdateOptions',
  PATCH: 'PatchOptions',
};
const VALIDATIONS: readonly string[] = ['', 'Ignore', 'Strict', 'Warn'];
const FIELD_MANAGER_BYTES_MAX = 128;

/** The options of a write; 422 if any is invalid. `patch`: its type, if it is one. */
export function writeOptions(query: Query, method: string, patch?: PatchType): WriteOptions {
  const manager = query.text('fieldManager');
  const validation = query.text('fieldValidation') ?? '';
  const force = query.optionalFlag('force');
  const errors = [...managerErrors(manager), ...dryRunErrors(query.all('dryRun'))];
  if (patch !== undefined && patch !== 'apply' && force !== undefined) {
    errors.unshift(forbidden('force', 'may not be specified for non-apply patch'));
  }
  if (!VALIDATIONS.includes(validation)) {
    errors.push(notSupported('fieldValidation', validation, VALIDATIONS));
  }
  refuseOptions(OPTIONS[method] ?? 'CreateOptions', errors);
  return {
    dryRun: query.all('dryRun').length > 0,
    fieldManager: manager,
    fieldValidation: validation === '' ? 'Warn' : (validation as FieldValidation),
    force: force ?? false,
  };
}

/** True for a dry run of a delete; 422 for an invalid value. `asked` are the values of `dryRun`. */
export function dryRunOfDelete(asked: readonly unknown[]): boolean {
  refuseOptions('DeleteOptions', dryRunErrors(asked));
  return asked.length > 0;
}

function dryRunErrors(asked: readonly unknown[]): FieldError[] {
  return asked.every((value) => value === 'All') ? [] : [notSupported('dryRun', asked, ['All'])];
}

function managerErrors(name: string | undefined): FieldError[] {
  if (name === undefined) return [];
  const errors: FieldError[] = [];
  if (Buffer.byteLength(name) > FIELD_MANAGER_BYTES_MAX) {
    const detail = `may not be more than ${FIELD_MANAGER_BYTES_MAX} bytes`;
    errors.push({ type: 'TooLong', field: 'fieldManager', badValue: name, detail });
  }
  const unprintable = /[^\P{C}]|[\p{Zl}\p{Zp}]/u.exec(name);
  if (unprintable !== null) {
    const code = name.codePointAt(unprintable.index)?.toString(16).toUpperCase().padStart(4, '0');
    const detail = `invalid character U+${code} (at position ${unprintable.index})`;
    errors.push(invalidField('fieldManager', name, detail));
  }
  return errors;
}

function refuseOptions(kind: string, errors: readonly FieldError[]): void {
  if (errors.length === 0) return;
  throw invalid({ group: 'meta.k8s.io', plural: kind.toLowerCase(), kind }, '', errors);
}
