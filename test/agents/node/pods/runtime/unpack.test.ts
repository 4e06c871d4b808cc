import t from 'tap';
import type {
  Lease,
  NativeApi,
} from '../../../../../agents/node/pods/runtime/containerd/images/native-api.ts';
import {
  chainIds,
  unpack,
} from '../../../../../agents/node/pods/runtime/containerd/images/unpack.ts';

t.test('unpack: a power cut finds no committed snapshot with unwritten files', async (t) => {
  let isSynced = true;
  const durable: string[] = [];
  const api = {
    snapshotter: async () => 'overlayfs',
    leases: { addResource: async () => {} },
    diff: {
      async apply({ diff, syncFs }: { diff: { digest: string }; syncFs: boolean }) {
        isSynced = syncFs;
        return { applied: diff };
      },
    },
    snapshots: {
      stat: async () => undefined,
      prepare: async () => ({ mounts: [] }),
      commit: async ({ name }: { name: string }) => isSynced && durable.push(name),
    },
  } as unknown as NativeApi;
  const ids = ['sha256:a', 'sha256:b', 'sha256:c'];
  const layers = ids.map((diffId) => ({
    diffId,
    blob: { mediaType: '', digest: diffId, size: 1n },
  }));
  await unpack(api, layers, {} as Lease);
  t.same(durable, chainIds(ids));
});
