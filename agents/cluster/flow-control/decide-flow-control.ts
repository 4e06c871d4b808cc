/**
 * Maintains mandatory and suggested FlowSchemas and PriorityLevelConfigurations, by upstream's
 * rules. Pure.
 */

import { sameMeaning } from '../../../src/resources/common/equality.ts';
import {
  MANDATORY_LEVELS,
  MANDATORY_SCHEMAS,
  SUGGESTED_LEVELS,
  SUGGESTED_SCHEMAS,
} from '../../../src/resources/flowcontrol/mandatory.ts';
import type {
  FlowSchema,
  FlowSchemaCondition,
  PriorityLevelConfiguration,
} from '../../common/kinds.ts';

export type FlowObject = FlowSchema | PriorityLevelConfiguration;

export type Maintenance<T extends FlowObject> =
  | { readonly kind: 'keep' }
  | { readonly kind: 'create' | 'update'; readonly object: T }
  | { readonly kind: 'delete' };

const AUTOUPDATE = 'apf.kubernetes.io/autoupdate-spec';

/** Mandatory and suggested priority levels by name. */
export const LEVELS = { ...MANDATORY_LEVELS, ...SUGGESTED_LEVELS };
/** Mandatory and suggested flow schemas by name. */
export const SCHEMAS = { ...MANDATORY_SCHEMAS, ...SUGGESTED_SCHEMAS };

/**
 * Compares an object with its default in `specs`. A user's change is kept, unless the annotation
 * `autoupdate-spec` is `true` or the object is mandatory; an object with the annotation and without
 * a default belongs to an earlier release, and is deleted.
 */
export function maintain<T extends FlowObject>(
  name: string,
  present: T | undefined,
  specs: Readonly<Record<string, T['spec']>>,
): Maintenance<T> {
  const spec = Object.hasOwn(specs, name) ? specs[name] : undefined;
  if (present === undefined) {
    if (spec === undefined) return { kind: 'keep' };
    const metadata = { name, annotations: { [AUTOUPDATE]: 'true' } };
    return { kind: 'create', object: { metadata, spec } as unknown as T };
  }
  const { metadata } = present;
  const said = metadata.annotations?.[AUTOUPDATE];
  if (spec === undefined) return { kind: said === 'true' ? 'delete' : 'keep' };
  const isMandatory =
    Object.hasOwn(MANDATORY_SCHEMAS, name) || Object.hasOwn(MANDATORY_LEVELS, name);
  const isUntouched = said !== 'false' && said !== 'true' && metadata.generation === 1;
  const isAutomatic = isMandatory || said === 'true' || isUntouched;
  const isRight = !isAutomatic || sameMeaning(present.spec, spec);
  if (isRight && said === String(isAutomatic)) return { kind: 'keep' };
  const annotations = { ...metadata.annotations, [AUTOUPDATE]: String(isAutomatic) };
  const object = { ...present, metadata: { ...metadata, annotations } };
  return { kind: 'update', object: isRight ? object : { ...object, spec } };
}

/** The condition Dangling of a schema, without its time. */
export function danglingCondition(schema: FlowSchema, levelExists: boolean): FlowSchemaCondition {
  const level = `the PriorityLevelConfiguration object named "${schema.spec.priorityLevelConfiguration.name}"`;
  return levelExists
    ? {
        type: 'Dangling',
        status: 'False',
        reason: 'Found',
        message: `This FlowSchema references ${level} and it exists`,
      }
    : {
        type: 'Dangling',
        status: 'True',
        reason: 'NotFound',
        message: `This FlowSchema references ${level} but there is no such object`,
      };
}
