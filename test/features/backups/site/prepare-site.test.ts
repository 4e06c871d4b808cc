import t from 'tap';
import { prepareSite, type SiteFacts } from '../../../../src/features/backups/site/prepare-site.ts';
import { REPLICATED_DRIVER } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { source } from '../../../support/backup-source.ts';
import { putObject } from '../../../support/stored-definitions.ts';
import { INDEX } from '../cluster/restores/support.ts';

const CLAIMS = '/core/persistentvolumeclaims/';
const OWNER = { apiVersion: 'v1', kind: 'Pod', name: 'db-1', uid: 'pod', controller: true };

function ownedByPod(name: string) {
  const volume = { metadata: { name }, spec: { csi: { driver: REPLICATED_DRIVER } } };
  const claim = {
    metadata: { namespace: 'shop', name, ownerReferences: [OWNER] },
    spec: { volumeName: name },
  };
  return [
    putObject(volume, { group: '', plural: 'persistentvolumes' }),
    putObject(claim, { group: '', plural: 'persistentvolumeclaims' }),
  ];
}

t.test("restore: a site keeps a scaled-down pod's claim, and no ephemeral one", async (t) => {
  const from = source();
  from.apply(['data-db-1', 'db-1-scratch'].flatMap(ownedByPod));
  const volumes = INDEX.volumes.map((one) => ({ ...one, claim: 'data-db-1' }));
  const facts: SiteFacts = {
    url: '/backups',
    credentials: {},
    index: { ...INDEX, volumes },
    run: { name: INDEX.run, index: 'abcd1234', time: '2026-01-01T00:00:00Z' },
    nodeName: 'node1',
    now: '2026-01-01T00:00:00Z',
    newUid: () => 'new',
  };
  const prepared = prepareSite(from.state, facts);
  t.same(prepared.volumes.restored, ['shop/data-db-1']);
  from.apply(prepared.operations);
  const left = Array.from(from.state.view(CLAIMS).values(), ({ object }) => object as KubeObject);
  t.same(
    left.map(({ metadata }) => [metadata.name, metadata.ownerReferences]),
    [['data-db-1', undefined]],
    'its pod is not restored, so that the garbage collector would delete it',
  );
});
