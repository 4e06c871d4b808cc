/** Every command and flag of the last release still works: see test/fixtures/released. */

import { readFile } from 'node:fs/promises';
import t from 'tap';
import { findCommand, findOption } from '../../src/cli/command-tree.ts';
import { createProgram } from '../../src/cli/program.ts';
import { readSpelling } from '../../src/cli/released-spellings.ts';
import { FEATURES } from '../../src/features/index.ts';
import { LAST_RELEASE } from '../e2e/support/releases.ts';

const program = await createProgram(FEATURES);
const read = (line: string) => readSpelling(program, line.split(' '));

/** `line` is a command, perhaps with one flag, such as `skein backup --local`. */
function exists(line: string): boolean {
  const [path = '', flag] = line.split(/ (?=--)/);
  // The list has no arguments, and it is the file that tells this command from the noun.
  const operands = path === 'skein backup' ? ['a.backup'] : [];
  const { words } = readSpelling(program, [...path.split(' ').slice(1), ...operands]);
  const { command, rest } = findCommand(program, words);
  const hasFlag = flag === undefined || findOption(command, flag) !== undefined;
  return rest.length === operands.length && hasFlag;
}

t.test(`released: the commands and flags of ${LAST_RELEASE} exist`, async (t) => {
  const url = new URL(`../fixtures/released/${LAST_RELEASE}/cli.txt`, import.meta.url);
  const released = (await readFile(url, 'utf8')).trim().split('\n');
  t.ok(released.length > 100);
  t.strictSame(
    released.filter((line) => !exists(line)),
    [],
  );
});

t.test('released: a spelling with one meaning becomes its noun and verb', async (t) => {
  const cases = {
    images: 'image list',
    'images nginx --pinned': 'image list nginx --pinned',
    'images --data-dir list': 'image list --data-dir list',
    'images load app.tar': 'image load app.tar',
    'snapshots /mnt -ojson': 'snapshot list /mnt -ojson',
    'backups run nightly': 'backup run nightly',
    'backup monday --without-keys': 'backup create monday --without-keys',
    'backup help --without-keys': 'backup create help --without-keys',
    'backup --passphrase-file list -': 'backup create --passphrase-file list -',
    'backup --without-keys -- -odd': 'backup create --without-keys -- -odd',
    'backup ./list': 'backup create ./list',
    'help images': 'image list --help',
  };
  for (const [typed, meant] of Object.entries(cases)) {
    t.strictSame(read(typed), { words: meant.split(' ') }, typed);
  }
});

t.test("released: today's spellings stay as they are, and nobody is asked", async (t) => {
  const lines = [
    'backup',
    'backup --help',
    'backup lsit',
    'backup list',
    'backup list -o json --context shop',
    'backup run nightly',
    'backup create list --without-keys',
    'image list list',
  ];
  for (const line of lines) t.strictSame(read(line), { words: line.split(' ') }, line);
});

t.test(
  'released: an argument that is also a verb keeps its meaning, and offers the verb',
  async (t) => {
    const cases = [
      [
        'backup list --without-keys -o json',
        'backup create list --without-keys -o json',
        'backup list --output json',
      ],
      [
        'backup --passphrase-file=p create',
        'backup create --passphrase-file=p create',
        'backup create --passphrase-file p',
      ],
      ['images list', 'image list list', 'image list'],
      ['snapshots save', 'snapshot list save', 'snapshot save'],
    ];
    for (const [typed = '', ...meanings] of cases) {
      const { words, ambiguity } = read(typed);
      t.strictSame([words.join(' '), ambiguity?.asVerb.join(' ')], meanings, typed);
    }
  },
);
