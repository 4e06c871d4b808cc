/** Cases of HTTPRoutes' filters that change or copy requests, and change responses. */

import {
  type Cases,
  type Expected,
  HOME,
  httpRoute,
  newPath,
  newPrefix,
  on,
  type Probe,
  pairs,
  prefix,
  type Round,
  served,
  to,
} from './case.ts';

type Fields = Readonly<Record<string, string>>;
/** The headers before a change, and what must be seen after it. */
type Trial = readonly [before: Fields, after: Readonly<Record<string, string | null>>];

const filterOf = (type: string, field: string) => (settings: object) => ({
  type,
  [field]: settings,
});
const rewrite = filterOf('URLRewrite', 'urlRewrite');
const requestHeaders = filterOf('RequestHeaderModifier', 'requestHeaderModifier');
const responseHeaders = filterOf('ResponseHeaderModifier', 'responseHeaderModifier');
const mirror = (name: string, share: object = {}) =>
  filterOf(
    'RequestMirror',
    'requestMirror',
  )({ backendRef: { name, namespace: HOME, port: 80 }, ...share });

/** A rule that filters the requests below a path, and forwards them to `a`. */
const filtered = (path: string, ...filters: object[]) => ({
  matches: [prefix(path)],
  filters,
  ...to('a'),
});
const seenAs = (echo: NonNullable<Expected['echo']>): Expected => ({ outcome: 'a', echo });

/** Names of headers are alike in any case. */
const MIXED = {
  set: pairs({ 'X-Set': 'new', 'X-Set-Absent': 'new' }),
  add: pairs({ 'X-Add': 'new', 'x-lower': 'new', 'x-MiXed': 'new', 'X-UPPER': 'new' }),
  remove: ['X-Remove', 'X-Remove-Absent'],
};
const BEFORE = { 'X-Set': 'old', 'X-Add': 'old', 'X-Remove': 'old', 'X-Other': 'old' };
const AFTER = {
  'x-set': 'new',
  'x-set-absent': 'new',
  'x-add': 'old,new',
  'x-lower': 'new',
  'x-mixed': 'new',
  'x-upper': 'new',
  'x-remove': null,
  'x-remove-absent': null,
  'x-other': 'old',
};
const IN_LOWER_CASE = Object.fromEntries(
  Object.entries(BEFORE).map(([name, value]) => [name.toLowerCase(), value]),
);
const OTHER_ONLY = { 'X-Other': 'old' };
/** By the path of its rule: a change of headers, and its trials. */
const CHANGES: Readonly<Record<string, readonly [object, ...Trial[]]>> = {
  '/set': [
    { set: pairs({ 'X-Set': 'new' }) },
    [OTHER_ONLY, { 'x-set': 'new', 'x-other': 'old' }],
    [BEFORE, { 'x-set': 'new', 'x-other': 'old' }],
  ],
  '/add': [
    { add: pairs({ 'X-Add': 'new' }) },
    [OTHER_ONLY, { 'x-add': 'new', 'x-other': 'old' }],
    [BEFORE, { 'x-add': 'old,new', 'x-other': 'old' }],
  ],
  '/remove': [{ remove: ['X-Remove'] }, [BEFORE, { 'x-remove': null }]],
  '/mixed': [MIXED, [BEFORE, AFTER], [IN_LOWER_CASE, AFTER]],
};
const changeRules = (ruleOf: (path: string, change: object) => object) =>
  Object.entries(CHANGES).map(([path, [change]]) => ruleOf(path, change));
const changeProbes = (probeOf: (path: string, ...trial: Trial) => Probe) =>
  Object.entries(CHANGES).flatMap(([path, [_change, ...trials]]) =>
    trials.map((trial) => probeOf(path, ...trial)),
  );
const requestChanges = (ruleOf: (path: string, filter: object) => object): Round => ({
  objects: served(
    httpRoute(
      '@',
      changeRules((path, change) => ruleOf(path, requestHeaders(change))),
    ),
  ),
  probes: changeProbes((path, headers, request) => [path, { outcome: 'a', request }, { headers }]),
});
/** The query that makes a backend answer with these headers. */
const answering = (fields: Fields) =>
  Object.entries(fields)
    .map(([name, value]) => `header=${name}:${value}`)
    .join('&');

/** Beside another filter: the filter that changes headers, and the probe that shows it done. */
const ALSO = requestHeaders(MIXED);
const alsoChanged = (url: string, expected: Expected): Probe => [
  url,
  { ...expected, request: AFTER },
  { headers: BEFORE },
];

function mirrors(...backends: string[]): Round {
  const filters = backends.map((name) => mirror(name));
  const expected = {
    outcome: 'a',
    mirrored: Object.fromEntries(backends.map((name) => [name, 1])),
  };
  return {
    objects: served(
      httpRoute('@', [filtered('/copy', ...filters), filtered('/copy-changed', ALSO, ...filters)]),
    ),
    probes: [['/copy', expected], alsoChanged('/copy-changed', expected)],
  };
}
const marked = (name: string) => ({
  name,
  port: 80,
  weight: 10,
  filters: [requestHeaders({ set: pairs({ Backend: name }) })],
});

export const FILTER_CASES: Cases = {
  HTTPRouteBackendURLRewrite: {
    objects: served(
      httpRoute(
        '@',
        Object.entries({ '/whole': newPath('/new'), '/part': newPrefix('/newer') }).map(
          ([path, change]) => ({
            matches: [prefix(path)],
            ...to('a', { filters: [rewrite(change)] }),
          }),
        ),
      ),
    ),
    probes: [
      ['/whole/old', seenAs({ url: '/new' })],
      ['/part/old', seenAs({ url: '/newer/old' })],
    ],
  },
  HTTPRouteRewriteHost: {
    objects: served(
      httpRoute(
        '@',
        [
          filtered('/one', rewrite({ hostname: 'one.new.test' })),
          { filters: [rewrite({ hostname: 'new.test' })], ...to('b') },
          { ...filtered('/changed', rewrite({ hostname: 'changed.new.test' }), ALSO), ...to('b') },
        ],
        on({}, 'old.test'),
      ),
    ),
    probes: [
      ['http://old.test/one', seenAs({ host: 'one.new.test' })],
      ['http://old.test/two', { outcome: 'b', echo: { host: 'new.test' } }],
      alsoChanged('http://old.test/changed', { outcome: 'b', echo: { host: 'changed.new.test' } }),
    ],
  },
  HTTPRouteRewritePath: {
    objects: served(
      httpRoute('@', [
        filtered('/prefix/one', rewrite(newPrefix('/one'))),
        filtered('/strip', rewrite(newPrefix('/'))),
        filtered('/slash/', rewrite(newPrefix('/new/'))),
        filtered('/full/one', rewrite(newPath('/one'))),
        filtered('/full/changed', rewrite(newPath('/whole')), ALSO),
        filtered('/prefix/changed', rewrite(newPrefix('/prefix')), ALSO),
      ]),
    ),
    probes: [
      ['/prefix/one/two', seenAs({ url: '/one/two' })],
      ['/prefix/one/two?kept=1', seenAs({ url: '/one/two?kept=1' })],
      ['/strip/three', seenAs({ url: '/three' })],
      ['/strip', seenAs({ url: '/' })],
      ['/slash/bar', seenAs({ url: '/new/bar' })],
      ['/full/one/two', seenAs({ url: '/one' })],
      ['/full/one/two?kept=1', seenAs({ url: '/one?kept=1' })],
      alsoChanged('/full/changed/rest', seenAs({ url: '/whole' })),
      alsoChanged('/prefix/changed/one', seenAs({ url: '/prefix/one' })),
    ],
  },
  HTTPRouteRequestHeaderModifier: requestChanges(filtered),
  HTTPRouteBackendRequestHeaderModifier: requestChanges((path, filter) => ({
    matches: [prefix(path)],
    ...to('a', { filters: [filter] }),
  })),
  HTTPRouteRequestHeaderModifierBackendWeights: {
    objects: served(httpRoute('@', [{ backendRefs: [marked('a'), marked('b')] }])),
    probes: [['/', { shares: { a: 0.5, b: 0.5 }, samples: 100, request: { backend: 'BACKEND' } }]],
  },
  HTTPRouteResponseHeaderModifier: {
    objects: served(
      httpRoute('@', [
        ...changeRules((path, change) => filtered(path, responseHeaders(change))),
        filtered('/both', responseHeaders(MIXED), ALSO),
      ]),
    ),
    probes: [
      ...changeProbes((path, before, response) => [
        `${path}?${answering(before)}`,
        { outcome: 'a', response },
      ]),
      alsoChanged(`/both?${answering(BEFORE)}`, { outcome: 'a', response: AFTER }),
    ],
  },
  HTTPRouteRequestMirror: mirrors('b'),
  HTTPRouteRequestMultipleMirrors: mirrors('b', 'c'),
  HTTPRouteRequestPercentageMirror: {
    objects: served(
      httpRoute('@', [
        filtered('/percent', mirror('b', { percent: 20 })),
        filtered('/fraction', mirror('b', { fraction: { numerator: 25, denominator: 50 } })),
        filtered('/changed', ALSO, mirror('b', { percent: 35 })),
      ]),
    ),
    probes: [
      ['/percent', { outcome: 'a', mirrored: { b: 0.2 } }],
      ['/fraction', { outcome: 'a', mirrored: { b: 0.5 } }],
      alsoChanged('/changed', { outcome: 'a', mirrored: { b: 0.35 } }),
    ],
  },
};
