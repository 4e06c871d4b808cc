/** Control groups on the kernel's own trees, and on a directory that looks like those of version 2. */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import {
  createControlGroups,
  removeControlGroups,
} from '../../../../../agents/node/pods/cgroups/groups.ts';
import { Hierarchies } from '../../../../../agents/node/pods/cgroups/hierarchies.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { testdir } from '../../../../support/testdir.ts';

const ROOT = `/skein-test-${process.pid}`;
const OPTIONS = { podPidsMax: 50, hugePageSizes: [] };
const NODE = { cpuShares: 2048, memoryBytes: 2 ** 30 };

const driver = async () => 'cgroupfs' as const;

function pod(uid: string, resources: object): Pod {
  return {
    metadata: { name: uid, uid },
    spec: { containers: [{ name: 'main', resources }] },
  };
}

const limited = (uid: string, memory: string): Pod => {
  const limits = { cpu: '500m', memory };
  return pod(uid, { limits, requests: { ...limits, cpu: '250m' } });
};

t.test(
  'cgroups: pods get their groups, weights follow the pods, and nothing is left',
  async (t) => {
    t.teardown(() => new Hierarchies().remove(ROOT));
    const trees = new Hierarchies();
    if ((await trees.version()) !== 1) throw new Error('this test reads the files of version 1');
    const read = (tree: string, path: string) =>
      readFileSync(`/sys/fs/cgroup/${tree}${ROOT}/kubepods${path}`, 'utf8').trim();
    const make = () =>
      createControlGroups({ driver, log: silentLogger }, { ...OPTIONS, root: ROOT, node: NODE });
    const groups = make();
    t.equal(await groups.ensure(limited('a', '64Mi')), `${ROOT}/kubepods/burstable/poda`);
    await groups.ensure(limited('b', '32Mi'));
    t.equal(await groups.ensure(pod('c', {})), `${ROOT}/kubepods/besteffort/podc`);
    t.equal(read('memory', '/memory.limit_in_bytes'), String(2 ** 30));
    t.equal(read('memory', '/burstable/poda/memory.limit_in_bytes'), String(2 ** 26));
    t.equal(read('cpu', '/burstable/poda/cpu.cfs_quota_us'), '50000');
    t.equal(read('pids', '/burstable/poda/pids.max'), '50');
    t.equal(read('cpu', '/burstable/cpu.shares'), '512');
    t.equal(read('cpu', '/besteffort/cpu.shares'), '2');

    await groups.ensure(limited('a', '16Mi'), { widen: true });
    t.equal(read('memory', '/burstable/poda/memory.limit_in_bytes'), String(2 ** 26));
    await groups.ensure(limited('a', '16Mi'));
    t.equal(read('memory', '/burstable/poda/memory.limit_in_bytes'), String(2 ** 24));

    // The runtime makes groups of its own in further trees.
    const runtimes = `/sys/fs/cgroup/freezer${ROOT}/kubepods/burstable/poda/container`;
    mkdirSync(runtimes, { recursive: true });
    await groups.remove('a');
    t.notOk(existsSync(`/sys/fs/cgroup/freezer${ROOT}/kubepods/burstable/poda`));
    t.notOk(existsSync(`/sys/fs/cgroup/memory${ROOT}/kubepods/burstable/poda`));
    t.equal(read('cpu', '/burstable/cpu.shares'), '256');

    await make().remove('b');
    t.notOk(existsSync(`/sys/fs/cgroup/cpu${ROOT}/kubepods/burstable/podb`), 'after a restart');
    await removeControlGroups(ROOT, 'cgroupfs');
    for (const tree of ['cpu', 'memory', 'pids', 'freezer']) {
      t.notOk(existsSync(`/sys/fs/cgroup/${tree}${ROOT}/kubepods`), tree);
    }
  },
);

t.test('cgroups: version 2 delegates its controllers from the top down', async (t) => {
  const base = testdir(t, {});
  const levels = ['', 'kubepods', 'kubepods/burstable', 'kubepods/burstable/poda'];
  for (const level of levels) {
    mkdirSync(join(base, level), { recursive: true });
    writeFileSync(join(base, level, 'cgroup.controllers'), 'cpuset cpu io memory misc pids\n');
    for (const file of [
      'cgroup.subtree_control',
      'cpu.weight',
      'cpu.max',
      'memory.max',
      'pids.max',
    ])
      writeFileSync(join(base, level, file), '');
  }
  const groups = createControlGroups(
    { driver, log: silentLogger, hierarchies: new Hierarchies(base) },
    { ...OPTIONS, root: '/', node: NODE },
  );
  mkdirSync(join(base, 'kubepods/besteffort'));
  writeFileSync(join(base, 'kubepods/besteffort/cpu.weight'), '');
  t.equal(await groups.ensure(limited('a', '64Mi')), '/kubepods/burstable/poda');
  const read = (path: string) => readFileSync(join(base, path), 'utf8');
  for (const level of levels.slice(0, 3)) {
    t.equal(read(join(level, 'cgroup.subtree_control')), '+cpuset +cpu +io +memory +pids', level);
  }
  t.equal(read('kubepods/burstable/poda/memory.max'), String(2 ** 26));
  t.equal(read('kubepods/burstable/poda/cpu.max'), '50000 100000');
  t.equal(read('kubepods/memory.max'), String(2 ** 30));
});

t.test(
  'cgroups: a kill for want of memory takes a whole container and explains one end',
  async (t) => {
    const base = testdir(t, {
      'cgroup.controllers': 'cpu memory pids',
      'cgroup.subtree_control': '',
      kubepods: {
        'cgroup.controllers': 'cpu memory pids',
        'cgroup.subtree_control': '',
        'cpu.weight': '',
        'cpu.max': '',
        'memory.max': '',
        'pids.max': '',
        besteffort: { 'cpu.weight': '' },
        burstable: {
          'cgroup.controllers': 'cpu memory pids',
          'cgroup.subtree_control': '',
          'cpu.weight': '',
          poda: {
            'cpu.weight': '',
            'cpu.max': '',
            'memory.max': '',
            'pids.max': '',
            two: { 'memory.oom.group': '0' },
          },
        },
      },
    });
    const events = join(base, 'kubepods/burstable/poda/memory.events');
    const kill = (count: number) =>
      writeFileSync(events, `low 0\nmax 9\noom 1\noom_kill ${count}\n`);
    kill(3);
    const groups = createControlGroups(
      { driver, log: silentLogger, hierarchies: new Hierarchies(base) },
      { ...OPTIONS, root: '/', node: NODE },
    );
    t.equal(await groups.oomKills('a', 'one'), undefined, 'a pod that has no group yet');
    await groups.ensure(limited('a', '64Mi'));
    t.equal(await groups.oomKills('a', 'one'), 0, 'those before count for nobody');
    kill(5);
    t.equal(await groups.oomKills('a', 'two'), 2);
    t.equal(await groups.oomKills('a', 'two'), 2, 'the same end, seen again');
    t.equal(await groups.oomKills('a', 'three'), 0);
    await groups.configureContainer('a', 'two');
    const together = join(base, 'kubepods/burstable/poda/two/memory.oom.group');
    t.equal(readFileSync(together, 'utf8'), '1', 'a container ends as a whole');
    await groups.configureContainer('a', 'gone');
  },
);
