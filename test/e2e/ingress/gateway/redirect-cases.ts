/** Cases of HTTPRoutes' redirects. */

import { secureGateway, VERIFYING } from './base.ts';
import {
  type Cases,
  gateway,
  http,
  httpRoute,
  newPath,
  newPrefix,
  on,
  type Probe,
  prefix,
  type Round,
  served,
  to,
} from './case.ts';

/** A redirect's settings, and the Location for `{path}`, the path of its rule and of the request. */
type Row = readonly [
  settings: { statusCode?: number; [field: string]: unknown },
  location: string,
  below?: string,
];

const NEW = { hostname: 'new.test' };

/** The route to the Gateway `at`, and a request for each of its rules. */
function routeAndProbes(rows: readonly Row[], { at = '@', origin = '', call = {} } = {}) {
  const rules = rows.map(([requestRedirect], index) => ({
    matches: [prefix(`/r${index}`)],
    filters: [{ type: 'RequestRedirect', requestRedirect }],
  }));
  const probes = rows.map(([{ statusCode = 302 }, location, below = ''], index): Probe => {
    const path = `/r${index}${below}`;
    const response = { location: location.replace('{path}', path) };
    return [origin + path, { outcome: statusCode, response }, { at, ...call }];
  });
  return { route: httpRoute(at, rules, on({ name: at })), probes };
}

function redirects(rows: readonly Row[], call: object = {}): Round {
  const { route, probes } = routeAndProbes(rows, { call });
  return { objects: served(route), probes };
}

const AT_80 = routeAndProbes([
  [NEW, 'http://new.test{path}'],
  [{ ...NEW, port: 80 }, 'http://new.test{path}'],
  [{ ...NEW, port: 8080 }, 'http://new.test:8080{path}'],
  [{ ...NEW, scheme: 'https' }, 'https://new.test{path}'],
  [{ ...NEW, scheme: 'https', port: 443 }, 'https://new.test{path}'],
  [{ ...NEW, scheme: 'https', port: 8443 }, 'https://new.test:8443{path}'],
]);
const AT_8080 = routeAndProbes(
  [
    [NEW, 'http://new.test:8080{path}'],
    [{ ...NEW, port: 80 }, 'http://new.test{path}'],
    [{ ...NEW, scheme: 'https' }, 'https://new.test{path}'],
  ],
  { at: '@-8080', origin: 'http://GATEWAY:8080' },
);
const AT_443 = routeAndProbes(
  [
    [NEW, 'https://new.test{path}'],
    [{ ...NEW, port: 443 }, 'https://new.test{path}'],
    [{ ...NEW, port: 8443 }, 'https://new.test:8443{path}'],
    [{ ...NEW, scheme: 'http' }, 'http://new.test{path}'],
    [{ ...NEW, scheme: 'http', port: 80 }, 'http://new.test{path}'],
    [{ ...NEW, scheme: 'http', port: 8080 }, 'http://new.test:8080{path}'],
  ],
  { at: '@-443', origin: 'https://first.example.test', call: VERIFYING },
);

export const REDIRECT_CASES: Cases = {
  HTTPRouteBackendRequestRedirect: {
    objects: served(
      httpRoute(
        '@',
        Object.entries({ '/whole': newPath('/new'), '/part': newPrefix('/newer') }).map(
          ([path, requestRedirect]) => ({
            matches: [prefix(path)],
            ...to('a', { filters: [{ type: 'RequestRedirect', requestRedirect }] }),
          }),
        ),
      ),
    ),
    probes: [
      ['/whole/old', { outcome: 302, response: { location: 'http://GATEWAY/new' } }],
      ['/part/old', { outcome: 302, response: { location: 'http://GATEWAY/newer/old' } }],
    ],
  },
  HTTPRouteRedirectHostAndStatus: redirects([
    [NEW, 'http://new.test{path}'],
    [NEW, 'http://new.test{path}', '?kept=1'],
    [{ ...NEW, statusCode: 301 }, 'http://new.test{path}'],
  ]),
  HTTPRouteRedirectScheme: redirects([
    [{ scheme: 'https' }, 'https://GATEWAY{path}'],
    [{ scheme: 'https', ...NEW }, 'https://new.test{path}'],
    [{ scheme: 'https', statusCode: 301 }, 'https://GATEWAY{path}'],
    [{ scheme: 'https', statusCode: 302, ...NEW }, 'https://new.test{path}'],
  ]),
  HTTPRouteRedirectPort: redirects([
    [{ port: 8083 }, 'http://GATEWAY:8083{path}'],
    [{ port: 8083, ...NEW }, 'http://new.test:8083{path}'],
    [{ port: 8083, statusCode: 301 }, 'http://GATEWAY:8083{path}'],
    [{ port: 8083, statusCode: 302, ...NEW }, 'http://new.test:8083{path}'],
  ]),
  HTTPRouteRedirectPath: redirects([
    [newPrefix('/new'), 'http://GATEWAY/new/rest', '/rest'],
    [newPath('/whole'), 'http://GATEWAY/whole', '/and/more'],
    [{ ...newPrefix('/new'), ...NEW }, 'http://new.test/new'],
    [{ ...newPrefix('/new'), statusCode: 301 }, 'http://GATEWAY/new'],
    [{ ...newPath('/whole'), ...NEW }, 'http://new.test/whole'],
    [{ ...newPath('/whole'), statusCode: 301 }, 'http://GATEWAY/whole'],
  ]),
  HTTPRouteRedirectPortAndScheme: {
    objects: [
      ...served(AT_80.route),
      gateway('@-8080', [http('http', { port: 8080 })]),
      AT_8080.route,
      secureGateway('@-443'),
      AT_443.route,
    ],
    probes: [...AT_80.probes, ...AT_8080.probes, ...AT_443.probes],
  },
  HTTPRoute303Redirect: redirects([[{ statusCode: 303 }, 'http://GATEWAY{path}']], {
    method: 'POST',
  }),
  HTTPRoute307Redirect: redirects([[{ statusCode: 307 }, 'http://GATEWAY{path}']]),
  HTTPRoute308Redirect: redirects([[{ statusCode: 308 }, 'http://GATEWAY{path}']]),
};
