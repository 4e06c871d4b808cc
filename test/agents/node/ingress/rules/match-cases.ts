/** Conditions and regexes. */

import fc from 'fast-check';
import { RE2JS } from 're2js';
import type { Test } from 'tap';
import type { Condition, Rule } from '../../../../../agents/common/routing/model.ts';
import type { Fixture, Site } from './fixture.ts';

const exact = (value: string) => ({ type: 'exact', value }) as const;
const regex = (value: string) => ({ type: 'regex', value }) as const;
const when = (status: number, ...conditions: Condition[]): Partial<Rule> => ({
  conditions,
  action: { type: 'respond', status },
});

export function matchCases(t: Test, fixture: Fixture): void {
  t.test('conditions: the first rule applies whose conditions all hold', async (t) => {
    const site = await fixture.site(
      when(201, { on: 'method', method: 'PUT' }, { on: 'header', name: 'a', match: exact('1') }),
      when(202, { on: 'header', name: 'a', match: exact('1') }),
      when(203, { on: 'header', name: 'a', match: exact('1,2') }),
      when(206, { on: 'header', name: 'b', match: regex('^v\\d*$|^$') }),
      when(207, { on: 'query', name: 'q r', match: exact('ü &') }),
      when(208, { on: 'cookie', name: 'canary', match: exact('always') }),
    );
    for (const [question, status, claim] of [
      [{ method: 'PUT', headers: { A: '1' } }, 201, 'both conditions'],
      [{ headers: { a: '1' } }, 202, 'one of two is not enough'],
      [{ headers: { a: ['1', '2'] } }, 203, 'a repeated header is joined'],
      [{ headers: { a: '1, 3' } }, 404, 'a header is not split at commas'],
      [{ headers: { b: 'v12' } }, 206, 'a regex'],
      [{ headers: { b: '' } }, 206, 'an empty header is present'],
      [{}, 404, 'an absent one is not'],
      [{ path: '/?x&q+r=%C3%BC%20%26&q+r=2' }, 207, 'a parameter is decoded'],
      [{ path: '/?q+r=2&q+r=%C3%BC%20%26' }, 404, 'only its first value counts'],
      [{ path: '/?Q+r=%C3%BC%20%26' }, 404, 'its name has a case'],
      [{ headers: { cookie: 'x=1; canary=always; y=2' } }, 208, 'a cookie'],
      [{ headers: { cookie: 'xcanary=always; y=canary=always' } }, 404, 'other cookies'],
    ] as const) {
      t.equal(await site.status(question as object), status, claim);
    }
  });

  t.test('paths: a candidate applies only if its path matches', async (t) => {
    const site = await fixture.site(
      { ...when(201), path: regex('\\.css$') },
      { ...when(202), path: exact('/a') },
      { ...when(203), path: { type: 'prefix', value: '/a' } },
      { ...when(206), path: { type: 'begins', value: '/a' } },
    );
    const paths = ['/a/b.css', '/a?b.css', '/a/', '/ab', '/b'];
    const statuses = await Promise.all(paths.map((path) => site.status({ path })));
    t.strictSame(statuses, [201, 202, 203, 206, 404]);
  });

  t.test('regex: a pattern that is exponential for PCRE is answered', async (t) => {
    const site = await fixture.site({ path: regex('^/(a+)+$') });
    t.equal(await site.status({ path: `/${'a'.repeat(2000)}b` }), 404);
    t.equal(await site.status({ path: `/${'a'.repeat(2000)}` }), 200);
  });

  t.test('regex: a request that exceeds the budget fails and reaches no later rule', async (t) => {
    const costly = when(403, { on: 'header', name: 'a', match: regex('a{500}b') });
    const site = await fixture.site(costly, when(200));
    t.equal(await site.status({ headers: { a: 'a'.repeat(6000) } }), 500);
    t.equal(await site.status({ headers: { a: 'a'.repeat(600) } }), 200);
  });

  t.test('regex: groups are those of re2js', async (t) => {
    const atoms = ['a', 'b', 'A', '-', '.', '[ab]', '[^a]', '\\w', '\\b', '\\B', '^/', '$', ''];
    const groups = [0, 1, 2, 3];
    const location = ['/', ...groups.flatMap((group) => [{ group }, '|'])];
    const texts = fc.string({ unit: fc.constantFrom(...'aabA-'), maxLength: 6 });
    await compare(t, fixture, {
      atoms,
      texts: texts.map((text) => `/${text}`),
      ruleOf: (source) => ({
        path: regex(source),
        action: { type: 'redirect-to', status: 302, location },
      }),
      ask: async (site, path) => (await site.ask({ path })).headers.location,
      expect: (matcher) =>
        matcher.find()
          ? `/${groups.map((n) => `${(n <= matcher.groupCount() && matcher.group(n)) || ''}|`).join('')}`
          : undefined,
    });
  });

  t.test('regex: Unicode, cases and lines are those of re2js', async (t) => {
    const units = [...'kK\u212AüÜσς𝒜1\n'];
    await compare(t, fixture, {
      atoms: [
        ...units,
        '.',
        '(?s:.)',
        '\\pL',
        '\\p{Lu}',
        '[^ü]',
        '(?m:^)',
        '(?m:$)',
        '^',
        '$',
        '\\b',
      ],
      texts: fc.string({ unit: fc.constantFrom(...units), maxLength: 4 }),
      ruleOf: (source) => when(200, { on: 'query', name: 'q', match: regex(source) }),
      ask: (site, text) => site.status({ path: `/?q=${encodeURIComponent(text)}` }),
      expect: (matcher) => (matcher.find() ? 200 : 404),
    });
  });
}

type Comparison = {
  readonly atoms: readonly string[];
  readonly texts: fc.Arbitrary<string>;
  ruleOf(source: string): Partial<Rule>;
  ask(site: Site, text: string): Promise<unknown>;
  expect(matcher: ReturnType<RE2JS['matcher']>): unknown;
};

const PATTERNS = 80;
const TEXTS_PER_PATTERN = 6;

/** Tries random patterns of the atoms on random texts, in the proxy and in re2js. */
async function compare(t: Test, fixture: Fixture, comparison: Comparison): Promise<void> {
  const repeats = fc.constantFrom('', '*', '+', '?', '*?', '+?', '??', '{2}', '{1,2}');
  const { pattern } = fc.letrec<{ pattern: string }>((tie) => ({
    pattern: fc.oneof(
      { maxDepth: 4, depthSize: 'large' },
      fc.constantFrom(...comparison.atoms),
      fc.tuple(tie('pattern'), tie('pattern')).map(([one, other]) => one + other),
      fc.tuple(tie('pattern'), tie('pattern')).map(([one, other]) => `(?:${one}|${other})`),
      fc.tuple(tie('pattern'), repeats).map(([inner, repeat]) => `(${inner})${repeat}`),
      tie('pattern').map((inner) => `(?i:${inner})`),
    ),
  }));
  const texts = fc.array(comparison.texts, {
    minLength: TEXTS_PER_PATTERN,
    maxLength: TEXTS_PER_PATTERN,
  });
  const samples = fc.sample(fc.tuple(pattern, texts), { numRuns: PATTERNS, unbiased: true });
  const sites = await fixture.sites(samples.map(([source]) => [comparison.ruleOf(source)]));
  const differences = [];
  for (const [index, site] of sites.entries()) {
    const [source = '', subjects = []] = samples[index] ?? [];
    for (const text of subjects) {
      const found = await comparison.ask(site, text);
      const wanted = comparison.expect(RE2JS.compile(source).matcher(text));
      if (found !== wanted) differences.push({ source, text, found, wanted });
    }
  }
  t.strictSame(differences, []);
}
