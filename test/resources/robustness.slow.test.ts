/**
 * Every object that passes the structural check must be defaulted, validated and shown without
 * throwing.
 */
import fc from 'fast-check';
import t from 'tap';
import { checkStructure } from '../../src/resources/common/decode.ts';
import { fieldErrorText } from '../../src/resources/common/field-errors.ts';
import { fieldsOf } from '../../src/resources/common/fields.ts';
import type { KubeObject, ResourceKind, ServedVersion } from '../../src/resources/types.ts';
import { drawObject, generatorOf } from './random-objects.ts';
import { registry } from './support.ts';

/** Everything the machinery does with an object of a kind. */
function exercise(kind: ResourceKind, served: ServedVersion | undefined, seed: number): void {
  const name = served?.schema ?? kind.schema;
  const raw = drawObject(name, generatorOf(seed)) as KubeObject;
  // Half of the objects come as a client in the same process may hand them over: required fields missing.
  const problems = checkStructure(raw, name, { onUnknown: seed % 2 === 0 ? 'drop' : 'keep' });
  if (problems.length > 0) throw new Error(problems[0]?.message);
  raw.metadata ??= { name: 'x' };
  raw.metadata.name ??= '';
  served?.defaults?.(raw);
  const object = served?.toStorage(raw) ?? raw;
  kind.defaults?.(object);
  kind.prepareCreate?.(object, { nowIso: '2026-01-01T00:00:00Z' });
  kind.prepareNamed?.(object);
  kind.validate(object).map(fieldErrorText);
  const next = structuredClone(object);
  kind.prepareUpdate?.(next, object, { nowIso: '2026-01-01T00:00:00Z' });
  kind.validateUpdate?.(next, object);
  kind.prepareStatusUpdate?.(next, object, { nowIso: '2026-01-01T00:00:00Z' });
  kind.validateStatusUpdate?.(next, object);
  kind.gracePeriodSeconds?.(object, undefined);
  kind.warnings?.(object);
  kind.cells(object, 0);
  fieldsOf(kind, object);
  served?.fromStorage(object);
  const again = structuredClone(object);
  kind.defaults?.(again);
  if (JSON.stringify(again) !== JSON.stringify(object)) {
    throw new Error(`defaults are not stable for ${JSON.stringify(object)}`);
  }
}

for (const kind of registry.kinds) {
  for (const served of [undefined, ...kind.served]) {
    const version = served === undefined ? kind.version : `${served.group}/${served.version}`;
    t.test(`robustness: no ${version} ${kind.kind} throws an exception`, async () => {
      fc.assert(
        fc.property(fc.nat(), (seed) => exercise(kind, served, seed)),
        { numRuns: 150, seed: 11 },
      );
    });
  }
}
