/** The pure parts of containerd's images: names, and the judgement of a pull's progress. */

import t from 'tap';
import { configFileIn } from '../../../../../agents/node/pods/runtime/containerd/images/configured-sandbox.ts';
import {
  fullName,
  shortName,
} from '../../../../../agents/node/pods/runtime/containerd/images/cri-view.ts';
import { PullWatch } from '../../../../../agents/node/pods/runtime/containerd/images/pull-watch.ts';

const HEX = 'a'.repeat(64);
const LIMITS = { answerMs: 1_000, stallMs: 2_000 };
const downloading = (doneBytes: number, otherBytes = 0) => ({
  resources: 2,
  downloads: [{ ref: 'layer', doneBytes, totalBytes: 10 }],
  otherBytes,
});

t.test("containerd images: a name comes back in Docker's spelling", async (t) => {
  for (const name of [
    'app:1',
    'team/app:1',
    'library/a/b:1',
    'docker.io/a.b/c:1',
    'r.example:5000/app:1',
    `app@sha256:${HEX}`,
    `app:sha256-${HEX}`,
    `sha256:${HEX}`,
  ]) {
    t.equal(shortName(fullName(name)), name);
  }
  t.equal(fullName('app'), 'docker.io/library/app:latest');
});

t.test("containerd images: the daemon's settings file is found in each spelling", async (t) => {
  for (const flags of [['--config', '/a'], ['--config=/a'], ['-c', '/a']]) {
    t.equal(configFileIn(['containerd', ...flags, '--log-level=info']), '/a');
  }
  t.equal(configFileIn(['containerd', '--log-level=info']), undefined);
});

t.test('pull watch: a download stalls, whatever other pulls do', async (t) => {
  const watch = new PullWatch(LIMITS, 0);
  t.match(watch.overdue(1_000), /did not answer within 1 s/);
  t.same(watch.observe(downloading(4), 500), { doneBytes: 4, totalBytes: 10 });
  t.equal(watch.observe(downloading(4, 99), 2_000), undefined);
  t.equal(watch.overdue(2_499), undefined);
  t.match(watch.overdue(2_500), /no progress for 2 s/);
});

t.test('pull watch: waiting behind other pulls, and unpacking, are no stall', async (t) => {
  const watch = new PullWatch(LIMITS, 0);
  watch.observe(downloading(0, 1), 0);
  watch.observe(downloading(0, 2), 1_500);
  t.equal(watch.overdue(3_000), undefined);
  t.same(watch.observe({ resources: 2, downloads: [], otherBytes: 0 }, 3_000), {
    doneBytes: 10,
    totalBytes: 10,
  });
  t.equal(watch.overdue(62_999), undefined);
  t.match(watch.overdue(63_000), /no progress for 60 s/);
});
