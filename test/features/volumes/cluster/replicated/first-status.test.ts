import t from 'tap';
import { Site } from './site.ts';

for (const hasLevel of [false, true]) {
  t.test(`volumes: a new volume ${hasLevel ? 'has' : 'lacks'} generations`, async (t) => {
    const site = await Site.start(t, { a: 0, b: 0 }, { hasIntegrityLevel: () => hasLevel });
    await site.addClaim('data');
    await site.until(() => site.volume('data')?.status !== undefined);
    t.equal(site.volume('data')?.status?.generations !== undefined, hasLevel);
  });
}
