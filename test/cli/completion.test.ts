/** Completions that need no cluster. from-a-laptop.slow.test.ts has the names of objects, and bash. */

import t from 'tap';
import { complete } from '../../src/cli/completion/complete.ts';
import { decideCompletion } from '../../src/cli/completion/decide-completion.ts';
import { splitLine } from '../../src/cli/completion/split-line.ts';
import { createProgram } from '../../src/cli/program.ts';
import { FEATURES } from '../../src/features/index.ts';

const program = await createProgram(FEATURES);

t.test('completion: offers commands, flags, their choices, or files', async (t) => {
  const cases = {
    'skein ima': 'image',
    'A=b scripts/skein token r': 'revoke rotate-key',
    'skein help backup ': 'create list run',
    'skein _': '',
    'skein lab up --name x --nod': '--nodes',
    'skein status -o ': 'text json',
    'skein status --output=j': '--output=json',
    'skein completion ': 'bash zsh fish',
    'skein image load ': ':files',
    'skein why --kubeconfig ': ':files',
    'skein token list ': '',
    'skein lab up --program ': ':files',
    'skein up --manifests-dir ': ':files',
    'skein restore --repository ': ':files',
    'skein lab up --dockerd ': ':files',
    'skein verify ': ':files',
    'skein lab up --name ': '',
    'skein lab stop ': '',
    'skein token create --ttl ': '',
  };
  for (const [line, words] of Object.entries(cases)) {
    const answers = await complete(program, line);
    t.equal(answers.map((answer) => answer.split('\t')[0]).join(' '), words, line);
  }
  t.strictSame(await complete(program, 'skein status --output=j', 'j'), ['json'], 'for bash');
});

t.test('completion: knows whose names an argument or a flag takes', async (t) => {
  const cases = {
    'remove --force ': 'nodes',
    'remove a ': undefined,
    'why ': ':kind',
    'why -n shop svc ': 'svc',
    'why svc/web ': undefined,
    'logs deploy/w': 'deploy',
    'logs -n ': 'namespaces',
    'status --paths ': 'nodes',
    'volume choose v ': 'nodes',
    'ui --context=': ':context',
  };
  for (const [line, source] of Object.entries(cases)) {
    const words = line.split(' ');
    t.equal(decideCompletion(program, words.slice(0, -1), words.at(-1) ?? '').source, source, line);
  }
});

t.test('completion: a line is split as by a shell', async (t) => {
  const words = splitLine(`a 'b $X' "$X c"d e\\ f ~/g 'open`, { X: 'x', HOME: '/h' });
  t.strictSame(words, ['a', 'b $X', 'x cd', 'e f', '/h/g', 'open']);
});
