/** The answers in which Skein departs from nginx on purpose. docs/guides/networking/from-ingress-nginx.md tells users. */

import type { Answers } from './exchange.ts';

export const DIFFERENCES: Answers = {
  paths: {
    // A backend that resolves no dots would serve `/x`, which belongs to another.
    '/x/../api': '200 | b: GET /api',
    // An escaped slash is data, as in the names of GitLab's projects.
    '/api%2Fx': '200 | a: GET /api%2Fx',
  },
  // nginx lets three of these pass, and some backends then serve `/admin` without a password.
  guarded: {
    '/admin/../x': '400',
    '/admin%2Fx': '400',
    '/admin;a/x': '400',
    '/x/..;/admin': '400',
  },
  'other-headers': {
    // Frameworks prefer this header to X-Forwarded-For.
    '/ | X-Request-ID: 1 | Forwarded: for=192.0.2.9': '200 | a: GET / | >x-request-id: 1',
  },
  // nginx decodes these, which changes the meaning of the path.
  rewrite: {
    '/app/a%2Fb': '200 | a: GET /a%2Fb | >x-forwarded-prefix: /app/',
    '/app/a%2Bb': '200 | a: GET /a%2Bb | >x-forwarded-prefix: /app/',
  },
  // ingress-nginx drops the slash, unless `preserve-trailing-slash` is set.
  'ssl-redirect': { '/a/': '308 https://ssl-redirect.test/a/' },
  // This is no preflight request. WebDAV and tus need the backend's answer.
  'cors-default': {
    'OPTIONS / | Origin: https://a.test': '200 | a: OPTIONS / | <access-control-allow-origin: *',
  },
};
