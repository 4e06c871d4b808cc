import t from 'tap';
import { FastCampaign } from '../../src/consensus/fast-campaign.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** A voter that lost its leader; returns the times of its campaigns, in milliseconds. */
function bench(options: { seed?: number; promisedMs?: number } = {}) {
  const { seed = 1, promisedMs = 0 } = options;
  const clock = new VirtualClock();
  const world = { vacant: true };
  const campaigns: number[] = [];
  const fastCampaign = new FastCampaign({
    clock,
    random: seededRandom(seed),
    vacant: () => world.vacant,
    campaign: () => void campaigns.push(clock.monotonicMs()),
    promisedMs,
  });
  return { clock, world, campaigns, fastCampaign };
}

t.test(
  'fast campaign: voters that lost a leader campaign soon, and not at the same time',
  async (t) => {
    const firsts = new Set<number>();
    for (let seed = 1; seed <= 20; seed++) {
      const { clock, fastCampaign, campaigns } = bench({ seed });
      fastCampaign.begin();
      clock.advance(125);
      t.ok(campaigns[0] !== undefined && campaigns[0] >= 5, `seed ${seed}: ${campaigns[0]} ms`);
      firsts.add(Math.round(campaigns[0] ?? 0));
    }
    t.ok(firsts.size > 10, 'spread over the time');
  },
);

t.test(
  'fast campaign: it campaigns a few times, then waits for the election timeout',
  async (t) => {
    const { clock, fastCampaign, campaigns } = bench();
    fastCampaign.begin();
    clock.advance(60_000);
    t.equal(campaigns.length, 4);
  },
);

t.test('fast campaign: it stops when there is a new leader', async (t) => {
  const { clock, world, fastCampaign, campaigns } = bench();
  fastCampaign.begin();
  clock.advance(125);
  const before = campaigns.length;
  world.vacant = false;
  clock.advance(60_000);
  t.equal(campaigns.length, before);
  const stopped = bench();
  stopped.fastCampaign.begin();
  stopped.fastCampaign.stop();
  stopped.clock.advance(60_000);
  t.same(stopped.campaigns, []);
});

t.test('fast campaign: it waits once for the lease promise to expire', async (t) => {
  const { clock, fastCampaign, campaigns } = bench({ promisedMs: 300 });
  fastCampaign.begin();
  clock.advance(1_000);
  const [first = 0, second = 0] = campaigns;
  t.ok(first >= 305 && first <= 425, `${first} ms`);
  t.ok(second - first <= 125, `${second - first} ms later`);
});
