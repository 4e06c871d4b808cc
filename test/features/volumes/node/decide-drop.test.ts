import t from 'tap';
import { decideDrop, type LinkFacts } from '../../../../src/features/volumes/node/decide-drop.ts';

const WELL: LinkFacts = {
  isBroken: false,
  unconnectedMs: 0,
  silentMs: 0,
  hungMs: 0,
  isPeerUp: true,
  isSelfUp: true,
};

const CASES: readonly (readonly [string, Partial<LinkFacts>, RegExp?])[] = [
  ['a copy that answers stays, whatever the cluster thinks of its node', { isPeerUp: false }],
  ['a broken link is dropped at once', { isBroken: true }, /broke/],
  ['a silent copy on a lost node is dropped', { silentMs: 2000, isPeerUp: false }, /not answer/],
  ['the leader gets time to find out who is cut off', { silentMs: 3000 }],
  ['but not more than the pause that is promised', { silentMs: 3500 }, /not answer/],
  ['a primary that counts as lost leaves the copy in sync', { silentMs: 20_000, isSelfUp: false }],
  ['a slow flush is waited for', { hungMs: 20_000 }],
  ['a hung disk is not', { hungMs: 30_000 }, /no write for 30 s/],
  ['a receiver gets time to start', { unconnectedMs: 5000 }],
  ['unless its node is lost', { unconnectedMs: 1, isPeerUp: false }, /no connection/],
  [
    'if both count as lost, the primary goes on alone',
    { silentMs: 2000, isPeerUp: false, isSelfUp: false },
    /not answer/,
  ],
];

for (const [claim, facts, reason = /^stays$/] of CASES) {
  t.test(`volumes: ${claim}`, async (t) => {
    t.match(decideDrop({ ...WELL, ...facts }) ?? 'stays', reason);
  });
}
