/** Carries requests for sites from any replica of a hub to its leader, which has their connections. */

import type { Duplex } from 'node:stream';
import { vouchFor } from '../../../api/auth/vouched.ts';
import type { Channels, MeshStream } from '../../../contracts/channels.ts';
import type { Opened, OpenSite, SiteCall, Vouched } from '../../../contracts/site-access.ts';
import type { Listener } from '../../../extension/host.ts';
import type { Clock } from '../../../lib/clock.ts';
import { decode, encode } from '../../../lib/codec.ts';
import { messageOf } from '../../../lib/errors.ts';
import { duplexOf } from '../../../mesh/stream-duplex.ts';
import {
  type AccessPorts,
  firstFrame,
  OPEN_MS,
  onClosed,
  openWithHello,
} from '../cluster/access/protocol.ts';

type SiteRouterComponents = {
  readonly mesh: Pick<Channels, 'handle' | 'openStream'>;
  /** The leader's peer id; undefined if there is none, or if it is this node. */
  readonly otherLeader: () => string | undefined;
  readonly api: Pick<Listener, 'acceptPlain'>;
  readonly clock: Clock;
};

/**
 * The leader trusts the user that a request on this protocol names, so the protocol must stay
 * closed to workers and witnesses.
 */
const PROTOCOL = '/skein/site-api/1';
/** Longer than the leader's two waits for the site: to open the stream, and for its answer. */
const LEADER_MS = 2 * OPEN_MS + 2000;

const NO_HUB = {
  kind: 'unavailable',
  message: 'this cluster is no hub, or has no leader at the moment; see skein fleet status',
} as const;

/** Connects the API server of one replica with the fleet's controllers. */
export class SiteRouter implements AccessPorts {
  readonly #components: SiteRouterComponents;
  #offered: OpenSite | undefined;

  constructor(components: SiteRouterComponents) {
    this.#components = components;
    components.mesh.handle(PROTOCOL, (stream) => this.#relay(stream));
  }

  offer(open: OpenSite, signal: AbortSignal): void {
    this.#offered = open;
    signal.addEventListener('abort', () => {
      if (this.#offered === open) this.#offered = undefined;
    });
  }

  serve(stream: MeshStream, vouched: Vouched): void {
    const connection = duplexOf(stream);
    vouchFor(connection, vouched);
    this.#components.api.acceptPlain(connection);
    // The API server notices a closed stream only when it reads, and it may be waiting for
    // something else. So destroy the connection explicitly.
    onClosed(stream, () => connection.destroy());
  }

  /** Opens a connection to a site's API server, through the leader. */
  async open(call: SiteCall, signal: AbortSignal): Promise<Opened<Duplex>> {
    const opened = await (this.#offered?.(call, signal) ?? this.#askLeader(call, signal));
    return opened.kind === 'open' ? { ...opened, connection: duplexOf(opened.connection) } : opened;
  }

  async #askLeader(hello: SiteCall, signal: AbortSignal): Promise<Opened<MeshStream>> {
    const { mesh, otherLeader, clock } = this.#components;
    const peer = otherLeader();
    if (peer === undefined) return NO_HUB;
    try {
      const wait = { clock, deadlineMs: LEADER_MS, signal };
      const { stream, answer } = await openWithHello(
        mesh,
        { peer, protocol: PROTOCOL, hello },
        wait,
      );
      const opened = decode(answer) as Opened<undefined>;
      if (opened.kind === 'open') return { ...opened, connection: stream };
      stream.abort();
      return opened;
    } catch (error) {
      return { ...NO_HUB, message: `${NO_HUB.message} (${messageOf(error)})` };
    }
  }

  async #relay(replica: MeshStream): Promise<void> {
    const wait = { clock: this.#components.clock, deadlineMs: OPEN_MS, signal: replica.closed };
    const call = decode(await firstFrame(replica, wait)) as SiteCall;
    const opened = (await this.#offered?.(call, replica.closed)) ?? NO_HUB;
    if (opened.kind !== 'open') return replica.send(encode(opened));
    const site = opened.connection;
    onClosed(replica, () => site.abort());
    await replica.send(encode({ kind: 'open' }));
    // The replica ends every request by resetting the stream, so an error here is not logged.
    await Promise.all([copy(replica, site), copy(site, replica)]).catch(() => replica.abort());
  }
}

async function copy(from: MeshStream, to: MeshStream): Promise<void> {
  for await (const frame of from.frames) await to.send(frame);
  await to.closeWrite();
}
