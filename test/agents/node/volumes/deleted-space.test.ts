import t, { type Test } from 'tap';
import { DeletedSpace } from '../../../../agents/node/volumes/deleted-space.ts';
import { silentLogger as log } from '../../../../src/lib/logger.ts';
import { testdir } from '../../../support/testdir.ts';

const MIB = 1 << 20;

/** 10 MiB are free. Each volume has 10 MiB and the name of its year; the oldest is on another disk. */
function start(t: Test, logReserveBytes = 0) {
  const root = testdir(t, { data: {} });
  const givenUp: string[] = [];
  const kept = async () =>
    ['2003', '2001', '2002', '2000']
      .filter((name) => !givenUp.includes(name))
      .map((name) => ({
        name,
        claim: '',
        deletedAt: name,
        bytes: 10 * MIB,
        path: name === '2000' ? '/proc/self' : `${root}/data`,
        giveUp: async () => true,
      }));
  const freeBytes = async () => (1 + givenUp.length) * 10 * MIB;
  const options = { volumesDir: root, dataDir: root, logReserveBytes };
  return {
    givenUp,
    space: new DeletedSpace(
      { kept, freeBytes, log, onGivenUp: ({ name }) => givenUp.push(name) },
      options,
    ),
  };
}

for (const [wanted, free, expected] of [
  [0, 40, []],
  [10, 10, []],
  [25, 30, ['2001', '2002']],
  [41, 40, []],
] as const) {
  t.test(
    `deleted space: a reservation of ${wanted} MiB costs ${expected.length} volumes`,
    async (t) => {
      const { space, givenUp } = start(t);
      t.strictSame([await space.freeBytes(wanted * MIB), givenUp], [free * MIB, expected]);
    },
  );
}

t.test('deleted space: the log gets the space of its own disk', async (t) => {
  const { space, givenUp } = start(t, Number.MAX_SAFE_INTEGER);
  await space.keepHeadroom();
  t.strictSame(givenUp, ['2001', '2002', '2003']);
});

t.test('deleted space: a backup gets no space that would cost a deleted volume', async (t) => {
  t.equal(await start(t).space.freeBytes('spare'), 10 * MIB);
  t.equal(await start(t, Number.MAX_SAFE_INTEGER).space.freeBytes('spare'), 0);
});
