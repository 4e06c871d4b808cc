/** Carries the orders and data of Restores over the mesh. The task code is loaded at first use. */

import * as v from 'valibot';
import { askPeer } from '../../../actors/messages/message.ts';
import type { Client } from '../../../client/types.ts';
import type { ControlRoutes } from '../../../control/server.ts';
import { readBytes, serveBytes } from '../../../extension/byte-stream.ts';
import type { LeaderHost, NodeBasics, NodeHost, NodeImages } from '../../../extension/host.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { peerOfNode, readAllNodes } from '../../../membership/members.ts';
import { nameSilentNode } from '../../../mesh/name-node.ts';
import { RESTORER } from '../../../resources/storage/restored-claims.ts';
import { repositoryOf } from '../kinds/repository-of.ts';
import type { Restore } from '../kinds/restore.ts';
import type { Jobs } from '../node/restores/jobs.ts';
import type { Reader } from '../node/restores/reader.ts';
import {
  CANCEL_ORDER,
  FILL,
  LIST_RUNS,
  RESTORE_ORDER,
  type Restorers,
} from '../protocol/restore-orders.ts';

type Replica = { readonly client: Client; readonly images: NodeImages };

const ARCHIVE_PROTOCOL = '/skein/worker/restored-volume/1';

/** The interface through which the leader's restore controller reaches all nodes. */
export function restorersOf({ config }: NodeBasics, orders: LeaderHost['orders']): Restorers {
  return {
    self: config.nodeName,
    send: (node, message, leadership) =>
      orders.send(RESTORE_ORDER, { node, body: message }, leadership),
    cancel: async (node, id, leadership) =>
      void (await orders.send(CANCEL_ORDER, { node, body: id }, leadership)),
  };
}

/** Takes the leader's orders. A worker has no `replica`. */
export function serveRestorer(host: NodeHost, replica?: Replica): void {
  const reader = replica && serveReader(host, replica);
  let jobs: Promise<Jobs> | undefined;
  host.stops.add('restores', async () => (await jobs)?.stop());
  host.orders.serve(RESTORE_ORDER, async (order) => {
    jobs ??= loadRestorer(host, reader);
    return (await jobs).obey(order);
  });
  host.orders.serve(CANCEL_ORDER, async (id) => {
    (await jobs)?.cancel(id);
    return null;
  });
}

/** The routes of `skein restore` for a running cluster. */
export function restoreRoutes({ core, config, client }: NodeHost): ControlRoutes {
  const kind = 'restores.skein.io';
  const keyIn = (path: string) => ({ name: path.slice('/restores/'.length) });
  return {
    'POST /restores': (restore) => client.create(kind, restore as Restore),
    'GET /restores/': (_body, path) => client.get(kind, keyIn(path)),
    'DELETE /restores/': (_body, path) => client.delete(kind, keyIn(path)).then(() => ({})),
    'POST /restorable-runs': async (spec) => {
      if (!v.is(LIST_RUNS.body, spec)) {
        const text = 'give schedule as a name, or repository with url and secretRef';
        throw new SkeinError('config-invalid', text);
      }
      const { node = config.nodeName } = await repositoryOf(client, spec);
      const peer = peerOfNode(core.store, node);
      const runs = await askPeer(core.mesh, LIST_RUNS, { peer, body: spec }).catch((error) => {
        throw nameSilentNode(error, node);
      });
      return { runs };
    },
  };
}

function serveReader(host: NodeBasics, replica: Replica): () => Promise<Reader> {
  const { mesh, inbox, store } = host.core;
  let loaded: Promise<Reader> | undefined;
  const reader = (): Promise<Reader> => (loaded ??= loadReader(host, replica));
  inbox.serve(LIST_RUNS, async (spec, _from, signal) => (await reader()).runs(spec, signal));
  serveBytes(mesh, ARCHIVE_PROTOCOL, async function* (fill, from, signal) {
    const node = readAllNodes(store).find(({ peer }) => peer === from)?.node;
    if (!node || !v.is(FILL, fill))
      throw new SkeinError('not-admitted', 'no such volume is restored');
    yield* (await reader()).archive(fill, node, signal);
  });
  return reader;
}

async function loadReader({ paths }: NodeBasics, { client, images }: Replica): Promise<Reader> {
  const { Reader } = await import('../node/restores/reader.ts');
  const { readNamespace } = await import('../state/read-namespace.ts');
  const scratchDir = `${paths.root}/restores`;
  await removeTree(scratchDir);
  return new Reader(
    {
      client: client
        .as(RESTORER, ['system:masters', 'system:authenticated'])
        .named('skein-restores'),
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
  { core, config, paths, shared: { clock, random, log } }: NodeBasics,
  reader: (() => Promise<Reader>) | undefined,
): Promise<Jobs> {
  const { createRestorer } = await import('../node/restores/restorer.ts');
  const reading = { protocol: ARCHIVE_PROTOCOL, clock };
  return createRestorer({
    clock,
    random,
    log: log.child({ agent: 'restores' }),
    node: config.nodeName,
    volumesDir: paths.volumes,
    reader: await reader?.(),
    archiveFrom: (node, request, signal) =>
      readBytes(core.mesh, peerOfNode(core.store, node), { ...reading, request, signal }),
  });
}
