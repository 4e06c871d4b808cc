import t from 'tap';
import { persistentVolumeClaimKind } from '../../src/resources/core/volumes/persistent-volume-claim.ts';
import { KEEP_ANNOTATION } from '../../src/resources/core/volumes/retention.ts';

t.test('retention: the annotation of a volume is warned of on a claim', async (t) => {
  const warningsFor = (annotations: Record<string, string>) => {
    const claim = { metadata: { name: 'data', annotations }, spec: {} };
    return persistentVolumeClaimKind.warnings?.(claim);
  };
  t.same(warningsFor({}), []);
  t.match(warningsFor({ [KEEP_ANNOTATION]: '72h' }), [/set it on the PersistentVolume/]);
});
