/** A real container whose log rotates while it is followed. */

import t from 'tap';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { startDockerd } from '../../../../support/dockerd.ts';

const BURSTS = 16;
const LINES = 6_000;
/** Bursts of half a megabyte: a file holds two of them, and five files are kept. */
const SCRIPT = `
burst=0
while [ $burst -lt ${BURSTS} ]; do
  line=0
  while [ $line -lt ${LINES} ]; do echo $burst.$line; line=$((line+1)); done
  burst=$((burst+1)); sleep 0.2
done`;

for (const [daemon, compress] of [
  ['machine', false],
  ['testing', true],
] as const) {
  t.test(`logs, ${daemon}: a follower gets every line across rotations`, async (t) => {
    const config = {
      'log-opts': { compress: String(compress), 'max-file': '2', 'max-size': '1m' },
    };
    const dockerd = await startDockerd({ daemon, config });
    t.teardown(() => dockerd.stop());
    await dockerd.importBusybox('busybox:1');
    const runtime = createDockerRuntime({
      socketPath: dockerd.socketPath,
      logRotation: { fileMib: 1, files: 5 },
    });
    const { signal } = new AbortController();
    const id = await runtime.createContainer(
      {
        name: 'chatty',
        image: 'busybox:1',
        labels: {},
        command: ['sh', '-c', SCRIPT],
        network: 'private',
        ipc: 'private',
        pid: 'private',
      },
      signal,
    );
    await runtime.start(id, signal);
    const log = await runtime.logs(id, { follow: true }, signal);
    let text = '';
    for await (const chunk of log) text += Buffer.from(chunk).toString('utf8');
    const expected = Array.from({ length: BURSTS * LINES }, (_, index) => {
      return `${Math.floor(index / LINES)}.${index % LINES}`;
    });
    const lines = text.trimEnd().split('\n');
    t.equal(lines.length, expected.length, 'every line, once');
    t.equal(
      lines.findIndex((line, index) => line !== expected[index]),
      -1,
      'in their order',
    );
    const late: string[] = [];
    for await (const chunk of await runtime.logs(id, { tailLines: 5 * LINES }, signal)) {
      late.push(Buffer.from(chunk).toString('utf8'));
    }
    t.ok(late.join('') === `${expected.slice(-5 * LINES).join('\n')}\n`, 'a tail across files');
    const { kept } = (await runtime.inspect(id, signal)) ?? {};
    const { readdir } = await import('node:fs/promises');
    const files = await readdir((kept?.logPath ?? '').replace(/\/[^/]*$/, ''));
    t.equal(files.filter((name) => name.includes('-json.log')).length, 5, 'it has rotated');
    t.equal(
      files.some((name) => name.endsWith('.gz')),
      compress,
    );
  });
}
