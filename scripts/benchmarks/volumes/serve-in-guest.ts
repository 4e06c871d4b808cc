/**
 * Runs in the guest. Mounts a volume with two copies, as a node does but without a cluster, and
 * prints the directory for pods. The volume's programs keep running.
 *
 *     serve-in-guest <name> own|released writes-through|flushes
 */

import { mkdir } from 'node:fs/promises';
import { runScript } from '../../../agents/node/common/disk-script.ts';
import { allocate, contentsOf, makeFileSystem } from '../../../agents/node/volumes/file-system.ts';
import { ReceiverDaemon } from '../../../src/features/volumes/node/receiver.ts';
import { Session } from '../../../src/features/volumes/node/session.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import type { VolumeSpec } from '../../../src/resources/storage/replicated/replicated-volume.ts';

const RELEASED = '/host/0.5.0/src/features/volumes/node';
const SIZE_BYTES = 512 * 1024 * 1024;

const [name, version, mode] = process.argv.slice(2);
const writesThrough = mode === 'writes-through';
const pathsOf = (role: string) => ({
  name: `${name}-${role}`,
  copy: `/var/tmp/copies/${name}-${role}`,
  run: `/run/volumes/${name}-${role}`,
});
const [own, other] = [pathsOf('own'), pathsOf('other')];

for (const { copy } of [own, other]) await mkdir(copy, { recursive: true });
await allocate(`${own.copy}/image`, SIZE_BYTES);
await makeFileSystem(`${own.copy}/image`, 'xfs');
await runScript('copy the image', 'cp "$1/image" "$2/image"', [own.copy, other.copy]);
await allocate(`${other.copy}/image`, SIZE_BYTES);

const isReleased = version === 'released';
const session: Session = isReleased
  ? await (await import(`${RELEASED}/session.ts`)).Session.create(own, SIZE_BYTES, writesThrough)
  : await Session.create(own, SIZE_BYTES, { writesThrough, usesNbd: true });
const receiver: ReceiverDaemon = isReleased
  ? new (await import(`${RELEASED}/receiver.ts`)).ReceiverDaemon(other)
  : new ReceiverDaemon(other);
const { signal } = new AbortController();
const step = {
  kind: 'start-receiver',
  link: 1,
  primaryKey: session.key,
  withDigests: false,
} as const;
// A receiver picks a random port, so each gets its own address to avoid collisions.
const address = `127.0.${Number(isReleased) + 1}.${Number(writesThrough) + 1}`;
await receiver.start({ ...step, address, sizeBytes: SIZE_BYTES }, signal);
const peer = receiver.observe();
invariant(peer !== undefined, 'a receiver that has started is there', { name });
await session.connect(SIZE_BYTES, [peer], signal);
await session.device.mount({ fsType: 'xfs' } as VolumeSpec, false);
console.log(contentsOf(session.device.mountPoint));
session.daemon.handOver();
receiver.handOver();
