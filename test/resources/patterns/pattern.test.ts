/** Patterns in Go's syntax: what they match, and which are none. The refusals are those of Kubernetes' own API server. */

import t from 'tap';
import { withinBudget } from '../../../src/lib/event-loop/work-budget.ts';
import { patternError, patternOf } from '../../../src/resources/patterns/pattern.ts';

const SUBDOMAIN = '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$';

t.test('patterns: match the same texts as in Go', async (t) => {
  const cases: readonly [string, fit: string, unfit: string][] = [
    ['^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', 'a-b', 'a-'],
    ['^\\pL+$', 'äb', 'a1'],
    ['^\\p{Greek}\\P{L}$', 'α1', 'a1'],
    ['(?:(?i:B))*[ab]a', 'Baa', 'Ba'],
    ['\\B', 'cc', 'c👋c'],
    ['^[]a]+$', ']a', '[a'],
    ['a(?i)b|c', 'C', 'AB'],
    ['^(?i:a)b$', 'Ab', 'aB'],
    ['^a.b$', 'a\rb', 'a\nb'],
    ['(?s)^a.b$', 'a\nb', 'ab'],
    ['a$', 'a', 'a\n'],
    ['(?m)^b$', 'a\nb', 'ab'],
    ['^\\s$', '\t', '\u00a0'],
    ['^\\Qa.b\\E$', 'a.b', 'axb'],
    ['^[[:^digit:]_-]$', '-', '1'],
    ['^(?P<n>a)(?P<n>b){2}$', 'abb', 'ab'],
    ['^\\x{1F44B}\\01?$', '👋', 'x'],
  ];
  for (const [pattern, fit, unfit] of cases) {
    t.equal(patternError(pattern), undefined);
    t.ok(patternOf(pattern).test(fit), `${pattern} matches ${fit}`);
    t.notOk(patternOf(pattern).test(unfit), `${pattern} does not match ${unfit}`);
  }
});

t.test('patterns: features that Go lacks are refused with its messages', async (t) => {
  const cases = {
    '(a': 'missing closing ): `(a`',
    'a)': 'unexpected ): `a)`',
    'a|*': 'missing argument to repetition operator: `*`',
    'a+?+': 'invalid nested repetition operator: `+?+`',
    'a{2000}': 'invalid repeat count: `{2000}`',
    '((a{100}){100}){100}': 'invalid repeat count: `{100}`',
    '(?=a)': 'invalid or unsupported Perl syntax: `(?=`',
    '(?<=a)b': 'invalid named capture: `(?<=a)b`',
    '\\1': 'invalid escape sequence: `\\1`',
    '[a-\\d]': 'invalid escape sequence: `\\d`',
    '[b-a]': 'invalid character class range: `b-a`',
    '\\p{Foo}': 'invalid character class range: `\\p{Foo}`',
    '[]': 'missing closing ]: `[]`',
    '\\': 'trailing backslash at end of expression: ``',
  };
  for (const [pattern, why] of Object.entries(cases)) {
    t.equal(patternError(pattern), `error parsing regexp: ${why}`, pattern);
  }
  t.ok(patternOf('^(?!b)').test('a'), 'what earlier versions let in still works');
});

t.test('patterns: need no exponential time', async (t) => {
  const long = 'a'.repeat(50_000);
  for (const source of ['^(a+)+$', '^(a|a)*$', '^(a|aa)+$', '^(a*)*b?$', 'a*a*a*a*[^a]$']) {
    t.ok(patternOf(source).test(`${long}${source.endsWith('[^a]$') ? '!' : ''}`), source);
    t.notOk(patternOf(source).test(source.endsWith('[^a]$') ? long : `${long}!`), source);
  }
  t.ok(patternOf(SUBDOMAIN).test('a-b.c'.repeat(1000)));
  t.notOk(patternOf(SUBDOMAIN).test(`${'a-b.c'.repeat(1000)}-`));
});

t.test('patterns: findAll skips an empty match behind another, and obeys its limit', async (t) => {
  t.strictSame(patternOf('a*').findAll('baaab', 9), ['', 'aaa', '']);
  t.strictSame(patternOf('\\d+?').findAll('👋12 3', 2), ['1', '2']);
});

t.test('patterns: only usual ones fit the budget on the event loop', async (t) => {
  const attempt = (source: string, text: string) =>
    withinBudget(
      () => patternOf(source).test(text),
      () => false,
    ).kind;
  t.equal(attempt(SUBDOMAIN, 'a'.repeat(253)), 'done');
  t.equal(attempt('(?i)^[a-z\\p{L}]{1,253}$', 'a'.repeat(253)), 'done');
  t.equal(attempt(SUBDOMAIN, 'a'.repeat(100_000)), 'too-large', 'a long text');
  t.equal(attempt(`(${'[)a]'.repeat(100)}){1000}`, ''), 'too-large', 'a long program');
  t.equal(attempt('(?i)[\\x{100}-\\x{1e000}]', ''), 'too-large', 'a wide range to fold');
  t.equal(attempt('^(?!b)', 'a'), 'too-large', 'backtracking');
});
