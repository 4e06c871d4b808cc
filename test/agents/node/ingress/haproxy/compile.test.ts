/** The pure part: keys against a naive twin, users' text as data, and the order of updates. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import t from 'tap';
import type {
  Certificate,
  PathMatch,
  Rule,
  ServerName,
} from '../../../../../agents/common/routing/model.ts';
import { PAYLOAD_BYTES_MAX } from '../../../../../agents/node/ingress/haproxy/commands.ts';
import { crtListFiles } from '../../../../../agents/node/ingress/haproxy/crt-lists.ts';
import { Grace } from '../../../../../agents/node/ingress/haproxy/grace.ts';
import {
  CONFIG_FILE,
  crtListOf,
  hex,
  linesOf,
  NAMES_MAP,
  ROUTES_MAP,
  SUFFIXES_MAP,
  textOf,
} from '../../../../../agents/node/ingress/haproxy/names.ts';
import { candidatesByKey } from '../../../../../agents/node/ingress/haproxy/path-keys.ts';
import {
  type Compiled,
  compile,
  type Image,
  imageOf,
  render,
} from '../../../../../agents/node/ingress/haproxy/render.ts';
import { hostTable, streamTable } from '../../../../../agents/node/ingress/haproxy/tables.ts';
import { planUpdate } from '../../../../../agents/node/ingress/haproxy/update-plan.ts';
import type { ProxyState } from '../../../../../agents/node/ingress/proxy-state.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';
import { measureTurns } from '../../../../support/longest-turn.ts';
import { hostTo, httpAt, ruleTo, stateOf, targetAt, tcpAt, tlsAt } from './models.ts';

type Step = Image & { readonly compiled?: Compiled };

const PORT = 28000;

function imageAfter(state: ProxyState, before: Step = imageOf(new Map())): Step {
  const compiled = atOnce(
    compile(state, {
      before: before.layout,
      earlierMaps: before.compiled?.maps,
      mustReload: false,
      hasAccessLog: true,
      scripts: new Map(),
      fallback: 'fallback',
      isUsable: () => true,
    }),
  );
  const grace = new Grace({ monotonicMs: () => 0 });
  const { endpointsOf } = state;
  return { ...atOnce(render(compiled, { before, grace, endpointsOf, isRepeat: false })), compiled };
}

const certificate = (id: string, ...names: string[]): Certificate => ({
  id,
  pem: id,
  names,
  secret: 'shop/tls',
});

const longestPrefix = (keys: Iterable<string>, text: string): string | undefined =>
  [...keys].filter((key) => text.startsWith(key)).sort((a, b) => b.length - a.length)[0];

const path = fc
  .string({ unit: fc.constantFrom('a', 'b', '/', '$'), maxLength: 4 })
  .map((rest) => `/${rest}`);

t.test(
  'path keys: the candidates of the longest key give the first rule that matches',
  async () => {
    const pathMatch = fc
      .record({ type: fc.constantFrom('exact', 'prefix', 'begins', 'regex'), value: path })
      .filter(({ type, value }) => type !== 'prefix' || !/.\/$/.test(value));
    const rule = fc.tuple(pathMatch, fc.subarray(['GET', 'PUT'], { maxLength: 1 })).map(
      ([match, methods]): Rule => ({
        ...ruleTo(targetAt(1), match),
        conditions: methods.map((method) => ({ on: 'method', method })),
      }),
    );
    const matches = ({ type, value }: PathMatch, text: string) =>
      ({
        exact: text === value,
        begins: text.startsWith(value),
        prefix: value === '/' || `${text}/`.startsWith(`${value}/`),
        regex: text.includes(value),
      })[type];
    const holds = ({ conditions }: Rule) =>
      conditions.every((one) => 'method' in one && one.method === 'GET');
    fc.assert(
      fc.property(
        fc.array(rule, { maxLength: 12, size: 'max' }),
        fc.array(path),
        (rules, requests) => {
          const byKey = atOnce(candidatesByKey(rules)) ?? new Map<string, Rule[]>();
          return [...requests, ...rules.map((one) => one.path.value)].every((request) => {
            const candidates = byKey.get(longestPrefix(byKey.keys(), `${hex(request)}$`) ?? 'none');
            const chosen = candidates?.find(
              (one) => holds(one) && (one.path.type !== 'regex' || matches(one.path, request)),
            );
            return chosen === rules.find((one) => holds(one) && matches(one.path, request));
          });
        },
      ),
      { numRuns: 300 },
    );
  },
);

t.test(
  'tables: plain rules need no file, and many regexes before many paths only one',
  async (t) => {
    const options = { slotOf: () => 'b1', clientPort: 80 };
    const many = (type: PathMatch['type']) =>
      Array.from({ length: 200 }, (_, n) => ruleTo(targetAt(1), { type, value: `/${n}` }));
    t.equal(atOnce(hostTable(many('prefix'), options)).rulesFiles.size, 0);
    t.equal(atOnce(hostTable([...many('regex'), ...many('prefix')], options)).rulesFiles.size, 1);
  },
);

t.test('tables: no step does much of the work for the regexes of a host', async (t) => {
  const rules = Array.from({ length: 500 }, (_, n) =>
    ruleTo(targetAt(1), { type: 'regex', value: `^/${n}/[a-z]{1,40}(/|$)(.*)` }),
  );
  const steps = hostTable(rules, { slotOf: () => 'b1', clientPort: 80 });
  const workload = { what: "a step of HAProxy's table for 500 regexes", operationsMax: 20_000 };
  await measureTurns(t, workload, async () => {
    while (!steps.next().done) await nextTurn();
  });
});

t.test('tables: every draw of a stream has one target, in proportion to the weights', async () => {
  fc.assert(
    fc.property(fc.array(fc.nat(1e6), { minLength: 1, maxLength: 6 }), (weights) => {
      const targets = weights.map((weight, port) => ({ ...targetAt(port), weight }));
      const { text } = streamTable(targets, ({ port }) => `${port}`);
      const entries = [...text.matchAll(/:(\d*) (\d+)\|/g)].map(([, key = '', port]) => ({
        key,
        port,
      }));
      const keys = entries.map(({ key }) => key).sort();
      const total = weights.reduce((sum, weight) => sum + weight) || 1;
      const drawsOf = (target: number) =>
        entries.reduce(
          (sum, { key, port }) => sum + (port === `${target}` ? 10 ** (4 - key.length) : 0),
          0,
        );
      return (
        keys.every((key, index) => !keys[index + 1]?.startsWith(key)) &&
        weights.every((weight, target) => Math.abs(drawsOf(target) - (weight / total) * 1e4) <= 1)
      );
    }),
  );
});

t.test(
  "compile: users' text changes no word of the configuration, the maps or the commands",
  async () => {
    const marks = fc.constantFrom(
      ' ',
      '\n',
      '\r',
      '\0',
      ';',
      '#',
      '"',
      "'",
      '\\',
      '%[',
      '$',
      '|',
      '<<',
      '!',
      'ü',
    );
    const hostile = fc
      .array(fc.oneof(marks, fc.string()), { minLength: 1 })
      .map((parts) => ` ${parts.join('')}`);
    const stateWith = (text: string) => {
      const backend = { namespace: text, service: text, tls: { serverName: text } };
      const plain = { ...ruleTo(targetAt(1, { service: text }), `/${text}`), source: text };
      const hosts = [text, `*.${text}`, `.${text}`].map((name) => ({
        name,
        rules: [plain, ruleTo(targetAt(2, backend), { type: 'exact', value: text })],
      }));
      const names: ServerName[] = [
        { name: text, mode: 'passthrough', targets: [targetAt(3, backend)] },
        { name: `.${text}`, mode: 'https', certificates: [certificate('one', `a.${text}`)] },
        { name: '', mode: 'https', certificates: [certificate('two', text, 'fine.test')] },
      ];
      const sources = { proxyProtocolFrom: [text], forwardedHeadersFrom: [`10.0.0.0/8${text}x`] };
      return stateOf(
        [{ ...tlsAt(PORT, names, hosts), ...sources }, tcpAt(PORT + 1, [targetAt(4, backend)])],
        {
          endpointsOf: ({ port }) => [
            { ip: '10.0.0.1', port },
            { ip: `fe80::1%${text}`, port },
          ],
        },
      );
    };
    const harmless = imageAfter(stateWith('+'));
    const MAP_LINE = /^[\w:*$]+ [\w|+/=]+$/;
    fc.assert(
      fc.property(hostile, (text) => {
        const { files } = imageAfter(stateWith(text));
        const commands = atOnce(planUpdate(harmless, imageAfter(stateWith(text), harmless)));
        const isSame = (name: string) => textOf(files, name) === textOf(harmless.files, name);
        return (
          [CONFIG_FILE, crtListOf(PORT)].every(isSame) &&
          [NAMES_MAP, SUFFIXES_MAP, ROUTES_MAP]
            .flatMap((name) => linesOf(files, name))
            .every((line) => MAP_LINE.test(line)) &&
          commands.every(({ line }) => /^[\w @./:()-]+$/.test(line))
        );
      }),
      { numRuns: 50 },
    );
  },
);

t.test(
  'update: after every command a request finds the old route or the new, with its server',
  async () => {
    const patterns = ['a.shop.test', '*.shop.test', '.shop.test', '.test', ''];
    const state = fc
      .tuple(
        fc.subarray(patterns, { minLength: 1 }),
        fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 5 }),
      )
      .map(([names, ports]) =>
        stateOf([
          httpAt(
            PORT,
            names.map((name, n) => hostTo(name, targetAt(ports[n] ?? 1))),
          ),
        ]),
      );
    const scope = `:host${PORT}`;
    /** The frontend's rules. Each lookup may see another moment of the update. */
    const slotOf = (moments: Map<string, string>[]) => {
      const entries = (moment: number, name: string) =>
        new Map(
          linesOf(moments[moment] ?? new Map(), name).map(
            (line) => line.split(' ') as [string, string],
          ),
        );
      const host = hex('a.shop.test') + scope;
      const table =
        entries(0, NAMES_MAP).get(host) ??
        entries(1, NAMES_MAP).get(`${hex('shop.test')}${scope}*`) ??
        [...entries(1, SUFFIXES_MAP)].find(([key]) => host.endsWith(key))?.[1];
      return entries(1, ROUTES_MAP)
        .get(`${table}:${hex('/')}`)
        ?.split('|')[0];
    };
    fc.assert(
      fc.property(state, state, (first, second) => {
        const before = imageAfter(first);
        const after = imageAfter(second, before);
        const textsOf = ({ files }: Image) =>
          new Map([...files.keys()].map((name) => [name, textOf(files, name)]));
        const [old, wanted] = [before, after].map((image) =>
          slotOf([textsOf(image), textsOf(image)]),
        );
        const served = new Set(
          before.layout.slots.filter((slot) => slot.addresses[0]).map(({ name }) => name),
        );
        // A less specific host of either state may answer in between.
        const allowed = new Set(
          after.layout.slots.filter(({ owner }) => owner).map(({ name }) => name),
        );
        let [maps, prepared, slot] = [textsOf(before), '', old];
        for (const { line, payload = '' } of atOnce(planUpdate(before, after))) {
          const [earlier, subject = ''] = [maps, line.split(' ').at(-1)];
          prepared = line.startsWith('prepare') ? '' : prepared + payload;
          if (line.startsWith('commit map')) maps = new Map(maps).set(subject, prepared);
          if (line.startsWith('enable server')) served.add(subject.split('/')[0] ?? '');
          slot = slotOf([maps, maps]);
          const found = [slot, slotOf([earlier, maps])];
          if (!found.every((one = '') => served.has(one) && allowed.has(one))) return false;
        }
        return slot === wanted;
      }),
      { numRuns: 150 },
    );
  },
);

t.test('update: a large map goes in payloads of whole lines that fit the buffer', async (t) => {
  const before = imageAfter(stateOf([httpAt(PORT, [])]));
  const hosts = Array.from({ length: 800 }, (_, n) => hostTo(`host-${n}.test`, targetAt(1)));
  const after = imageAfter(stateOf([httpAt(PORT, hosts)]), before);
  const payloads = atOnce(planUpdate(before, after))
    .filter(({ line }) => line === `add map @next ${NAMES_MAP}`)
    .map(({ payload = '' }) => payload);
  t.ok(payloads.length > 1);
  t.ok(payloads.every((one) => one.length <= PAYLOAD_BYTES_MAX + 1 && one.endsWith('\n')));
  t.equal(payloads.join(''), textOf(after.files, NAMES_MAP));
});

t.test(
  'crt-lists: a certificate gets the names of its pattern that no other pattern takes',
  async (t) => {
    const https = (name: string, ...certificates: Certificate[]) =>
      ({ name, mode: 'https', certificates }) as const;
    const serverNames: ServerName[] = [
      https('own.shop.test', certificate('own', 'unrelated.test')),
      https(
        '.shop.test',
        certificate('wide', '*.shop.test', 'bank.test', 'a.b.shop.test'),
        certificate('x', 'x.shop.test', 'own.shop.test'),
      ),
      https(
        '',
        certificate('first', 'one.test'),
        certificate('second', 'two.test', 'y.shop.test', 'pass.test'),
      ),
      { name: 'pass.test', mode: 'passthrough', targets: [] },
      { name: 'bare.test', mode: 'https', certificates: [] },
    ];
    const files = atOnce(
      crtListFiles(serverNames, { listName: PORT, fallback: 'self-signed', isUsable: () => true }),
    );
    t.same(
      linesOf(files, crtListOf(PORT)).map((line) =>
        line.replace(/^\S+/, (file) => textOf(files, file)),
      ),
      [
        'first !*',
        'own own.shop.test',
        'wide *.shop.test !own.shop.test',
        'wide a.b.shop.test',
        'x x.shop.test',
        'first one.test',
        'second two.test',
        'self-signed bare.test',
      ],
    );
  },
);
