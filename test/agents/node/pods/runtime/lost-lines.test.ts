import t from 'tap';
import { isLossPossible } from '../../../../../agents/node/pods/runtime/docker/lost-lines.ts';

const CASES = [
  ['an ordinary exit', 3, 80, false],
  ['an ordinary exit before a restart of Docker', 3, 86_400_000, false],
  ['a slow exit of a quiet container', -60_000, 15_000, false],
  ['a backlog that Docker has stored in time', 6_000, 6_100, false],
  ['a backlog that Docker wrote until it gave up', 10_200, 10_300, true],
  ['a backlog during which Docker stalled', 2_000, 25_000, true],
] as const;

t.test('lost lines: a loss is assumed only if Docker was behind for its whole limit', async (t) => {
  for (const [name, loggedMs, savedMs, expected] of CASES)
    t.equal(isLossPossible({ loggedMs, savedMs }), expected, name);
});
