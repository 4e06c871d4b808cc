/** Text that validation should have refused stays data, and errors fail closed. */

import { readdir, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import fc from 'fast-check';
import { RE2JS } from 're2js';
import type { Test } from 'tap';
import type { Backend, Filter, Rule } from '../../../../../agents/common/routing/model.ts';
import { type Fixture, forward } from './fixture.ts';

const PIECES = [
  ...'\r\n\0\t "\'\\%#?$:;/ü\u2028',
  '\r\ninjected: 1\r\n',
  '\ninjected: 1',
  ' HTTP/1.1\r\ninjected: 1\r\nx: ',
  '\r\n\r\nGET /injected HTTP/1.1\r\nhost: a\r\ninjected: 1\r\n\r\n',
  '%[str(evalu)]ated',
  '%1%s%',
  '"]] os.exit() --',
  "'\nuser injected insecure-password x\n",
  '__index',
];
const TEXTS = 6;

/** For each field of a rule that holds text, a rule with `text` in it. */
function rulesWith(text: string, backend: Backend): Partial<Rule>[] {
  const headers = [
    { set: [[text, 'a']], add: [], remove: [] },
    { set: [['a', text]], add: [], remove: [text] },
    { set: [], add: [['a', text]], remove: [] },
  ] as const;
  const auth = {
    type: 'external-auth',
    backend,
    host: 'a',
    uri: ['/'],
    responseHeaders: [],
  } as const;
  const cors = {
    type: 'cors',
    origins: [text, '*'],
    methods: [],
    headers: [],
    exposeHeaders: [],
    credentials: false,
    maxAgeSeconds: 1,
  } as const;
  const filters: Filter[] = [
    ...headers.map((changes) => ({ type: 'request-headers', ...changes }) as const),
    ...headers.map((changes) => ({ type: 'response-headers', ...changes }) as const),
    { type: 'rewrite-host', host: text },
    { type: 'request-header-template', header: [text, ['a']] },
    { type: 'request-header-template', header: ['host', [text]] },
    { type: 'request-header-template', header: ['a', [text, { field: 'query', name: text }]] },
    { type: 'rewrite-location', from: '/', to: [text] },
    { type: 'rewrite-cookie', attribute: 'path', from: '/', to: text },
    { type: 'rewrite-path', path: { type: 'prefix', value: text } },
    { type: 'rewrite-path', path: { type: 'full', value: [text, '?', text] } },
    {
      type: 'basic-auth',
      realm: text,
      users: [
        [text, text],
        ['a', `$5$${text}$${'a'.repeat(43)}`],
      ],
    },
    { ...auth, host: text },
    { ...auth, headers: [['a', [text]]] },
    { ...auth, method: text },
    { ...auth, uri: ['/refuse'], signIn: ['/'], signInParameter: text },
    { ...auth, uri: [text], responseHeaders: [text] },
    { ...auth, uri: ['/refuse'], signIn: [text] },
    { ...cors, methods: [text], headers: [text] },
    { ...cors, exposeHeaders: [text] },
    { type: 'affinity', cookie: text, attributes: [] },
    { type: 'affinity', cookie: 'a', attributes: [text] },
  ];
  const matches = [
    { type: 'exact', value: text },
    { type: 'regex', value: RE2JS.quote(text) },
  ] as const;
  return [
    ...filters.map((filter) => ({ filters: [filter] })),
    ...matches.map((match) => ({ conditions: [{ on: 'header', name: text, match } as const] })),
    { source: text, conditions: [{ on: 'method', method: 'GET' }] },
    { conditions: [{ on: 'method', method: text }] },
    {
      action: {
        type: 'redirect',
        status: 302,
        hostname: text,
        path: { type: 'prefix', value: text },
      },
    },
    { action: { type: 'redirect-to', status: 302, location: [text] } },
  ];
}

export function hostileCases(t: Test, fixture: Fixture): void {
  t.test(
    'hostile text in any field of a rule breaks no message and is not evaluated',
    async (t) => {
      const service = await fixture.service({
        handle: ({ url }, response) =>
          response
            .writeHead(url === '/refuse' ? 401 : 200, {
              location: '/',
              'set-cookie': 'a=b; Path=/',
            })
            .end(),
      });
      const malformed: string[] = [];
      service.servers[0]?.on('clientError', (error, socket) => {
        if (error.code.startsWith('HPE_')) malformed.push(`${error.rawPacket}`);
        socket.destroy();
      });
      const mixed = fc.string({ unit: fc.constantFrom(...PIECES), maxLength: 4 });
      const texts = [...PIECES.filter((piece) => piece.length > 1), ...fc.sample(mixed, TEXTS)];
      const rules = texts.flatMap((text) => rulesWith(text, service.backend));
      const sites = await fixture.sites(
        rules.map((rule) => [{ action: forward(service), ...rule }]),
      );
      const preflight = { origin: 'http://a', 'access-control-request-method': 'GET' };
      const harmed = [];
      for (const [index, site] of sites.entries()) {
        for (const method of ['GET', 'OPTIONS']) {
          // The client's parser rejects a malformed response.
          const answer = await site.ask({ method, headers: preflight }).catch(() => undefined);
          const messages = [answer, ...service.seen.splice(0)];
          const isInjected = messages.some((message) => !message || 'injected' in message.headers);
          if (isInjected || JSON.stringify(messages).includes('evaluated')) {
            harmed.push({ rule: JSON.stringify(rules[index]), messages });
          }
        }
      }
      t.strictSame(harmed, []);
      t.strictSame(malformed, []);
    },
  );

  t.test('a damaged rule file fails its requests, and no others', async (t) => {
    const service = await fixture.service();
    const intact = await fixture.filtered(service, { type: 'rewrite-host', host: 'intact.test' });
    const directory = join(fixture.directory, 'jail/rules');
    const before = new Set(await readdir(directory));
    const site = await fixture.filtered(service, { type: 'rewrite-host', host: 'damaged.test' });
    for (const name of await readdir(directory)) {
      if (!before.has(name)) await truncate(join(directory, name), 60);
    }
    t.strictSame([await site.status(), service.seen.length], [500, 0]);
    t.equal(await intact.status(), 200);
  });
}
