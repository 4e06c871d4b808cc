import { dirname } from 'node:path';
import t from 'tap';
import { resticOf, s3OverTls } from '../../../support/repositories.ts';
import { stockProgram } from '../../../support/stock-program.ts';
import { reasonOf, roundTrip } from './round-trip.ts';

t.setTimeout(0);

for (const program of ['/usr/bin/restic', stockProgram('restic')]) {
  t.test(`restic: a run goes to S3 and back with ${program}`, { timeout: 0 }, async (t) => {
    const { PATH } = process.env;
    process.env['PATH'] = `${dirname(program)}:${PATH}`;
    t.teardown(() => Object.assign(process.env, { PATH }));
    const repository = await s3OverTls(t);
    await roundTrip(t, repository);
    const stranger = await resticOf(t, repository, { AWS_SECRET_ACCESS_KEY: 'wrong' });
    t.equal(await reasonOf(stranger.initIfAbsent()), 'AccessDenied');
    const distrustful = await resticOf(t, repository, { 'ca.crt': '' });
    t.equal(await reasonOf(distrustful.initIfAbsent()), 'UnknownAuthority');
  });
}
