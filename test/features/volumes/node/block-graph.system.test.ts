import t from 'tap';
import { quorumNode } from '../../../../src/features/volumes/node/block-graph.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';

const SINK = { driver: 'null-co', 'read-zeroes': true };

/** Reads through a graph whose only link leads to a sink. */
function read(file: object): Promise<string> {
  const graph = quorumNode('graph', { file, sizeBytes: 4096 }, [
    { name: 'a', link: 1, exportName: 'a' },
  ]);
  const json = JSON.stringify(graph, (_, value) => (value?.driver === 'nbd' ? SINK : value));
  return runCommand('sh', ['-c', 'qemu-io -c "read 0 4k" "$0" || true', `json:${json}`]);
}

t.test('volumes: a read that the own disk fails is not answered by another copy', async (t) => {
  t.match(await read(SINK), /read 4096/);
  const broken = { driver: 'blkdebug', image: SINK, 'inject-error': [{ event: 'none' }] };
  t.match(await read(broken), /read failed: Input\/output error/);
});
