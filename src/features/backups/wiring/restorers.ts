/** Carries the orders and the data of Restores over the mesh. The work is loaded at its first use. */

import { rm } from 'node:fs/promises';
import type { Client, KindMap, KindName } from '../../../client/types.ts';
import type { ControlRoutes } from '../../../control/server.ts';
import type { NodeBasics, NodeImages } from '../../../extension/host.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { isAmount, isText, optional, type Shape, shaped, withFields } from '../../../lib/shapes.ts';
import { peerOfNode, readAllNodes } from '../../../membership/members.ts';
import { readBytes, serveBytes } from '../../../mesh/byte-stream.ts';
import { RESTORES, type RestoreSpec } from '../kinds/restore.ts';
import type { Jobs } from '../node/restores/jobs.ts';
import type { Reader } from '../node/restores/reader.ts';
import {
  type Fill,
  type Order,
  type Report,
  type Restorers,
  repositoryOf,
} from '../protocol/restore-orders.ts';

type Context = NodeBasics;
type Replica = { readonly client: Client; readonly images: NodeImages };

/** The mesh lets workers call none of these. */
const METHOD = { order: 'restores.order', cancel: 'restores.cancel', runs: 'restores.runs' };
const ARCHIVE_PROTOCOL = '/skein/worker/restored-volume/1';
const ORDER_DEADLINE_MS = 5_000;
const RUNS_DEADLINE_MS = 600_000;
const USER = 'system:skein:restores';

const matching =
  (form: RegExp): Shape =>
  (value) =>
    typeof value === 'string' && form.test(value);
const isFault = shaped({ reason: matching(/^[A-Za-z]{1,64}$/), message: matching(/^.{1,2000}$/s) });
const isReport = withFields({ state: matching(/^(working|done)$/), fault: optional(isFault) });
const isFill = withFields({
  restore: isText,
  attempt: isAmount,
  volume: withFields({ name: isText }),
});

/** All nodes, for the leader. */
export function restorersOf({ core, config }: Pick<Context, 'core' | 'config'>): Restorers {
  const ask = (node: string, [method, body]: [string, unknown], signal: AbortSignal) =>
    core.mesh.request(peerOfNode(core.store, node), method, body, {
      deadlineMs: ORDER_DEADLINE_MS,
      signal,
    });
  return {
    self: config.nodeName,
    async send(node, order, signal) {
      const report = await ask(node, [METHOD.order, order], signal);
      if (isReport(report)) return report as Report;
      throw new SkeinError('data-damaged', 'its answer is malformed');
    },
    cancel: async (node, id, signal) => void (await ask(node, [METHOD.cancel, id], signal)),
  };
}

/** Lets the leader order this node. A worker has no `replica`. */
export function serveRestorer(context: Context, replica?: Replica): void {
  const { mesh } = context.core;
  const reader = replica && serveReader(context, replica);
  let jobs: Promise<Jobs> | undefined;
  context.stops.add('restores', async () => (await jobs)?.stop());
  mesh.serve(METHOD.order, async (order) => {
    jobs ??= loadRestorer(context, reader);
    return (await jobs).obey(order as Order);
  });
  mesh.serve(METHOD.cancel, async (id) => (await jobs)?.cancel(String(id)) ?? null);
}

/** The routes of `skein restore` for a running cluster. */
export function restoreRoutes(
  { core, config }: Pick<Context, 'core' | 'config'>,
  client: Client,
): ControlRoutes {
  const kind = RESTORES as KindName;
  const keyIn = (path: string) => ({ name: path.slice('/restores/'.length) });
  return {
    'POST /restores': (restore) => client.create(kind, restore as KindMap[KindName]),
    'GET /restores/': (_body, path) => client.get(kind, keyIn(path)),
    'DELETE /restores/': (_body, path) => client.delete(kind, keyIn(path)).then(() => ({})),
    'POST /restorable-runs': async (spec) => {
      const { node = config.nodeName } = await repositoryOf(client, spec);
      const options = { deadlineMs: RUNS_DEADLINE_MS };
      return {
        runs: await core.mesh.request(peerOfNode(core.store, node), METHOD.runs, spec, options),
      };
    },
  };
}

function serveReader(context: Context, replica: Replica): () => Promise<Reader> {
  const { mesh, store } = context.core;
  let loaded: Promise<Reader> | undefined;
  const reader = (): Promise<Reader> => (loaded ??= loadReader(context, replica));
  mesh.serve(METHOD.runs, async (spec, _from, signal) =>
    (await reader()).runs(spec as RestoreSpec, signal),
  );
  serveBytes(mesh, ARCHIVE_PROTOCOL, async function* (fill, from, signal) {
    const node = readAllNodes(store).find(({ peer }) => peer === from)?.node;
    if (!node || !isFill(fill)) throw new SkeinError('not-admitted', 'no such volume is restored');
    yield* (await reader()).archive(fill as Fill, node, signal);
  });
  return reader;
}

async function loadReader({ paths }: Context, { client, images }: Replica): Promise<Reader> {
  const { Reader } = await import('../node/restores/reader.ts');
  const { readNamespace } = await import('../state/read-namespace.ts');
  const scratchDir = `${paths.root}/restores`;
  await rm(scratchDir, { recursive: true, force: true });
  return new Reader(
    {
      client: client.as(USER, ['system:masters', 'system:authenticated']).named('skein-restores'),
      readNamespace,
      async loadImage(archive, names, signal) {
        const [id] = await images.imageStore.load(archive, signal);
        if (id === undefined) throw new SkeinError('data-damaged', 'its archive holds no image');
        await images.imageStore.rename(id, names, signal);
        await images.announce(names.length > 0 ? names : [id], signal);
      },
    },
    scratchDir,
  );
}

async function loadRestorer(
  { core, config, paths, shared: { clock, random, log } }: Context,
  reader: (() => Promise<Reader>) | undefined,
): Promise<Jobs> {
  const { createRestorer } = await import('../node/restores/restorer.ts');
  const reading = { protocol: ARCHIVE_PROTOCOL, clock };
  return createRestorer({
    ...{ clock, random, log: log.child({ agent: 'restores' }) },
    node: config.nodeName,
    volumesDir: paths.volumes,
    reader: await reader?.(),
    archiveFrom: (node, request, signal) =>
      readBytes(core.mesh, peerOfNode(core.store, node), { ...reading, request, signal }),
  });
}
