/** A hub and a site with real Docker daemons and meshes. The test plays the revisions and the link. */

import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import type { Test } from 'tap';
import { openRuntime } from '../../../../../agents/node/pods/runtime/open-runtime.ts';
import type { Channels, MeshStream, StreamHandler } from '../../../../../src/contracts/channels.ts';
import type { ControlUpload } from '../../../../../src/control/server.ts';
import { HubArtifacts } from '../../../../../src/features/fleet/cluster/artifacts/hub-artifacts.ts';
import { SiteArtifacts } from '../../../../../src/features/fleet/cluster/artifacts/site-artifacts.ts';
import type {
  HubContext,
  SiteContext,
} from '../../../../../src/features/fleet/cluster/common/context.ts';
import type { Artifacts } from '../../../../../src/features/fleet/kinds/artifacts.ts';
import { artifactPorts } from '../../../../../src/features/fleet/wiring/artifact-ports.ts';
import { serveInstaller } from '../../../../../src/features/maintenance/wiring/installers.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { Instruments } from '../../../../../src/lib/instruments.ts';
import { silentLogger as log } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { MEMBERS_PREFIX } from '../../../../../src/membership/members.ts';
import type { Mesh } from '../../../../../src/mesh/types.ts';
import { startClusterImages } from '../../../../../src/node/agents/cluster-images.ts';
import type { NodeContext } from '../../../../../src/node/context.ts';
import { startCluster } from '../../../../mesh/support.ts';
import { type DaemonName, startDockerd } from '../../../../support/dockerd.ts';
import { inboxOn } from '../../../../support/inbox.ts';
import { ARCHITECTURE, layeredImage } from '../../../../support/layered-image.ts';
import { createLocalStore } from '../../../../support/local-store.ts';
import { leaderOn, receiverOn } from '../../../../support/orders.ts';
import { put } from '../../../../support/store-values.ts';

export type TestNode = Awaited<ReturnType<typeof startNode>>;

const PROTOCOL = '/skein/fleet/blobs/1';

/** Starts two replicas: the first with Docker's classic store, the second with that of containerd. */
export async function startNodes(t: Test): Promise<[TestNode, TestNode]> {
  const store = createLocalStore();
  const meshes = await startCluster(t, 2);
  const daemons = ['machine', 'testing'] as const;
  const operations = meshes.map(({ self: peer }, at) =>
    put(`${MEMBERS_PREFIX}/${peer}`, { node: daemons[at], peer, addresses: [] }),
  );
  await store.transact({ checks: [], operations });
  const start = (at: 0 | 1) => startNode(t, daemons[at], { mesh: meshes[at] as Mesh, store });
  return [await start(0), await start(1)];
}

async function startNode(t: Test, daemon: DaemonName, core: Parameters<typeof leaderOn>[0]) {
  const dockerd = await startDockerd({ daemon });
  t.teardown(() => dockerd.stop());
  const context = {
    core: { ...core, inbox: inboxOn(core.mesh) },
    ...(await openRuntime({ name: 'docker', socketPath: dockerd.socketPath })),
    config: { nodeName: daemon },
    paths: { root: dockerd.directory, images: `${dockerd.directory}/images` },
    shared: { clock, random: seededRandom(1), log },
    stops: { add: (_name: string, stop: () => Promise<void>) => t.teardown(stop) },
  } as unknown as NodeContext;
  const images = startClusterImages(context);
  const leader = leaderOn(core);
  const upload = serveInstaller({ ...context, ...receiverOn(t, core) })[
    'POST /packages'
  ] as ControlUpload;
  return {
    daemon,
    images,
    ports: (evictionHard: readonly string[] = []) =>
      artifactPorts(
        { ...context, config: { ...context.config, evictionHard, evictionSoft: [] } },
        images,
        leader,
      ),
    async load(...[name, ...rest]: Parameters<typeof layeredImage>) {
      const { id, archive } = await layeredImage(name, ...rest);
      await images.load(Readable.from([archive]));
      return { name, id };
    },
    async upload(file: Buffer): Promise<string> {
      await upload.take(Readable.from([file]));
      return `sha256:${hash('sha256', file)}`;
    },
  };
}

/** Counts the bytes that reach the site, and is cut from `bytesMax` on. */
export async function startLink(t: Test) {
  const [hub, site] = await startCluster(t, 2);
  if (!hub || !site) throw new Error('the link has no ends');
  let handler: StreamHandler;
  hub.handle(PROTOCOL, (stream) => handler(stream));
  async function* counted(stream: MeshStream): AsyncGenerator<Uint8Array> {
    for await (const frame of stream.frames) {
      if (link.bytes >= link.bytesMax) throw new SkeinError('stream-closed', 'the link is cut');
      link.bytes += frame.byteLength;
      yield frame;
    }
  }
  const channels: Pick<Channels, 'handle' | 'openStream'> = {
    handle(_protocol, own) {
      handler = own;
    },
    async openStream(_peer, protocol, options) {
      const stream = await site.openStream(hub.self, protocol, options);
      return {
        peer: stream.peer,
        protocol,
        closed: stream.closed,
        frames: counted(stream),
        write: (frame) => stream.write(frame),
        drained: () => stream.drained(),
        send: (frame) => stream.send(frame),
        async receive(onFrame) {
          for await (const frame of counted(stream)) onFrame(frame);
        },
        closeWrite: () => stream.closeWrite(),
        abort: (reason) => stream.abort(reason),
      };
    },
  };
  const link = { bytes: 0, bytesMax: Infinity, channels: channels as Channels };
  return link;
}

/** What the hub and the site store, which outlasts their leaders. */
export class Revisions {
  stored: Artifacts[] = [];
  applied: Artifacts[] = [];
  isGranted = true;
  /** Of the site's nodes. */
  architectures = [ARCHITECTURE];
}

type Term = {
  readonly ports: ReturnType<TestNode['ports']>;
  readonly channels: Channels;
  readonly revisions: Revisions;
};

export function leadHub(t: Test, { ports, channels, revisions }: Term) {
  const stored = () => revisions.stored;
  return lead(
    t,
    channels,
    (context) => new HubArtifacts(context, ports, { stored, assignedTo: stored }),
  );
}

export function leadSite(t: Test, { ports, channels, revisions }: Term) {
  const hooks = {
    stored: () => revisions.stored,
    applied: () => revisions.applied,
    isComplete: () => true,
    mayI: async () => revisions.isGranted,
    onChange: () => {},
  };
  return lead(t, channels, (context) => new SiteArtifacts(context, ports, hooks), revisions);
}

function lead<T extends { run(): Promise<void> }>(
  t: Test,
  channels: Channels,
  make: (context: HubContext & SiteContext) => T,
  site = new Revisions(),
) {
  const term = new AbortController();
  const items = () =>
    site.architectures.map((architecture) => ({
      metadata: { name: 'node1' },
      status: { nodeInfo: { architecture } },
    }));
  const client = { instruments: new Instruments(), list: async () => ({ items: items() }) };
  // Only pauses between rounds and tries are on this clock.
  const after: typeof clock.after = (delayMs, run) =>
    clock.after(Math.min(delayMs / 10, 2_000), run);
  const context = {
    clock: { ...clock, after },
    random: seededRandom(1),
    logger: log,
    signal: term.signal,
  };
  const part = make({ ...context, client, channels, onConnection() {} } as never);
  const running = part.run();
  const stop = () => {
    term.abort();
    return running;
  };
  t.teardown(stop);
  return Object.assign(part, { stop });
}
