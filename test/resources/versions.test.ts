/** Version conversion: the fields of each version survive being stored and read again. */
import fc from 'fast-check';
import t from 'tap';
import { checkStructure } from '../../src/resources/common/decode.ts';
import type { KubeObject, ResourceKind, ServedVersion } from '../../src/resources/types.ts';
import { drawObject, generatorOf } from './random-objects.ts';
import { registry } from './support.ts';

/** As the server does it: the shape and defaults of the version, conversion, defaults of the storage version. */
function stored(kind: ResourceKind, served: ServedVersion, given: KubeObject): KubeObject {
  checkStructure(given, served.schema);
  served.defaults?.(given);
  const object = served.toStorage(given);
  kind.defaults?.(object);
  // A spec that only the defaults made has its required fields from now on.
  checkStructure(object, kind.schema);
  return object;
}

for (const kind of registry.kinds) {
  for (const served of kind.served) {
    const version = `${served.group}/${served.version}`;
    t.test(`versions: ${kind.kind} of ${version} converts both ways without loss`, async (t) => {
      fc.assert(
        fc.property(fc.nat(), (seed) => {
          const drawn = drawObject(served.schema, generatorOf(seed)) as KubeObject;
          drawn.metadata = { name: 'x' };
          const object = stored(kind, served, drawn);
          kind.prepareCreate?.(object, { nowIso: '2026-01-01T00:00:00Z' });
          const shown = served.fromStorage(structuredClone(object));
          shown.apiVersion = version;
          const problems = checkStructure(shown, served.schema, { onUnknown: 'keep' });
          t.same(problems, [], 'is of its type');
          const again = stored(kind, served, shown);
          // An update keeps the status that is there.
          if (kind.hasStatus) Object.assign(again, { status: Reflect.get(object, 'status') });
          t.same(again, object);
        }),
        { numRuns: 100, seed: 7 },
      );
    });
  }
}

t.test('versions: a conversion sets the numbers that only its own version requires', async (t) => {
  for (const kind of registry.kinds) {
    for (const served of kind.served) {
      for (let seed = 0; seed < 10; seed++) {
        const object = drawObject(kind.schema, generatorOf(seed)) as KubeObject;
        object.metadata = { name: 'x' };
        checkStructure(object, kind.schema);
        kind.defaults?.(object);
        checkStructure(object, kind.schema);
        const shown = served.fromStorage(object);
        // The check sets missing required fields to zero. Typed clients refuse an object without them.
        const complete = structuredClone(shown);
        checkStructure(complete, served.schema);
        t.has(shown, complete, served.schema);
      }
    }
  }
});
