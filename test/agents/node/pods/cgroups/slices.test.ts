/** The systemd driver, with stand-ins for busctl and systemctl and a directory like cgroup v2. */

import { chmodSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { createControlGroups } from '../../../../../agents/node/pods/cgroups/groups.ts';
import { Hierarchies } from '../../../../../agents/node/pods/cgroups/hierarchies.ts';
import { CONTAINER_EFFECTS } from '../../../../../agents/node/pods/containers/container-effects.ts';
import type { PodScope } from '../../../../../agents/node/pods/deps.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { testdir } from '../../../../support/testdir.ts';
import { started } from '../support/records.ts';

/** Keeps the last call for each slice in a file of its name, and fails while `down` exists. */
const BUSCTL = `#!/bin/sh
cd "$(dirname "$0")"
[ ! -e down ] || { echo 'Connection timed out' >&2; exit 1; }
echo "$@" > "$7"
`;
const SLICE = 'kubepods-burstable-poda.slice';

function pod(memory: string): Pod {
  const resources = { requests: { cpu: '1' }, limits: { memory } };
  return {
    metadata: { name: 'a', uid: 'a' },
    spec: { containers: [{ name: 'main', resources }] },
  };
}

function systemd(t: Test) {
  const base = testdir(t, {
    'cgroup.controllers': 'cpu memory pids',
    bin: { busctl: BUSCTL, systemctl: '#!/bin/sh\n' },
  });
  const bin = (name: string) => join(base, 'bin', name);
  for (const name of ['busctl', 'systemctl']) chmodSync(bin(name), 0o755);
  const { PATH } = process.env;
  process.env['PATH'] = `${bin('')}:${PATH}`;
  t.teardown(() => {
    process.env['PATH'] = PATH;
  });
  const groups = createControlGroups(
    { driver: async () => 'systemd', log: silentLogger, hierarchies: new Hierarchies(base) },
    { root: '/', node: { memoryBytes: 2 ** 30 }, podPidsMax: 0, hugePageSizes: [] },
  );
  return {
    groups,
    fail: () => writeFileSync(bin('down'), ''),
    recover: () => rmSync(bin('down')),
    propertiesOf: (slice: string) => readFileSync(bin(slice), 'utf8'),
    /** Gives a container's scope, or its child, systemd's defaults; returns a reader of its files. */
    resetScope(slice: string, id: string, child = ''): () => string[] {
      const scope = join(
        base,
        'kubepods.slice/kubepods-burstable.slice',
        slice,
        `docker-${id}.scope`,
        child,
      );
      mkdirSync(scope, { recursive: true });
      const files = ['memory.oom.group', 'memory.swap.max'].map((name) => join(scope, name));
      for (const file of files) writeFileSync(file, '');
      return () => files.map((file) => readFileSync(file, 'utf8'));
    },
  };
}

for (const retry of ['ensure', 'repair'] as const) {
  t.test(`slices: those that could not be set up are tried again by ${retry}`, async (t) => {
    const { groups, fail, recover, propertiesOf } = systemd(t);
    fail();
    t.equal(await groups.ensure(pod('64Mi')), SLICE, 'the pod can run');
    await groups.repair();
    recover();
    await (retry === 'ensure' ? groups.ensure(pod('64Mi')) : groups.repair());
    t.match(propertiesOf(SLICE), `MemoryMax t ${2 ** 26} `);
    t.match(propertiesOf(SLICE), 'MemorySwapMax t 0 ');
    t.match(propertiesOf('kubepods.slice'), `MemoryMax t ${2 ** 30} `);
    t.match(propertiesOf('kubepods-besteffort.slice'), 'CPUWeight t 1 ');
    t.match(propertiesOf('kubepods-burstable.slice'), 'CPUWeight t 39 ');
  });
}

t.test('slices: a resize fails while the slice keeps its earlier limits', async (t) => {
  const { groups, fail, recover, propertiesOf } = systemd(t);
  await groups.ensure(pod('64Mi'));
  fail();
  await t.rejects(groups.ensure(pod('128Mi'), { widen: true }), /Connection timed out/);
  recover();
  await groups.ensure(pod('128Mi'), { widen: true });
  t.match(propertiesOf(SLICE), `MemoryMax t ${2 ** 27} `);
});

t.test('slices: repair restores what a daemon-reload has reset', async (t) => {
  const { groups, resetScope } = systemd(t);
  await groups.ensure(pod('64Mi'));
  const files = resetScope(SLICE, 'c1');
  await groups.repair();
  t.strictSame(files(), ['1', '0']);
});

t.test("slices: crun's child of a scope, which has the limit, ends as a whole too", async (t) => {
  const { groups, resetScope } = systemd(t);
  await groups.ensure(pod('64Mi'));
  const files = resetScope(SLICE, 'c1', 'container');
  await groups.configureContainer(pod('64Mi').metadata.uid ?? '', 'c1');
  t.strictSame(files(), ['1', '0']);
});

t.test('slices: a resized container keeps memory.oom.group', async (t) => {
  const { groups, resetScope } = systemd(t);
  await groups.ensure(pod('64Mi'));
  let files = (): string[] => [];
  const resize = async () => {
    files = resetScope(SLICE, 'c1');
  };
  const limits = { cpuShares: 1024, cpuQuotaUs: 0, memoryBytes: 2 ** 27 };
  await new Promise((resolve, reject) => {
    const pipe = (work: (signal: AbortSignal) => Promise<unknown>) =>
      work(new AbortController().signal).then(resolve, reject);
    const services = { groups, runtime: { resize }, clock: systemClock };
    const scope = { services, context: { pipe }, record: started(pod('128Mi')) };
    const action = { kind: 'resize-container', name: 'main', id: 'c1', limits } as const;
    CONTAINER_EFFECTS[action.kind](action, scope as unknown as PodScope);
  });
  t.strictSame(files(), ['1', '0']);
});
