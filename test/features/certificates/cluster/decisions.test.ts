import t from 'tap';
import { spendBudget } from '../../../../src/features/certificates/cluster/acme/budget.ts';
import {
  afterFault,
  Fault,
  pauseOf,
  remainingMs,
  retryAfterMs,
} from '../../../../src/features/certificates/cluster/common/faults.ts';
import type { StoredCertificate } from '../../../../src/features/certificates/cluster/common/tls-secret.ts';
import {
  covers,
  decideHosts,
  decideProgress,
  namesToOrder,
} from '../../../../src/features/certificates/cluster/decide-certificate.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { type Item, ingress, item } from '../../../agents/common/routing/ingress/world.ts';
import {
  CHALLENGE,
  gateway,
  route,
  Site,
  SOLVER,
  sharing,
} from '../../../agents/common/routing/ownership/site.ts';
import { ASKS } from './objects.ts';

const DAY_MS = 86_400_000;

const listing = (key: string, host: string, rules: string[] = []) =>
  ingress(key, rules, ASKS, { tls: [{ hosts: [host], secretName: 'tls' }] });
const asking = (object: Item): Item => ({
  ...object,
  metadata: { ...object.metadata, annotations: ASKS },
});
const apart = (object: Item) => ({
  ...object,
  spec: { ...(object as { spec?: object }).spec, addresses: [{ value: '192.0.2.1' }] },
});

t.test('certificates: who gets a host, and who keeps one that it has had', async (t) => {
  const owner = ingress('a/shop', ['shop.x.test/ web']);
  const cases: [string, Item[], Item, 'gets' | 'keeps' | 'loses'][] = [
    ["nobody's host", [], listing('b/i', 'shop.x.test'), 'gets'],
    ["another's host", [owner], listing('b/i', 'shop.x.test'), 'loses'],
    ['with consent', [sharing(owner, 'b')], listing('b/i', 'shop.x.test'), 'gets'],
    [
      "below another's wildcard",
      [ingress('a/all', ['*.x.test/ web'])],
      listing('b/i', 'shop.x.test'),
      'loses',
    ],
    [
      "a wildcard over another's host",
      [owner],
      listing('b/i', '*.x.test', ['*.x.test/ web']),
      'keeps',
    ],
    ['a wildcard two labels above', [owner], listing('b/i', '*.test'), 'gets'],
    ['a listener', [owner], asking(gateway('b/g', ['HTTPS 443 shop.x.test'])), 'loses'],
    [
      'a listener at its own address',
      [owner],
      apart(asking(gateway('b/g', ['HTTPS 443 shop.x.test']))),
      'keeps',
    ],
    [
      'the host of such a listener',
      [apart(gateway('a/g', ['HTTP 80 *.x.test']))],
      listing('b/i', 'shop.x.test'),
      'keeps',
    ],
    [
      "a wildcard over its routes' hosts",
      [route('a/r', 'b/g', 'shop.x.test')],
      asking(gateway('b/g', ['HTTPS 443 *.x.test'], 'All')),
      'gets',
    ],
  ];
  for (const [name, before, object, expected] of cases) {
    const requests = new Site(...before).apply(object).secretRequests;
    const has = (granted: string[]) =>
      decideHosts(requests, { issuerName: 'default', issuer: undefined, setup: undefined, granted })
        .hosts.length > 0;
    t.equal(requests.length, 1);
    t.equal(
      has([]) ? 'gets' : has(['shop.x.test', '*.x.test']) ? 'keeps' : 'loses',
      expected,
      name,
    );
  }
});

t.test('certificates: a wildcard stands for the hosts one label below it', async (t) => {
  const needed = ['*.x.test', 'x.test', '*.a.x.test', 'c.b.x.test'];
  const hosts = [...needed, 'till.x.test'];
  const stored = (names: readonly string[]) => ({ names }) as StoredCertificate;
  t.strictSame(namesToOrder(hosts), needed);
  t.ok(covers(stored(needed), hosts));
  for (const host of needed.slice(1)) t.notOk(covers(stored(['*.x.test']), [host]), host);
});

t.test('certificates: a ListenerSet gets no key for the host of an older one', async (t) => {
  const parent = item('Gateway', 'c/g', {
    spec: {
      gatewayClassName: 'skein',
      listeners: [{ name: 'http', protocol: 'HTTP', port: 80 }],
      allowedListeners: { namespaces: { from: 'All' } },
    },
  });
  const tls = { certificateRefs: [{ name: 'tls' }] };
  const spec = {
    parentRef: { namespace: 'c', name: 'g' },
    listeners: [{ name: 'https', protocol: 'HTTPS', port: 443, hostname: 'x.test', tls }],
  };
  const sets = ['a/set', 'b/set'].map((key) => asking(item('ListenerSet', key, { spec })));
  const inputs = { issuerName: 'default', issuer: undefined, setup: undefined, granted: [] };
  for (const one of [parent, apart(parent)]) {
    const [older, younger] = new Site(one, ...sets).secretRequests.map((request) =>
      decideHosts([request], inputs),
    );
    t.strictSame([older?.hosts, younger?.hosts], [['x.test'], []]);
    t.match(younger?.refusal?.message, /listener https is not accepted/);
  }
});

t.test('certificates: an object that names no host or Secret is warned', async (t) => {
  const site = new Site(
    ingress('a/i', ['x.test/ web'], ASKS),
    asking(gateway('a/g', ['HTTPS 443'])),
  );
  t.strictSame(site.secretRequests, []);
  t.match(site.warnings('a/i'), [/set spec.tls/]);
  t.match(site.warnings('a/g'), [/a hostname/]);
});

t.test(
  "certificates: challenges are answered for a namespace's own host, after solvers",
  async (t) => {
    const proven = (namespace: string) =>
      item('tlscertificates.skein.io', `${namespace}/tls`, {
        status: { http01: { thumbprint: namespace, hosts: ['x.test'] } },
      });
    const site = new Site(listing('a/i', 'x.test', ['x.test/ web'])).apply(
      listing('b/i', 'x.test'),
      proven('b'),
    );
    const url = `http://x.test${CHALLENGE}`;
    t.not(site.rule(url)?.action.type, 'key-authorization');
    t.has(site.apply(proven('a')).rule(url)?.action, { thumbprint: 'a' });
    t.equal(
      site.apply(ingress('a/solver', [`x.test${CHALLENGE} ${SOLVER}`])).answer(url),
      `a/${SOLVER}`,
    );
  },
);

t.test('certificates: a budget refills over a week, whatever the clock did', async (t) => {
  let budgets = {};
  const spend = (namespace: string, day: number, weekly = 7) => {
    const spent = spendBudget(budgets, namespace, { weekly, nowMs: day * DAY_MS });
    budgets = spent.budgets;
    return spent.waitMs / DAY_MS;
  };
  t.strictSame(
    Array.from({ length: 9 }, () => spend('a', 100)),
    [0, 0, 0, 0, 0, 0, 0, 1, 1],
  );
  t.strictSame([spend('constructor', 100), spend('a', 101), spend('a', 101)], [0, 0, 1]);
  t.strictSame([spend('a', 0), spend('a', 1)], [1, 0], 'after a clock that was ahead');
  t.equal(spend('a', 1, 8), 0, 'a higher limit applies at once');
  spend('b', 50);
  t.strictSame(Object.keys(budgets), ['b']);
});

t.test(
  'certificates: failed orders stay below five an hour, and Retry-After is read',
  async (t) => {
    const fault = new Fault('ValidationFailed', '', { endsOrder: true });
    const random = { ...seededRandom(1), float: () => 0.999 };
    let nowMs = 0;
    for (let failedOrders = 0; failedOrders < 4; failedOrders++)
      nowMs += remainingMs(afterFault({ failedOrders }, fault, { nowMs, random }).pause, nowMs);
    t.ok(nowMs > 3_600_000);
    const headers = ['120', 'Thu, 01 Jan 1970 00:01:00 GMT', 'soon', undefined];
    t.strictSame(
      headers.map((header) => retryAfterMs(header, 0)),
      [120_000, 60_000, 0, 0],
    );
    t.equal(remainingMs(pauseOf(fault, 0, Infinity), 0), 8 * DAY_MS);
    t.equal(remainingMs(pauseOf(fault, DAY_MS, 1), 0), 0, 'a pause from the future is over');
  },
);

t.test('certificates: a dead uplink is a problem only when time runs short', async (t) => {
  const pause = pauseOf({ reason: 'ServerUnreachable', message: '' }, 0, 1);
  const stored = {
    digest: '',
    issuedBy: '',
    names: [],
    notBeforeMs: 0,
    notAfterMs: 100,
    renewAtMs: 60,
  };
  t.equal(decideProgress({ pause, errors: 9 }, stored, 70)?.holds, true);
  t.equal(decideProgress({ pause, errors: 9 }, stored, 80)?.holds, false);
  t.equal(decideProgress({ pause, errors: 1 }, undefined, 0)?.holds, true);
  t.equal(decideProgress({ pause, errors: 9 }, undefined, 0)?.holds, false);
});
