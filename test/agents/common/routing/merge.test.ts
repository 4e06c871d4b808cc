import t from 'tap';
import { mergeTranslations } from '../../../../agents/common/routing/merge.ts';
import type {
  PathMatch,
  Rule,
  ServerName,
  Socket,
} from '../../../../agents/common/routing/model.ts';
import { Consent } from '../../../../agents/common/routing/ownership/consent.ts';
import { Ledger } from '../../../../agents/common/routing/ownership/ledger.ts';
import { Owners } from '../../../../agents/common/routing/ownership/owners.ts';
import type { RoutingView, Translation } from '../../../../agents/common/routing/translation.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';

const ingressService = 'kube-system/skein-ingress';
const EMPTY: RoutingView = { get: () => undefined, list: () => [] };
const ALL: PathMatch = { type: 'prefix', value: '/' };
const CHALLENGE: PathMatch = { type: 'exact', value: '/.well-known/acme-challenge/token' };
/** The name of each object is the year of its creation. */
const SOURCES = [
  'HTTPRoute/ns/2001',
  'TLSRoute/ns/2002',
  'Ingress/ns/2003',
  'HTTPRoute/ns/2004',
  'TLSRoute/ns/2005',
] as const;
const [OLD_ROUTE, OLD_STREAM, INGRESS, NEW_ROUTE, NEW_STREAM] = SOURCES;

function rule(source: string, path: PathMatch = ALL): Rule {
  return { source, path, conditions: [], filters: [], action: { type: 'respond', status: 200 } };
}

function tls(hosts: Record<string, Rule[]>, serverNames: ServerName[] = []): Socket {
  const list = Object.entries(hosts).map(([name, rules]) => ({ name, rules }));
  return { ingressService, port: 443, protocol: 'TLS', hosts: list, serverNames };
}

function merge(ofGateways: Socket[], ofIngresses: Socket[]): Translation {
  const statuses = SOURCES.map((source) => {
    const [kind, namespace, name = ''] = source.split('/');
    const object = { kind, metadata: { namespace, name, creationTimestamp: name } };
    return { kind: 'Ingress', object, status: {} } as const;
  });
  const shared = { namespace: 'kube-system', name: 'skein-ingress' };
  const selected = { ...shared, nodeSelector: { edge: 'true' } };
  return atOnce(
    mergeTranslations(
      { ingressServices: [shared], sockets: ofGateways, statuses, warnings: [] },
      { ingressServices: [selected], sockets: ofIngresses, statuses: [], warnings: [] },
      new Owners(new Consent(EMPTY, () => false), atOnce(Ledger.read(EMPTY))),
    ),
  );
}

t.test(
  'merge: at a shared host the older side comes first, and the younger is warned',
  async (t) => {
    const [old, ingress, young] = [rule(OLD_ROUTE), rule(INGRESS), rule(NEW_ROUTE)];
    const merged = merge([tls({ a: [old], b: [young] })], [tls({ a: [ingress], b: [ingress] })]);
    t.strictSame(merged.sockets, [tls({ a: [old, ingress], b: [ingress, young] })]);
    t.match(merged.warnings, [
      { object: { kind: 'Ingress' }, message: /host a .* HTTPRoute\/ns\/2001/ },
      { object: { kind: 'HTTPRoute' }, message: /host b .* Ingress\/ns\/2003/ },
    ]);
    t.match(merged.ingressServices, { length: 1, 0: { nodeSelector: { edge: 'true' } } });
  },
);

t.test("merge: only an older TLSRoute takes the connections of an Ingress's host", async (t) => {
  const passed = (name: string, source: string): ServerName => ({
    name,
    mode: 'passthrough',
    targets: [],
    source,
  });
  const https = (name: string): ServerName => ({ name, mode: 'https', certificates: [] });
  const hosts = { a: [rule(INGRESS)], b: [rule(INGRESS)] };
  const udp: Socket = { ingressService, port: 443, protocol: 'UDP', targets: [] };
  const { sockets } = merge(
    [tls({}, [passed('a', OLD_STREAM), passed('b', NEW_STREAM)]), udp],
    [tls(hosts, [https('a'), https('b')])],
  );
  t.strictSame(sockets, [tls(hosts, [passed('a', OLD_STREAM), https('b')]), udp]);
});

t.test("merge: an ACME challenge precedes a Gateway's rules, and hides none", async (t) => {
  const [route, solver] = [rule(OLD_ROUTE), rule(INGRESS, CHALLENGE)];
  const merged = merge(
    [tls({ 'a.test': [route], '.test': [route] })],
    [tls({ 'a.test': [solver], 'b.test': [solver] })],
  );
  t.strictSame(merged.sockets, [
    tls({ 'a.test': [solver, route], '.test': [route], 'b.test': [solver, route] }),
  ]);
  t.same(merged.warnings, []);
});
