/**
 * API errors: ApiError carries a Kubernetes Status with the reason, code, causes and message that
 * clients branch on. Operational errors of lower layers become a Status here and nowhere else.
 */

import { messageOf, SkeinError } from '../lib/errors.ts';
import {
  fieldErrorBody,
  fieldErrorReason,
  fieldErrorsMessage,
  listedErrors,
} from '../resources/common/field-errors.ts';
import type { TypeMeta } from '../resources/common/schema.ts';
import type { FieldError } from '../resources/types.ts';
import type { StatusCause, StatusDetails, StatusObject, Target } from './types.ts';

/** `retryAfterSeconds` for requests that certainly had no effect. */
const RETRY_AFTER_SECONDS = 1;

/** The resource that a Status names: enough to word it as upstream does. */
export type Subject = {
  /** Group of the request; '' for core. */
  readonly group: string;
  /** Plural resource name. */
  readonly plural: string;
  /** Kind, for Invalid. */
  readonly kind?: string;
};

/** The subject of a request's errors, in the group version that the client uses. */
export function subjectOf(target: Pick<Target, 'kind' | 'served'>): Subject {
  const { kind, served } = target;
  return { group: served?.group ?? kind.group, plural: kind.plural, kind: kind.kind };
}

/** A failed API call. `status` is sent to the client unchanged. */
export class ApiError extends SkeinError {
  override readonly name = 'ApiError';
  readonly status: StatusObject;

  constructor(status: StatusObject, options: { readonly cause?: unknown } = {}) {
    super('api-status', status.message ?? `status ${status.code}`, {
      ...options,
      retryable: status.code === 409 || status.code === 429 || status.code >= 500,
    });
    this.status = status;
  }

  get reason(): string {
    return this.status.reason ?? '';
  }
}

/** A failure Status as an error. */
export function failure(
  code: number,
  reason: string,
  message: string,
  details?: StatusDetails,
  cause?: unknown,
): ApiError {
  const status: StatusObject = {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    message,
    reason,
    ...(details === undefined ? {} : { details }),
    code,
  };
  return new ApiError(status, cause === undefined ? {} : { cause });
}

/** Status Success, the response to a delete that took effect. */
export function success(details: StatusDetails): StatusObject {
  return { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Success', details, code: 200 };
}

function qualified(subject: Subject): string {
  return subject.group === '' ? subject.plural : `${subject.plural}.${subject.group}`;
}

function detailsOf(subject: Subject, name: string): StatusDetails {
  return {
    ...(name === '' ? {} : { name }),
    ...(subject.group === '' ? {} : { group: subject.group }),
    kind: subject.plural,
  };
}

/** 404: `pods "x" not found`. */
export function notFound(subject: Subject, name: string): ApiError {
  return failure(
    404,
    'NotFound',
    `${qualified(subject)} "${name}" not found`,
    detailsOf(subject, name),
  );
}

/**
 * 409: `pods "x" already exists`. `isGoing`: the object is being deleted, so that a retry helps.
 */
export function alreadyExists(subject: Subject, name: string, isGoing: boolean): ApiError {
  const text = `${qualified(subject)} "${name}" already exists`;
  const message = isGoing ? `object is being deleted: ${text}` : text;
  return failure(409, 'AlreadyExists', message, detailsOf(subject, name));
}

/** The message of a lost optimistic update. */
const MODIFIED =
  'the object has been modified; please apply your changes to the latest version and try again';

/** 409: `Operation cannot be fulfilled on pods "x": <why>`. */
export function conflict(subject: Subject, name: string, why: string = MODIFIED): ApiError {
  return failure(
    409,
    'Conflict',
    `Operation cannot be fulfilled on ${qualified(subject)} "${name}": ${why}`,
    detailsOf(subject, name),
  );
}

/** 409: a precondition of the request does not hold. `what` is UID or ResourceVersion. */
export function preconditionFailed(
  subject: Subject,
  name: string,
  failed: { readonly what: string; readonly wanted: string; readonly found: string | undefined },
): ApiError {
  const { what, wanted, found = '' } = failed;
  const pair = `${what} in precondition: ${wanted}, ${what} in object meta: ${found}`;
  return conflict(subject, name, `Precondition failed: ${pair}`);
}

/** 403: `pods "x" is forbidden: <why>`. */
export function forbidden(
  subject: Subject,
  name: string,
  why: string,
  causes?: readonly StatusCause[],
): ApiError {
  const what = name === '' ? qualified(subject) : `${qualified(subject)} "${name}"`;
  return failure(403, 'Forbidden', `${what} is forbidden: ${why}`, {
    ...detailsOf(subject, name),
    ...(causes === undefined ? {} : { causes }),
  });
}

/** 503, for a failure to reach the server or node behind a request. */
export function unavailable(message: string): ApiError {
  return failure(503, 'ServiceUnavailable', message);
}

/** 400. */
export function badRequest(message: string): ApiError {
  return failure(400, 'BadRequest', message);
}

/** The Go package that upstream's messages name for a kind. */
export const packageOf = ({ group }: Pick<TypeMeta, 'group'>): string =>
  group.split('.')[0] || 'core';

/** The message for a resourceVersion that is not a number. */
export const notUnsigned = (text: string): string =>
  `strconv.ParseUint: parsing ${JSON.stringify(text)}: invalid syntax`;

/** The message for an unknown kind. */
export const unknownKind = ({ group, version, kind }: TypeMeta): string =>
  `no kind "${kind}" is registered for version "${group === '' ? '' : `${group}/`}${version}"`;

/** 405: the server does not allow this method on the requested resource. */
export function methodNotSupported(subject: Subject, verb: string): ApiError {
  return failure(
    405,
    'MethodNotAllowed',
    `${verb} is not supported on resources of kind "${qualified(subject)}"`,
    detailsOf(subject, ''),
  );
}

/** 405 with the message of a read-only kind; undefined for all others. */
export function writeRefused(target: Pick<Target, 'kind' | 'served'>): ApiError | undefined {
  const { writesRefused } = target.kind;
  if (writesRefused === undefined) return undefined;
  const subject = subjectOf(target);
  return failure(405, 'MethodNotAllowed', writesRefused, detailsOf(subject, ''));
}

/** 415. Upstream's message for a body lists the supported types; the one for a patch does not. */
export function unsupportedMediaType(message?: string): ApiError {
  const reason = 'UnsupportedMediaType';
  if (message === undefined) return failure(415, reason, '415: Unsupported Media Type', {});
  return failure(415, reason, message);
}

/** 413 for an object that exceeds the maximum stored size. */
export function objectTooLarge(bytes: number, bytesMax: number): ApiError {
  const text = `Request entity too large: the object takes ${bytes} bytes in the store, and the limit is ${bytesMax}`;
  return failure(413, 'RequestEntityTooLarge', text);
}

/** 410 Expired; `metadata.continue` may carry a token to continue with an inconsistent list. */
export function expired(message: string, continueToken?: string): ApiError {
  const base = failure(410, 'Expired', message).status;
  return new ApiError(
    continueToken === undefined ? base : { ...base, metadata: { continue: continueToken } },
  );
}

/** 410 Gone, for watches. */
export function gone(message: string): ApiError {
  return failure(410, 'Expired', message);
}

/** 500. */
export function internalError(error: unknown): ApiError {
  return failure(
    500,
    'InternalError',
    `Internal error occurred: ${messageOf(error)}`,
    { causes: [{ message: messageOf(error) }] },
    error,
  );
}

/** 422: `Pod "x" is invalid: spec.containers: Required value`; one cause per field error. */
export function invalid(subject: Subject, name: string, errors: readonly FieldError[]): ApiError {
  const listed = listedErrors(errors);
  const causes = listed.map((error) => ({
    reason: fieldErrorReason(error),
    message: fieldErrorBody(error),
    field: error.field,
  }));
  const text = fieldErrorsMessage(listed, errors.length - listed.length);
  const kind = subject.kind ?? subject.plural;
  const qualifiedKind = subject.group === '' ? kind : `${kind}.${subject.group}`;
  return failure(422, 'Invalid', `${qualifiedKind} "${name}" is invalid: ${text}`, {
    ...(name === '' ? {} : { name }),
    ...(subject.group === '' ? {} : { group: subject.group }),
    ...(kind === '' ? {} : { kind }),
    causes,
  });
}

/**
 * 409 for a write with a stale fence (leadership term); the reason distinguishes it from an
 * optimistic conflict.
 */
export function fenced(name: string, term: number, newestTerm: number): ApiError {
  return failure(
    409,
    'Fenced',
    `the write carries term ${term} of "${name}", which has ended: the newest term is ${newestTerm}`,
  );
}

/** Turns anything thrown below the API into an ApiError. */
export function toApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  if (!(error instanceof SkeinError)) return internalError(error);
  switch (error.code) {
    case 'no-leader':
      // No Retry-After: clients would retry ten times without a quorum before they report anything.
      return failure(503, 'ServiceUnavailable', noQuorum(error), undefined, error);
    case 'disk-silent':
      // No Retry-After here either: another node answers at once.
      return failure(503, 'ServiceUnavailable', error.message, undefined, error);
    case 'not-leader':
    case 'proposal-dropped':
    case 'peer-unreachable':
      return failure(
        503,
        'ServiceUnavailable',
        // That one node is out of reach says nothing about the quorum.
        error.code === 'peer-unreachable' ? error.message : noQuorum(error),
        { retryAfterSeconds: RETRY_AFTER_SECONDS },
        error,
      );
    case 'outcome-unknown':
      return failure(
        504,
        'Timeout',
        `the request was sent to the cluster, and its outcome is unknown: ${error.message}`,
        // No Retry-After: a client that repeats a create automatically would report a conflict with
        // its own object.
        undefined,
        error,
      );
    case 'store-full':
      return failure(507, 'InsufficientStorage', error.message, undefined, error);
    case 'frame-too-large':
      return failure(413, 'RequestEntityTooLarge', error.message, undefined, error);
    case 'deadline-exceeded':
    case 'aborted':
      return failure(
        504,
        'Timeout',
        `the request did not end in time: ${error.message}`,
        undefined,
        error,
      );
    default:
      return internalError(error);
  }
}

function noQuorum(error: SkeinError): string {
  return `no quorum of the cluster is reachable, nothing was changed: ${error.message}`;
}

/** 405 for a method that the resource does not have. */
export function wrongMethod(): ApiError {
  return failure(
    405,
    'MethodNotAllowed',
    'the server does not allow this method on the requested resource',
    {},
  );
}
