/** Chaos Mesh's StatusCheck: an HTTP request that is repeated until a threshold is reached. */

import { invalid, required } from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import { validateDuration } from './duration.ts';
import { type Check, rightsFor, validateRequest, validateStatusCodes } from './probes.ts';
import type { SpecRules } from './rules.ts';
import type { STATUS_CHECK } from './schemas/orchestration.ts';
import type { DefaultedSpec } from './schemas/shared.ts';
import type { Experiment, RunVerdict } from './status.ts';

/**
 * On an experiment, Schedule, Workflow or GameDay: the StatusChecks whose failure aborts it, as
 * `NAME` or `NAMESPACE/NAME` with commas between them, or `none`. Default: all in its namespace.
 */
export const GUARDS_ANNOTATION = 'skein.io/status-checks';
/** Names the StatusCheck that has aborted the object. */
export const ABORTED_BY_ANNOTATION = 'skein.io/aborted-by';

/** `http` is optional in the schema, but `statusCheckRules` requires it. */
export type StatusCheckSpec = DefaultedSpec<typeof STATUS_CHECK> & { readonly http: object };

export type StatusCheckRecord = {
  readonly startTime: string;
  readonly outcome: 'Success' | 'Failure';
  /** The cause of a failure. Chaos Mesh has no such field. */
  readonly message?: string;
};

export type StatusCheckCondition = {
  readonly type:
    | 'Completed'
    | 'DurationExceed'
    | 'FailureThresholdExceed'
    | 'SuccessThresholdExceed';
  readonly status: 'True' | 'False';
  /**
   * For `Completed`, this is `StatusCheck` followed by the type of the condition that ended the
   * check, such as `StatusCheckDurationExceed`.
   */
  readonly reason: string;
  readonly lastProbeTime: string;
  readonly lastTransitionTime: string;
};

export type StatusCheckStatus = {
  readonly startTime?: string;
  readonly completionTime?: string;
  readonly count?: number;
  readonly conditions?: readonly StatusCheckCondition[];
  readonly records?: readonly StatusCheckRecord[];
  /**
   * The time of the first execution that no node reported. It is kept here because `records` drops
   * old entries.
   */
  readonly missedTime?: string;
  /** Set once the check has completed. Chaos Mesh has no such field. */
  readonly verdict?: RunVerdict;
};

export type StatusCheck = Experiment<StatusCheckSpec, StatusCheckStatus>;

const TIMEOUT_SECONDS_MAX = 60;

export const statusCheckRules: SpecRules<StatusCheckSpec> = {
  validate(spec, field) {
    const { http, timeoutSeconds } = spec;
    if (http === undefined) return [required(`${field}.http`, 'give the url and the criteria')];
    const errors = [
      ...validateDuration(spec.duration, `${field}.duration`),
      ...validateRequest(http, `${field}.http`),
      ...validateStatusCodes(http.criteria.statusCode, `${field}.http.criteria.statusCode`),
      ...validateThreshold(spec, 'failureThreshold', field),
      ...validateThreshold(spec, 'successThreshold', field),
    ];
    if (timeoutSeconds > TIMEOUT_SECONDS_MAX) {
      const detail = `must be at most ${TIMEOUT_SECONDS_MAX}`;
      errors.push(invalid(`${field}.timeoutSeconds`, timeoutSeconds, detail));
    }
    return errors;
  },
  needs: (spec, field, namespace) =>
    rightsFor(checkOf(spec), { field: `${field}.http.url`, namespace, isInPods: false }),
};

export function checkOf({ http: { criteria, ...request } }: StatusCheckSpec): Check {
  return { type: 'http', ...request, statusCode: criteria.statusCode };
}

function validateThreshold(
  spec: StatusCheckSpec,
  name: 'failureThreshold' | 'successThreshold',
  field: string,
): FieldError[] {
  if (spec[name] <= spec.recordsHistoryLimit) return [];
  const detail = `could never be reached with ${spec.recordsHistoryLimit} records: raise recordsHistoryLimit`;
  return [invalid(`${field}.${name}`, spec[name], detail)];
}
