import { writeFile } from 'node:fs/promises';
import { Command } from 'commander';
import t from 'tap';
import { type UpFlags, upOptionsOf, withUpFlags } from '../../src/cli/lab-up.ts';
import { findContainerd } from '../../src/lab/containerd.ts';
import { containerdHosts, describeRuntimes } from '../../src/lab/host-runtime.ts';
import { testdir } from '../support/testdir.ts';

const HOSTS = ['node1', 'node2', 'node3'];

function hostsFor(line: string): string[] {
  const command = withUpFlags(new Command())
    .exitOverride()
    .configureOutput({ writeErr() {} });
  const flags = command.parse(line.split(' ').filter(Boolean), { from: 'user' }).opts<UpFlags>();
  return containerdHosts(upOptionsOf(flags), HOSTS);
}

t.test('lab: --runtime chooses for all hosts, and a named host wins', async (t) => {
  t.strictSame(hostsFor(''), []);
  t.strictSame(hostsFor('--runtime containerd'), HOSTS);
  t.strictSame(hostsFor('--runtime node3=containerd --runtime node1=containerd'), [
    'node1',
    'node3',
  ]);
  t.strictSame(hostsFor('--runtime node2=docker --runtime containerd'), ['node1', 'node3']);
});

t.test('lab: flags that do not fit the runtimes are refused with a remedy', async (t) => {
  t.throws(() => hostsFor('--runtime crun'), /use --oci-runtime/);
  t.throws(() => hostsFor('--runtime node4=containerd'), /node1 to node3, not "node4"/);
  t.throws(
    () => hostsFor('--runtime containerd --containerd-store node2'),
    /--containerd-store: node2 runs no Docker; add --runtime node2=docker/,
  );
  const named = (host: string) => () => containerdHosts({ containerds: { [host]: '/c' } }, HOSTS);
  t.throws(named('node1'), /node1 runs Docker; add --runtime node1=containerd/);
  t.throws(named('all'), /all hosts run Docker; add --runtime containerd/);
});

t.test('lab: a containerd that is too old is refused before a host starts', async (t) => {
  const directory = testdir(t);
  await writeFile(`${directory}/ctr`, '');
  const find = async (version: string) => {
    const script = `#!/bin/sh\necho containerd github.com/containerd/containerd ${version} 0\n`;
    await writeFile(`${directory}/containerd`, script, { mode: 0o755 });
    return findContainerd(`${directory}/containerd`);
  };
  await t.rejects(find('1.6.20~ds1'), /containerd 1.6.20~ds1 is not supported.* add --containerd/);
  t.equal(await find('v1.7.24'), `${directory}/containerd`);
});

t.test('lab: hosts with the same runtimes share a line', async (t) => {
  const crun = { name: 'crun', path: '/usr/bin/crun' } as const;
  const lines = describeRuntimes(
    [
      { host: 'node1', runtime: 'docker' },
      { host: 'node2', runtime: 'containerd' },
      { host: 'node3', runtime: 'docker' },
      { host: 'node4', runtime: 'containerd' },
      { host: 'node5', runtime: 'containerd' },
      { host: 'witness' },
    ],
    {
      node1: crun,
      node2: crun,
      node3: crun,
      node4: { name: 'runc', why: 'crun fails' },
      node5: { name: 'runc' },
    },
  );
  t.strictSame(lines, [
    'runtime: Docker with crun on node1, node3',
    'runtime: containerd with crun on node2',
    'runtime: containerd with runc on node4, because crun fails',
    'runtime: containerd with runc on node5',
  ]);
});
