/** What the hub makes of the sites' exports: assignments, conflicts and routes. */

import t from 'tap';
import type { Flow } from '../../../../../src/features/fleet/cluster/services/flows/flow.ts';
import { Catalog } from '../../../../../src/features/fleet/cluster/services/hub/catalog.ts';
import { Router } from '../../../../../src/features/fleet/cluster/services/hub/router.ts';
import {
  EXPORTING_SITES,
  sharingPolicyOf,
} from '../../../../../src/features/fleet/cluster/services/hub/sharing-policy.ts';
import { fits } from '../../../../../src/features/fleet/kinds/messages.ts';
import {
  type ExportedService,
  IMPORTS_MAX,
  SERVICES_ASSIGNMENT,
  SERVICES_REPORT,
  type ServiceProperties,
  type ServicesAssignment,
} from '../../../../../src/features/fleet/kinds/services.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

const HTTP = { name: 'http', protocol: 'TCP', port: 80 } as const;
const OLD = { created: '2020-01-01T00:00:00Z' };

const web = (
  properties: Partial<ServiceProperties> = {},
  more: Partial<ExportedService> = {},
): ExportedService => ({
  service: 'shop/web',
  created: '2021-01-01T00:00:00Z',
  ready: true,
  properties: { type: 'ClusterSetIP', ports: [HTTP], ...properties },
  ...more,
});

function setUp() {
  const catalog = new Catalog();
  catalog.setPolicy('shop', sharingPolicyOf({ [EXPORTING_SITES]: 'all' }));
  const report = (cluster: string, ...exports: ExportedService[]) =>
    catalog.setCluster(cluster, { labels: {}, report: { exports } });
  const flush = () => {
    const told = new Map<string, ServicesAssignment>();
    atOnce(catalog.flush((cluster, assignment) => told.set(cluster, assignment)));
    return told;
  };
  return { catalog, report, flush };
}

t.test('catalog: the oldest export wins, and both are told of the conflict', async (t) => {
  const winner = web({ affinitySeconds: 10 }, OLD);
  for (const [reason, properties] of Object.entries<Partial<ServiceProperties>>({
    PortConflict: { ports: [{ ...HTTP, port: 81 }] },
    TypeConflict: { type: 'Headless' },
    SessionAffinityConfigConflict: { affinitySeconds: 20 },
    'LabelsConflict,AnnotationsConflict': { labels: { a: 'b' }, annotations: { a: 'b' } },
    InternalTrafficPolicyConflict: { internalTrafficPolicy: 'Local' },
    TrafficDistributionConflict: { trafficDistribution: 'PreferClose' },
  })) {
    const { report, flush } = setUp();
    report('z', winner);
    t.same(flush().get('z')?.exports, [{ service: 'shop/web' }]);
    report('a', web({ ...winner.properties, ...properties }));
    const told = [...flush().values()];
    t.same(
      told.map(({ exports }) => exports[0]?.conflict?.reason),
      [reason, reason],
    );
    t.same(told[0]?.imports[0]?.properties, winner.properties);
  }
});

t.test('catalog: of 3,000 exporters, one that flaps concerns no other', async (t) => {
  const { report, flush } = setUp();
  for (let site = 0; site < 3000; site++) report(`site-${site}`, web());
  t.equal(flush().size, 3000);
  // site-0 has the oldest export.
  for (const site of ['site-7', 'site-0']) {
    report(site, web({}, { ready: false }));
    t.equal(flush().size, 0, 'its readiness');
    for (const exports of [[], [web()]]) {
      report(site, ...exports);
      t.same([...flush().keys()], [site], 'its export');
    }
  }
  report('site-7', web({ affinitySeconds: 1 }));
  const conflicts = () =>
    [...flush().values()].flatMap(({ exports }) => exports[0]?.conflict ?? []);
  t.match(conflicts(), {
    length: 1,
    0: { reason: 'SessionAffinityConflict', message: '"site-0"' },
  });
  report('site-0');
  t.match(conflicts(), { length: 1, 0: { message: '"site-1"' } });
});

t.test(
  "catalog: sites cannot crowd out the hub's exports, or use a closed namespace",
  async (t) => {
    const { report, flush } = setUp();
    for (let site = 0; site < IMPORTS_MAX; site++)
      report(`site-${site}`, web({}, { ...OLD, service: `shop/s${site}` }));
    report('hub', web({}, { service: 'bank/web' }));
    const assignment = flush().get('site-0');
    t.match(assignment, { isTruncated: true, imports: { 0: { service: 'bank/web' } } });
    t.ok(fits(SERVICES_ASSIGNMENT.schema, assignment));
    report('stolen', web({ type: 'Headless' }, { ...OLD, service: 'bank/web' }));
    const told = flush();
    t.same([...told.keys()], ['stolen']);
    t.match(told.get('stolen')?.exports, [{ refusal: /annotate namespace bank/ }]);
  },
);

t.test('catalog: a report that would make invalid objects is refused', async (t) => {
  t.ok(fits(SERVICES_REPORT.schema, { exports: [web()] }));
  for (const bad of [
    web({}, { service: 'shop/web/x' }),
    web({}, { created: 'never' }),
    web({}, { hostnames: ['a.b'] }),
    web({ ports: [{ ...HTTP, port: 0 }] }),
    web({ labels: { 'a b': '' } }),
    web({ annotations: { a: 'x'.repeat(5000) } }),
  ])
    t.notOk(fits(SERVICES_REPORT.schema, { exports: [bad] }));
});

t.test('router: a silent site delays one connection, and is tried again later', async (t) => {
  const { catalog, report } = setUp();
  for (const site of ['origin', 'offline', 'silent', 'good']) report(site, web());
  report('unready', web({}, { ready: false }));
  const [clock, tried] = [new VirtualClock(), [] as string[]];
  const router = new Router({
    catalog,
    clock,
    isConnected: (site) => site !== 'offline',
    async connectAt(site) {
      tried.push(site);
      if (site === 'silent') throw new SkeinError('deadline-exceeded', 'silence');
      return { closed: AbortSignal.abort() } as Flow;
    },
  });
  for (const waitMs of [0, 0, 60_000]) {
    clock.advance(waitMs);
    await router.connect({ ...HTTP, service: 'shop/web' }, 'origin');
  }
  t.same(tried, ['silent', 'good', 'good', 'silent', 'good']);
});
