/** Mounts below a data directory that is a symbolic link, in a mount namespace of the test's own. */

import t, { type Test } from 'tap';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { testdir } from '../../../support/testdir.ts';

const NODE = new URL('../../../../agents/node', import.meta.url).href;

/** Runs `program` while `source` is mounted at `link/pvc-1/disk`, then lists both. */
function withMount(t: Test, program: string): Promise<string> {
  const script = `cd "$1"; mkdir -p source data/pvc-1/disk; ln -s data link
    touch source/file; mount --bind source data/pvc-1/disk
    "$2" --input-type=module -e "const root = process.cwd() + '/link'; $3"
    find source data -type f`;
  return runCommand('unshare', [
    '--mount',
    'sh',
    '-ec',
    script,
    'sh',
    testdir(t),
    process.execPath,
    program,
  ]);
}

t.test('local volumes: nothing is deleted through a mount behind a link', async (t) => {
  const program = `import { VolumeDirectories } from '${NODE}/volumes/local/volume-directories.ts';
    await new VolumeDirectories(root).remove('pvc-1').catch(({ message }) => console.log(message))`;
  t.match(await withMount(t, program), /disk is still mounted; unmount it first\nsource\/file\n/);
});

const MOUNTER = `import { systemMounter } from '${NODE}/pods/volumes/mounter.ts';`;

t.test("volumes: a pod's mount behind a link is unmounted", async (t) => {
  const program = `${MOUNTER} await systemMounter.unmountBelow(root + '/pvc-1')`;
  t.equal(await withMount(t, program), 'source/file\n');
});

t.test("volumes: a pod's mount behind a link is not hidden by a second one", async (t) => {
  const program = `${MOUNTER} await systemMounter.mountTmpfs(root + '/pvc-1/disk', { mode: 0o700 })`;
  t.equal(await withMount(t, program), 'source/file\ndata/pvc-1/disk/file\n');
});
