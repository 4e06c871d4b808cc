/** Deleting a directory with real mounts in it, in a mount namespace of the test's own. */

import t, { type Test } from 'tap';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { testdir } from '../../support/testdir.ts';

const MODULE = new URL('../../../src/lib/linux/remove-tree.ts', import.meta.url).href;

const remove = (path: string) =>
  `"$2" -e "import('${MODULE}').then(({ removeTree }) => removeTree('${path}'))"`;

function run(t: Test, script: string): Promise<string> {
  const shell = ['sh', '-ec', `cd "$1"; ${script}`, 'sh', testdir(t), process.execPath];
  return runCommand('unshare', ['--mount', ...shell]);
}

t.test('remove tree: stacked, hidden and shared mounts behind a link lose nothing', async (t) => {
  const script = `mkdir source data; ln -s data link
    mount -t tmpfs --make-shared none source; mkdir source/disk; mount -t tmpfs none source/disk
    touch source/file source/disk/file
    mkdir -p 'data/a b' data/top/hidden
    mount --rbind source 'data/a b'
    mount --bind source data/top/hidden; mount -t tmpfs none data/top; mount --bind source data/top
    ${remove('link/')}
    find data -mindepth 1; find source -type f | sort`;
  t.equal(await run(t, script), 'source/disk/file\nsource/file\n');
});

t.test('remove tree: nothing is deleted if a mount stays', async (t) => {
  const script = `mkdir -p bin source data/disk; touch source/file data/own
    mount --bind source data/disk; ln -s /bin/false bin/umount
    PATH="$PWD/bin:$PATH" ${remove('data')} 2>&1 | grep -o 'data/disk is still mounted' || :
    find data -type f | sort`;
  t.equal(await run(t, script), 'data/disk is still mounted\ndata/disk/file\ndata/own\n');
});

t.test('remove tree: a mount point is emptied, and what it covers stays', async (t) => {
  const script = `mkdir data; touch data/covered; mount -t tmpfs none data; touch data/own
    ${remove('data')}
    ls data; umount data; ls data`;
  t.equal(await run(t, script), 'covered\n');
});
