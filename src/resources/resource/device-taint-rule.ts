/** DeviceTaintRules: an administrator's taint on the devices that a selector names. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { validateConditions } from '../common/conditions-validation.ts';
import { countGeneration, declareKind, PLAIN, startGeneration } from '../common/declare-kind.ts';
import { tooMany } from '../common/field-errors.ts';
import { humanDuration } from '../common/human-duration.ts';
import { validateDriverName } from '../core/volumes/validation/volume-sources.ts';
import type { DeviceTaintRule, DeviceTaintSelector } from '../generated/kinds.ts';
import { METADATA_PARTS } from '../object-meta.ts';
import type { FieldError } from '../types.ts';
import { validateLabelName, validatePoolName, validateTaint } from './devices-validation.ts';

const CONDITIONS_MAX = 8;

/** The declaration of DeviceTaintRule. */
export const deviceTaintRuleKind = declareKind<DeviceTaintRule>({
  ...PLAIN,
  group: 'resource.k8s.io',
  version: 'v1',
  kind: 'DeviceTaintRule',
  plural: 'devicetaintrules',
  namespaced: false,
  schema: 'io.k8s.api.resource.v1.DeviceTaintRule',
  hasStatus: true,
  statusKeeps: METADATA_PARTS,
  countsGeneration: true,
  defaults: (rule) => {
    const taint = { key: '', effect: '' };
    rule.spec ??= { taint };
    rule.spec.taint ??= taint;
  },
  prepareCreate: (rule, { nowIso }) => {
    startGeneration(rule);
    rule.spec.taint.timeAdded ??= nowIso;
    rule.status = {};
  },
  prepareUpdate: (rule, old, { nowIso }) => {
    const { taint } = rule.spec;
    const { effect, timeAdded = nowIso } = old.spec.taint;
    // tolerationSeconds count from the time at which the taint got its effect.
    if ((taint.timeAdded ?? timeAdded) === timeAdded) {
      taint.timeAdded = taint.effect === effect ? timeAdded : nowIso;
    }
    countGeneration(rule, old);
  },
  validate: ({ spec }) => [
    ...selectorErrors(spec.deviceSelector ?? {}, 'spec.deviceSelector'),
    ...validateTaint(spec.taint, 'spec.taint'),
  ],
  validateStatusUpdate: ({ status: { conditions = [] } = {} }) =>
    conditions.length > CONDITIONS_MAX
      ? [tooMany('status.conditions', conditions.length, CONDITIONS_MAX)]
      : validateConditions(conditions, 'status.conditions'),
  columns: [
    NAME_COLUMN,
    column('Key', "The taint's key."),
    column('Value', "The taint's value."),
    column('Effect', 'What the taint does to claims that do not tolerate it.'),
    column('TimeAdded', 'Time since the taint got its effect.'),
    AGE_COLUMN,
  ],
  cells: (rule, nowMs) => {
    const { key = '', value = '', effect = '', timeAdded } = rule.spec?.taint ?? {};
    const added = timeAdded ? humanDuration(nowMs - Date.parse(timeAdded)) : '<unknown>';
    return [rule.metadata.name, key, value, effect, added, ageCell(rule, nowMs)];
  },
});

/**
 * Validates a device selector. An empty name is refused rather than treated as absent, because an
 * absent name selects every device.
 */
function selectorErrors({ driver, pool, device }: DeviceTaintSelector, at: string): FieldError[] {
  return [
    ...(driver === undefined ? [] : validateDriverName(driver, `${at}.driver`)),
    ...(pool === undefined ? [] : validatePoolName(pool, `${at}.pool`)),
    ...(device === undefined ? [] : validateLabelName(device, `${at}.device`)),
  ];
}
