/** What waits is due when what it waits for comes, also if that comes while it is being tried. */

import t from 'tap';
import { runStep } from '../../../../agents/node/pods/common/step.ts';
import {
  onVolumeSourcesChanged,
  type Volumes,
} from '../../../../agents/node/pods/volumes/volumes-state.ts';
import {
  NOW,
  newRecord,
  pod,
  reduceFrom,
  started,
  summarize,
  withPhase,
} from './support/records.ts';

t.test(
  'waiting: volumes are due at once, or as soon as the present attempt has failed',
  async (t) => {
    const cases: [before: Volumes, after: Volumes][] = [
      [
        { kind: 'absent', notBeforeMs: NOW },
        { kind: 'absent', notBeforeMs: 0 },
      ],
      [{ kind: 'mounting' }, { kind: 'mounting', changed: true }],
      [{ kind: 'ready' }, { kind: 'ready' }],
      [{ kind: 'released' }, { kind: 'released' }],
    ];
    for (const [before, after] of cases) {
      const record = { ...newRecord(pod(), NOW), volumes: before };
      t.same(runStep(record, NOW, (step) => onVolumeSourcesChanged(step)).record.volumes, after);
    }
  },
);

t.test('waiting: a container is due if it lacked an object or this image', async (t) => {
  const due = (reason: string, images: string[] = []) => {
    const waiting = { kind: 'waiting', reason, sinceMs: 0, notBeforeMs: NOW } as const;
    const { actions } = reduceFrom(
      withPhase(started(), 'main', waiting),
      { kind: 'objects-changed', images },
      NOW - 1,
    );
    return summarize(actions).includes('start-container main');
  };
  t.equal(due('CreateContainerConfigError'), true);
  t.equal(due('CrashLoopBackOff'), false);
  t.equal(due('ImagePullBackOff'), false);
  t.equal(due('ImagePullBackOff', ['app:1']), true);
  t.equal(due('ImagePullBackOff', ['other:1']), false);
});
