/** The translator with objects that no definition has checked, in any order, and with very many. */

import t from 'tap';
import { RULES_PER_GATEWAY_MAX } from '../../../../../agents/common/routing/gateway/attachment.ts';
import { translateAll } from '../../../../../agents/common/routing/translate.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';
import { BASE } from '../../../../e2e/ingress/gateway/base.ts';
import {
  exact,
  GROUP,
  gateway,
  http,
  httpRoute,
  on,
  to,
  when,
} from '../../../../e2e/ingress/gateway/case.ts';
import { idOf } from '../../../../e2e/ingress/gateway/facts.ts';
import { batchesOf, CASES } from '../../../../e2e/ingress/gateway/rounds.ts';
import { outline, pool, rulesOf, World } from './world.ts';

const [STEPS = []] = batchesOf(CASES, { STATIC_ADDRESS: '10.0.0.9', POD_ADDRESS: '10.244.0.2' });
const PLAIN_MAIN = gateway('main', [http('http')]);
const HOSTILE = 'a\r\nhostile';
const WRONG = [undefined, null, -1.5, HOSTILE, [null], { toString: 1 }];

/** The path of every value within `value`. */
function* pathsOf(value: unknown, path: readonly string[]): Iterable<readonly string[]> {
  yield path;
  if (typeof value !== 'object' || value === null) return;
  for (const [key, inner] of Object.entries(value)) yield* pathsOf(inner, [...path, key]);
}

function replaced(value: unknown, [key, ...rest]: readonly string[], wrong: unknown): unknown {
  if (key === undefined) return wrong;
  const inner = replaced((value as Record<string, unknown>)[key], rest, wrong);
  return Object.assign(Array.isArray(value) ? [...value] : { ...(value as object) }, {
    [key]: inner,
  });
}

t.test(
  'gateway: a wrong value in any field throws nothing, enters no socket and spares others',
  async (t) => {
    const tried = new Set<string>();
    const faults: string[] = [];
    for (const { objects } of STEPS) {
      const bystander = [
        gateway('web', [http('http')]),
        httpRoute('r', [to('a')], on({ name: 'web' })),
      ];
      const world = new World(pool(), ...bystander, ...objects);
      world.translate();
      for (const id of objects.filter(({ apiVersion }) => apiVersion.startsWith(GROUP)).map(idOf)) {
        const stored = world.objects.get(id);
        if (stored === undefined) continue;
        for (const path of [
          ...pathsOf(stored.spec, ['spec']),
          ...pathsOf(stored.status, ['status']),
        ]) {
          const field = `${stored.kind}.${path.join('.').replace(/\d+/g, 'n')}`;
          if (tried.has(field)) continue;
          tried.add(field);
          for (const wrong of WRONG) {
            world.objects.set(id, replaced(stored, path, wrong) as typeof stored);
            const translation = atOnce(translateAll(world.view));
            if (JSON.stringify(translation.sockets).includes('hostile'))
              faults.push(`${field} enters`);
            if (outline(rulesOf(translation)).join() !== '/ a') faults.push(`${field} harms`);
          }
        }
        world.objects.set(id, stored);
      }
    }
    t.strictSame(faults, []);
    t.ok(tried.size > 200, `${tried.size} fields`);
  },
);

t.test('gateway: the order in which objects are listed changes nothing', async (t) => {
  const world = new World(...BASE, ...STEPS.flatMap(({ objects }) => objects));
  for (const { metadata } of world.objects.values())
    Object.assign(metadata, { creationTimestamp: '' });
  const reversed = {
    ...world.view,
    list: (kind) => [...world.view.list(kind)].reverse(),
  } as typeof world.view;
  const [one, other] = [world.view, reversed].map((view) =>
    JSON.stringify(atOnce(translateAll(view))),
  );
  t.ok(one === other);
});

t.test(
  'gateway: a route that would multiply the rules beyond the limit is refused alone',
  async (t) => {
    const at = (...hostnames: string[]) => on({ name: 'main' }, ...hostnames);
    const count = (length: number) => Array.from({ length }, (_, index) => index);
    const wide = (name: string) =>
      httpRoute(name, [when('a', ...count(60).map((index) => exact(`/${name}/${index}`)))], at());
    const hosts = httpRoute(
      'hosts',
      [when('b', exact('/'))],
      at(...count(1000).map((n) => `h${n}.test`)),
    );
    const world = new World(
      PLAIN_MAIN,
      hosts,
      wide('fits'),
      wide('excess'),
      httpRoute('small', [to('c')], at('small.test')),
    );
    const steps = translateAll(world.view);
    t.ok([...steps].length > 60_000 / 256, 'the work is divided into steps');
    const [socket] = world.translate().sockets;
    const rules = socket?.protocol === 'HTTP' ? socket.hosts.flatMap((host) => host.rules) : [];
    t.ok(rules.length > 60_000 && rules.length <= RULES_PER_GATEWAY_MAX, `${rules.length} rules`);
    t.ok(world.facts('HTTPRoute', 'excess').includes('Accepted=False TooManyRules'));
    for (const name of ['hosts', 'fits', 'small'])
      t.ok(world.facts('HTTPRoute', name).includes('Accepted=True Accepted'), name);
  },
);
