/** Cases for the fields of Ingresses, their classes, and cert-manager's solver. */

import type { V1Ingress } from '@kubernetes/client-node';
import { waitFor } from '../support/cluster.ts';
import { ask } from './clients.ts';
import { AUTHORITY, applyAll, certificateFor, echoServices, tlsSecret } from './fixture.ts';
import {
  backendOf,
  coreObject,
  hostOf,
  type IngressCase,
  ingressClass,
  ingressOf,
  NAMESPACE,
} from './ingress-case.ts';

const CHALLENGE = '/.well-known/acme-challenge/t0-k_n';
const SOLVER = 'cm-acme-http-solver-x7k2p';
const ca = AUTHORITY.certificatePem;

/** `spec.tls` with the host and the Secret of this name. */
export const tlsOf = (name: string) => ({ tls: [{ secretName: name, hosts: [hostOf(name)] }] });

/** The Secret for `tlsOf(name)`. */
export async function secretOf(name: string, ...more: string[]): Promise<object> {
  return tlsSecret(NAMESPACE, name, await certificateFor(hostOf(name), ...more));
}

export const RULE_CASES: readonly IngressCase[] = [
  {
    claim: 'Exact comes first, then the longest of Prefix and ImplementationSpecific',
    name: 'paths',
    rules: ['/api/ a', '=/api b', '/api/v2 c', '~/img b:http', '=/gone none'],
    answers: {
      '/api': 'b /api',
      '/api/': 'a /api/',
      '/api/v2/x?q=1': 'c /api/v2/x?q=1',
      '/api/v22': 'a /api/v22',
      '/apis': '404',
      '/API': '404',
      '/imgs': 'b /imgs',
      '/gone': '503',
    },
  },
  {
    claim: 'a wildcard host stands for one label, and yields to an exact one',
    name: 'wild',
    rules: ['*.wild.ingress.test/ a', 'x.wild.ingress.test/x b'],
    answers: {
      'http://y.wild.ingress.test/': 'a /',
      'http://x.wild.ingress.test/x': 'b /x',
      'http://x.wild.ingress.test/': '404',
      'http://z.y.wild.ingress.test/': '404',
      '/': '404',
    },
  },
  {
    claim: 'the older Ingress keeps a path, and the other is told',
    name: 'conflict',
    objects: [ingressOf('conflict-later', { rules: ['/ b', '/own b'] }, hostOf('conflict'))],
    answers: { '/': 'a /', '/own': 'b /own' },
    async check(t, { cluster }) {
      const args = ['-n', NAMESPACE, 'events', '--for', 'ingress/conflict-later'];
      const events = await waitFor(
        'the event',
        async () => (await cluster.kubectl(args)) || undefined,
      );
      t.match(events, /Conflict.*already served by Ingress\/ingress\/conflict$/m);
    },
  },
  {
    claim:
      "a port's appProtocol selects HTTP/2, and an ExternalName leads to the Service that it names",
    name: 'services',
    rules: ['/ a:h2c', '/far far'],
    objects: [
      coreObject('Service', 'far', {
        spec: { type: 'ExternalName', externalName: 'b.ingress.svc' },
      }),
    ],
    answers: { '/far': 'b /far' },
    async check(t, { get }) {
      t.equal((await get('/')).echo?.version, '2.0');
    },
  },
  {
    claim: "an ExternalName is resolved by the node's resolver, whose own address gets no request",
    name: 'resolved',
    rules: ['/ resolver'],
    objects: [
      coreObject('Service', 'resolver', {
        spec: { type: 'ExternalName', externalName: 'ns.dns.cluster.local' },
      }),
    ],
    answers: { '/': '503' },
    async check(t, { cluster }) {
      const args = [
        'get',
        'events',
        '-n',
        NAMESPACE,
        '--field-selector=reason=NotServed,involvedObject.name=resolver',
      ];
      const events = await waitFor(
        'the event',
        async () => (await cluster.kubectl(args)) || undefined,
      );
      t.match(events, /leads to 169\.254\.20\.10, a link-local address/);
    },
  },
  {
    claim: 'a changed Secret is served by every node, and an unfit one harms no other host',
    name: 'tls',
    spec: tlsOf('tls'),
    objects: [
      await secretOf('tls'),
      ingressOf('unfit', { spec: tlsOf('unfit') }),
      tlsSecret(NAMESPACE, 'unfit', { certificatePem: 'none', keyPem: 'none' }),
    ],
    answers: { '/a?b': '308 https://tls.ingress.test/a?b', 'https://unfit.ingress.test/': 'a /' },
    async check(t, { cluster, addresses, get }) {
      const url = 'https://tls.ingress.test/';
      t.equal((await get(url, { ca })).echo?.headers['x-forwarded-proto'], 'https');
      await applyAll(cluster, [await secretOf('tls', 'renewed.test')]);
      for (const ip of addresses)
        await waitFor('the new certificate', async () => {
          const { status, certificate } = await ask(ip, url, { ca });
          return status === 200 && certificate?.subjectaltname?.includes('renewed.test');
        });
    },
  },
  {
    claim: "cert-manager's solver is reached past redirects, source ranges and rewrites",
    name: 'acme',
    annotations: { 'whitelist-source-range': '192.0.2.0/24', 'rewrite-target': '/' },
    rules: [`~${CHALLENGE}1 ${SOLVER}:80`, '/ b'],
    spec: tlsOf('acme'),
    objects: [
      ...echoServices(NAMESPACE, [SOLVER]),
      ingressOf(SOLVER, {
        annotations: { 'whitelist-source-range': '0.0.0.0/0,::/0' },
        rules: [`=${hostOf('acme')}${CHALLENGE}2 ${SOLVER}`],
      }),
    ],
    answers: {
      [`${CHALLENGE}1`]: `a ${CHALLENGE}1`,
      [`${CHALLENGE}2`]: `a ${CHALLENGE}2`,
      '/': '308 https://acme.ingress.test/',
      'https://acme.ingress.test/': '403',
    },
    async check(t, { cluster, get }) {
      await applyAll(cluster, [await secretOf('acme')]);
      const verified = () => get('https://acme.ingress.test/', { ca }).catch(() => undefined);
      t.equal((await waitFor('the issued certificate', verified)).status, 403);
    },
  },
];

export const CLASS_CASES: readonly IngressCase[] = [
  {
    claim: 'a class of any name is served, by the old annotation too, with its default annotations',
    name: 'legacy',
    annotations: { 'kubernetes.io/ingress.class': 'migrated' },
    objects: [
      coreObject('ConfigMap', 'migrated', { data: { 'x-forwarded-prefix': '/class' } }),
      ingressClass('migrated', {
        parameters: {
          kind: 'ConfigMap',
          scope: 'Namespace',
          namespace: NAMESPACE,
          name: 'migrated',
        },
      }),
    ],
    async check(t, { get }) {
      t.equal((await get('/')).echo?.headers['x-forwarded-prefix'], '/class');
    },
  },
  {
    claim: "an Ingress that moves to another controller loses our addresses, and keeps the other's",
    name: 'moving',
    objects: [ingressClass('foreign', { controller: 'example.test/ingress' })],
    answers: { '/': 'a /' },
    async check(t, { cluster, addresses, get }) {
      const patch = (name: string, body: object, ...flags: string[]) =>
        cluster.kubectl([
          '-n',
          NAMESPACE,
          'patch',
          'ingress',
          name,
          '--type=merge',
          '-p',
          JSON.stringify(body),
          ...flags,
        ]);
      const addressesOf = async (name: string) =>
        (await cluster.get<V1Ingress>('ingress', name, { namespace: NAMESPACE })).status
          ?.loadBalancer?.ingress;
      const foreign = { spec: { ingressClassName: 'foreign' } };
      const ingress = addresses.map((ip) => ({ ip }));
      await applyAll(cluster, [ingressOf('foreign', foreign)]);
      await patch('foreign', { status: { loadBalancer: { ingress } } }, '--subresource=status');
      await waitFor('our addresses', () => addressesOf('moving'));
      await patch('moving', foreign);
      await waitFor('a cleared status', async () => (await addressesOf('moving')) === undefined);
      await waitFor('the end of the route', async () => (await get('/')).status === 404);
      t.same(await addressesOf('foreign'), ingress);
      t.equal((await get('http://foreign.ingress.test/')).status, 404);
    },
  },
];

/** These take the requests for unknown hosts, so they run after all others. */
export const CATCH_ALL_CASES: readonly IngressCase[] = [
  {
    claim: 'default backends and rules without a host get what no other rule matches',
    name: 'fallback',
    rules: ['/own a'],
    spec: { defaultBackend: backendOf('b') },
    objects: [
      ingressOf('any-host', { rules: ['/any a'] }, ''),
      ingressOf('catch-all', { rules: [], spec: { defaultBackend: backendOf('c') } }),
    ],
    answers: {
      '/own': 'a /own',
      '/any': 'b /any',
      'http://unknown.example/any': 'a /any',
      'http://unknown.example/': 'c /',
    },
  },
  {
    claim: "a class's parameters name the default certificate, and the proxies that are believed",
    name: 'offloaded',
    annotations: { 'force-ssl-redirect': 'true' },
    objects: [
      await secretOf('default', hostOf('offloaded')),
      coreObject('ConfigMap', 'migrated', {
        data: { 'default-certificate': 'default', 'forwarded-headers-from': '0.0.0.0/0,::/0' },
      }),
    ],
    answers: { '/': '308 https://offloaded.ingress.test/' },
    async check(t, { get }) {
      const headers = { 'x-forwarded-proto': 'https', 'x-forwarded-for': '192.0.2.7' };
      t.equal((await get('/', { headers })).echo?.headers['x-real-ip'], '192.0.2.7');
      t.equal((await get('https://offloaded.ingress.test/', { ca })).status, 200);
    },
  },
];
