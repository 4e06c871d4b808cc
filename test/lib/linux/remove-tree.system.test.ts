/** Deleting a directory with real mounts in it, in a mount namespace of the test's own. */

import t, { type Test } from 'tap';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { testdir } from '../../support/testdir.ts';

const MODULE = new URL('../../../src/lib/linux/remove-tree.ts', import.meta.url).href;

const call = (name: string, args: string) =>
  `"$2" -e "import('${MODULE}').then(({ ${name} }) => ${name}(${args}))"`;
const remove = (path: string) => call('unmountAndRemoveTree', `'${path}'`);
const removeOnly = (path: string, options = '{}') => call('removeTree', `'${path}', ${options}`);

/** Shell code that makes the next call of rm run `action` first. Later calls are unchanged. */
const beforeRm = (action: string) => `mkdir bin; PATH="$PWD/bin:$PATH"
  printf '%s\n' '#!/bin/sh' '/bin/rm bin/rm' '${action}' 'exec /bin/rm "$@"' > bin/rm
  chmod +x bin/rm`;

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

t.test('remove tree: a bind mount of the same file system stops the removal', async (t) => {
  const script = `mkdir -p source 'data/a b/disk'; touch source/file data/own; ln -s . link
    mount --bind source 'data/a b/disk'
    ${removeOnly('link/data/')} 2>&1 | grep -o 'a b/disk is still mounted' || :
    ${removeOnly('data/a b/disk')} 2>&1 | grep -o 'a b/disk is still mounted' || :
    find data -type f | sort`;
  const refusals = 'a b/disk is still mounted\n'.repeat(2);
  t.equal(await run(t, script), `${refusals}data/a b/disk/file\ndata/own\n`);
});

t.test('remove tree: a volume that is mounted after the check loses nothing', async (t) => {
  const script = `mount -t tmpfs none .; cd "$PWD"; export LC_ALL=C
    mkdir -p source data/disk; mount -t tmpfs none source; touch source/file
    ${beforeRm('mount --bind source data/disk')}
    ${removeOnly('data')} 2>&1 | grep -o 'rm: skipping' || :
    ls source`;
  t.equal(await run(t, script), 'rm: skipping\nfile\n');
});

t.test(
  'remove tree: a directory that becomes a link after the check is not followed',
  async (t) => {
    const script = `mkdir source data; touch source/file data/file
    ${beforeRm('mv data moved; ln -s source data')}
    ${removeOnly('data/')}
    ls . source`;
    t.equal(await run(t, script), '.:\nbin\nmoved\nsource\n\nsource:\nfile\n');
  },
);

t.test('remove tree: a failed attempt is repeated on request', async (t) => {
  const script = `mkdir -p data/read-only; touch data/read-only/file; chmod 0 data/read-only
    ${beforeRm('exit 1')}
    ${removeOnly('data', '{ retries: 1 }')}
    ls`;
  t.equal(await run(t, script), 'bin\n');
});
