import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { Session } from '../../../../src/features/volumes/node/session.ts';
import { testdir } from '../../../support/testdir.ts';

/** The session's record after a `connect` has begun. The session has no daemon. */
async function afterConnect(t: Test, record: object): Promise<Record<string, unknown>> {
  const root = testdir(t, {
    session: { 'session.json': JSON.stringify({ serial: 1, ...record }) },
  });
  const session = Session.adopt({ name: 'pvc-1', copy: root, run: root, daemons: root });
  await t.rejects(
    async () => session?.connect(4096, [], new AbortController().signal),
    /session\.qmp/,
  );
  return JSON.parse(await readFile(join(root, 'session', 'session.json'), 'utf8'));
}

t.test('volumes: release 0.4.0 can adopt a session that flushes', async (t) => {
  t.has(await afterConnect(t, { phase: 'new' }), { phase: 'started' });
});

t.test('volumes: release 0.4.0 takes a session that writes through for dead', async (t) => {
  const record = { phase: 'dead', writesThrough: true, throughPhase: 'new' };
  t.has(await afterConnect(t, record), { phase: 'dead' });
});

t.test('volumes: releases 0.4.0 and 0.5.0 take a session on an NBD device for dead', async (t) => {
  const record = { phase: 'dead', writesThrough: true, nbdPhase: 'new' };
  const { phase, throughPhase } = await afterConnect(t, record);
  t.equal(throughPhase ?? phase, 'dead');
});
