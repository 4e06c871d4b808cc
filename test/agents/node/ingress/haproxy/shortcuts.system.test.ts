/** Shortcuts in a real HAProxy: they decide as the script does, and need no rules file. */

import { readdir, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import fc from 'fast-check';
import t from 'tap';
import type {
  Filter,
  PathChange,
  PathMatch,
  Rule,
  VirtualHost,
} from '../../../../../agents/common/routing/model.ts';
import { RULES } from '../../../../../agents/node/ingress/haproxy/names.ts';
import { ask, type Call } from '../../../../e2e/ingress/clients.ts';
import { enterNamespaces } from '../../../../support/unshared.ts';
import { createProxy, listen, startEcho } from './harness.ts';
import { httpAt, LOOPBACK, ruleTo, stateOf, targetAt } from './models.ts';

enterNamespaces(import.meta.filename);
t.setTimeout(120_000);

const PORT = 28000;
const NO_CHANGE: Filter = { type: 'request-headers', set: [], add: [], remove: [] };
const a = targetAt(await startEcho(t, 'a'));
const b = targetAt(await startEcho(t, 'b'));
const silent = targetAt(await listen(t, createServer()));
const { proxy, daemon } = await createProxy(t);

const serve = (hosts: readonly VirtualHost[]) => proxy.sync(stateOf([httpAt(PORT, hosts)]));
const regex = (source: string): PathMatch => ({ type: 'regex', value: `(?i)^${source}` });
const rewrite = (path: PathChange): Filter => ({ type: 'rewrite-path', path });
const full = (...value: (string | number)[]) =>
  rewrite({
    type: 'full',
    value: value.map((part) => (typeof part === 'string' ? part : { group: part })),
  });

/** The backend and the URL that it got, or the proxy's own status. */
async function outcome(host: string, path: string, call?: Call): Promise<string> {
  const { status, echo } = await ask(LOOPBACK, `http://${host}:${PORT}${path}`, call);
  return echo ? `${echo.backend} ${echo.url}` : `${status}`;
}

const joined = (...parts: (readonly string[])[]) =>
  fc.tuple(...parts.map((one) => fc.constantFrom(...one))).map((chosen) => chosen.join(''));

t.test('random rules answer as they do when a filter forces them into the script', async (t) => {
  const starts = ['/', '/a', '/A', '/a/', '/ab', '/a/b', '/a\\.b', '/a.b'];
  const endings = [
    ...['', '$', '.*', '(.*)', '(.*)$', '(/.*)', '/?(.*)', '(/|$)(.*)'],
    ...['(.+)', '?(.*)', '*', '|/b', '(/|$)(b)', '(?U)*'],
  ];
  const path = fc.oneof(
    { weight: 3, arbitrary: joined(starts, endings).map(regex) },
    fc.record({
      type: fc.constantFrom('prefix' as const, 'begins' as const, 'exact' as const),
      value: fc.constantFrom('/', '/a', '/A', '/a/b'),
    }),
  );
  const texts = fc.constantFrom('/', '/x', '/x/', 'x', '/x.', '/?q=', '/x y');
  const change = fc.oneof(
    fc.tuple(texts, fc.nat(3)).map((parts) => full(...parts)),
    fc.array(fc.oneof(texts, fc.nat(3)), { maxLength: 3 }).map((parts) => full(...parts)),
    texts.map((value) => rewrite({ type: 'prefix', value })),
  );
  const rule = fc.tuple(fc.constantFrom(a, b), path, fc.option(change), fc.nat(7)).map(
    ([target, match, filter, draw]): Rule => ({
      ...ruleTo(target, match),
      conditions: draw === 0 ? [{ on: 'method', method: 'PUT' }] : [],
      filters: filter ? [filter] : [],
    }),
  );
  const request = joined(
    ['/', '/a', '/A', '/a/', '/ab', '/a/b', '/A/B', '/a.b', '/b'],
    ['', '', '', '/', '/Cd', 'Cd', '.', '../e', '/%2F', '//e', '/$'],
    ['', '?k=v'],
  );
  const cases = fc.sample(
    fc.tuple(
      fc.array(rule, { minLength: 1, maxLength: 4 }),
      fc.array(request, { minLength: 8, maxLength: 8 }),
    ),
    { numRuns: 250, seed: 1, unbiased: true },
  );
  const forced = (one: Rule): Rule => ({ ...one, filters: [...one.filters, NO_CHANGE] });
  await serve(
    cases.flatMap(([rules], index) => [
      { name: `short${index}.test`, rules },
      { name: `script${index}.test`, rules: rules.map(forced) },
    ]),
  );
  const differences = [];
  for (const [index, [rules, paths]] of cases.entries()) {
    const outcomes = (host: string) => Promise.all(paths.map((one) => outcome(host, one)));
    const short = await outcomes(`short${index}.test`);
    const script = await outcomes(`script${index}.test`);
    if (`${short}` !== `${script}`) differences.push({ rules, paths, short, script });
  }
  t.strictSame(differences.slice(0, 1), []);
});

t.test('common rewrites, timeouts and body limits work without the rules files', async (t) => {
  const ruleWith = (path: string | PathMatch, filter: Filter, target = a): Rule => ({
    ...ruleTo(target, path),
    filters: [filter],
  });
  const rules = [
    ruleWith(regex('/api/v[12]'), full('/old'), b),
    ruleWith(regex('/api(/|$)(.*)'), full('/', 2)),
    ruleWith(regex('/fixed'), full('/index')),
    ruleWith('/prefix', rewrite({ type: 'prefix', value: '/new' })),
    ruleWith('/small', { type: 'body-limit', bytes: 3 }),
    ruleWith('/slow', { type: 'timeout', ms: 50 }, silent),
    ruleWith(regex('/up(.*)'), full('/public/', 1)),
    ruleWith(regex('/dot(.*)'), full('/public/.', 1)),
    ruleWith(regex('/either|/or'), full('/'), b),
    ruleWith(regex('/or'), full('/')),
  ];
  await serve([{ name: 'shop.test', rules }]);
  // The script then answers 500.
  const directory = join(daemon.directory, RULES);
  for (const file of await readdir(directory)) await rm(join(directory, file));
  const post = (body: Call['body'] & {}): Call => ({ method: 'POST', body });
  const announce = (length: number, protocol: 'http1' | 'h2'): Call => {
    const body = new PassThrough();
    if (protocol === 'http1') body.write('1');
    return { ...post(body), protocol, headers: { 'content-length': `${length}` } };
  };
  const cases: [string, string, Call?][] = [
    ['/api', 'a /'],
    ['/API/Users?id=1', 'a /Users?id=1'],
    ['/api/V2', '500'],
    ['/api/a%20b', '500'],
    ['/fixed/more', 'a /index'],
    ['/prefix', 'a /new'],
    ['/prefix/more', 'a /new/more'],
    ['/small', 'a /small'],
    ['/small', 'a /small', post('123')],
    ['/small', '500', post('1234')],
    ['/small', '500', post(Readable.from(['12', '34']))],
    ['/small', '500', announce(4, 'h2')],
    ['/small', '500', announce(2 ** 32 + 1, 'http1')],
    ['/slow', '504'],
    ['/upper', 'a /public/per'],
    ['/up../secret', '500'],
    ['/dot./secret', '500'],
    ['/or', '500'],
  ];
  for (const [path, wanted, call] of cases)
    t.equal(await outcome('shop.test', path, call), wanted, path);
});
