/** The copies of a replicated volume, on its own page and those of its PersistentVolume and claim. */

import type { VolumeReport } from '../../../resources/storage/replicated/report.ts';
import type { CopyState } from '../../../resources/storage/replicated/summary.ts';
import { hasCode } from '../../api/errors.ts';
import { useRequest } from '../../api/live.ts';
import type { KubeObject } from '../../api/types.ts';
import { Badge } from '../../ui/badge.tsx';
import { ObjectLink } from '../../ui/object-link.tsx';
import { Loaded } from '../../ui/states.tsx';
import type { Tone } from '../../ui/tone.ts';
import { Card, PlainTable } from '../common/card.tsx';
import { groupKindOf, valueAt } from '../common/values.ts';

const DRIVER = 'replicated.skein.io';
const COLUMNS = ['Node', 'State', 'Progress', 'Details'];
/** The state of a copy also depends on its node, so it cannot be watched and is polled. */
const REFRESH_MS = 2000;

const TONES: Readonly<Record<CopyState, Tone>> = {
  Primary: 'ok',
  InSync: 'ok',
  Creating: 'progress',
  CatchingUp: 'progress',
  OutOfDate: 'warning',
  Unreachable: 'warning',
  Failed: 'error',
  InDoubt: 'error',
};

/** Renders nothing for unrelated objects, or if the user may not get the ReplicatedVolume. */
export function Copies({ object }: { readonly object: KubeObject }) {
  const name = volumeNameOf(object);
  const path = name && `/skein/v1/volumes/${encodeURIComponent(name)}`;
  const report = useRequest<VolumeReport>(path, { refreshMs: REFRESH_MS });
  if (!name || hasCode(report.error, 403, 404)) return null;
  return (
    <Card title="Copies">
      <Loaded of={report}>
        {(volume) => <PlainTable label="Copies" columns={COLUMNS} rows={rowsOf(volume)} />}
      </Loaded>
    </Card>
  );
}

function rowsOf({ copies }: VolumeReport) {
  return copies.map(({ node, state, progress, notes }) => {
    const link = <ObjectLink to={{ apiVersion: 'v1', kind: 'Node', name: node }} />;
    const badge = <Badge tone={TONES[state]}>{state}</Badge>;
    const details = <span class="object-prose">{notes.join('; ')}</span>;
    return [link, badge, progress === undefined ? '' : `${progress}%`, details];
  });
}

function volumeNameOf(object: KubeObject): string | undefined {
  const { name, annotations } = object.metadata;
  const kind = groupKindOf(object);
  if (kind === 'ReplicatedVolume.skein.io') return name;
  if (kind === 'PersistentVolume' && valueAt(object, 'spec.csi.driver') === DRIVER) {
    return valueAt<string>(object, 'spec.csi.volumeHandle');
  }
  const isReplicated = annotations?.['volume.kubernetes.io/storage-provisioner'] === DRIVER;
  if (kind !== 'PersistentVolumeClaim' || !isReplicated) return undefined;
  return valueAt<string>(object, 'spec.volumeName');
}
