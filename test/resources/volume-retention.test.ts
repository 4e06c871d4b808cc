import t from 'tap';
import { persistentVolumeClaimKind } from '../../src/resources/core/volumes/persistent-volume-claim.ts';
import {
  KEEP_ANNOTATION,
  keepWarnings,
  parseKeepMs,
} from '../../src/resources/core/volumes/retention.ts';

t.test('retention: the annotation of a volume is warned of on a claim', async (t) => {
  const warningsFor = (annotations: Record<string, string>) => {
    const claim = { metadata: { name: 'data', annotations }, spec: {} };
    return persistentVolumeClaimKind.warnings?.(claim);
  };
  t.same(warningsFor({}), []);
  t.match(warningsFor({ [KEEP_ANNOTATION]: '72h' }), [/set it on the PersistentVolume/]);
});

t.test('retention: only a zero with a unit turns the keeping of data off', async (t) => {
  t.equal(parseKeepMs('0s'), 0);
  for (const value of ['0', '+0', '-0']) {
    t.equal(parseKeepMs(value), undefined, value);
    t.match(keepWarnings({ [KEEP_ANNOTATION]: value }), [/has no effect; set it to .* 0s/], value);
  }
});
