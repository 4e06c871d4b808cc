import t from 'tap';
import { isLossPossible } from '../../../../../agents/node/pods/runtime/docker/lost-lines.ts';

const CASES = [
  ['an ordinary exit', 3, 80, false],
  ['a slow exit of a quiet container', -60_000, 15_000, false],
  ['a backlog that Docker has stored in time', 6_000, 6_100, false],
  ['a backlog that Docker wrote until it gave up', 10_200, 10_300, true],
  ['a backlog during which Docker stalled', 2_000, 25_000, true],
] as const;

t.test('lost lines: a loss is assumed only if Docker was behind for its whole limit', async (t) => {
  for (const [name, loggedMs, savedMs, expected] of CASES)
    t.equal(isLossPossible({ loggedMs, savedMs, restartedMs: -60_000 }), expected, name);
});

t.test('lost lines: none is assumed of an exit before the start of Docker', async (t) => {
  const restart = { savedMs: 60_500, restartedMs: 60_000 };
  t.notOk(isLossPossible({ ...restart, loggedMs: 2_000 }), 'a backlog that was stored in time');
});
