/** Deleting a directory with real mounts in it, in a mount namespace of the test's own. */

import t from 'tap';
import { runCommand } from '../../../src/lib/linux/command.ts';

const MODULE = new URL('../../../src/lib/linux/remove-tree.ts', import.meta.url).href;

t.test('remove tree: stacked, hidden and shared mounts behind a link lose nothing', async (t) => {
  const script = `cd "$1"; mkdir source data; ln -s data link
    mount -t tmpfs --make-shared none source; mkdir source/disk; mount -t tmpfs none source/disk
    touch source/file source/disk/file
    mkdir -p 'data/a b' data/top/hidden
    mount --rbind source 'data/a b'
    mount --bind source data/top/hidden; mount -t tmpfs none data/top; mount --bind source data/top
    "$2" -e "import('${MODULE}').then(({ removeTree }) => removeTree('link/'))"
    find data -mindepth 1; find source -type f | sort`;
  const args = ['--mount', 'sh', '-ec', script, 'sh', t.testdir(), process.execPath];
  t.equal(await runCommand('unshare', args), 'source/disk/file\nsource/file\n');
});
