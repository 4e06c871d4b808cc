/** A pod whose commands, ports and logs do only what the test tells them, and its clients. */

import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import type { Test } from 'tap';
import WebSocket from 'ws';
import { ByteChannel } from '../../../src/api/streams/byte-channel.ts';
import type {
  ContainerStreams,
  ExecExit,
  ExecSession,
} from '../../../src/contracts/container-streams.ts';
import { remoteContainerStreams } from '../../../src/mesh/container-client.ts';
import { serveContainerStreams } from '../../../src/mesh/container-server.ts';
import { startCluster } from '../../mesh/support.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { type Harness, startServer } from '../http/harness.ts';

export const POD = '/api/v1/namespaces/default/pods/one';

/** A process, a server's connection or a log. It takes no input until `read` is called. */
export class Script {
  readonly output = new ByteChannel();
  received = 0;
  /** As it appears to the process: the input has ended, or the stream was cut. */
  end: 'ended' | 'aborted' | undefined;
  isAborted = false;
  readonly #reading = Promise.withResolvers<void>();

  constructor(signal: AbortSignal) {
    signal.addEventListener('abort', this.abort, { once: true });
  }

  read(): void {
    this.#reading.resolve();
  }

  /** Resolves when the input has ended either way. */
  async outcome(): Promise<readonly [string | undefined, number]> {
    await until(() => this.end !== undefined);
    return [this.end, this.received];
  }

  readonly write = async (data: Uint8Array): Promise<void> => {
    await this.#reading.promise;
    if (this.isAborted) throw new Error('aborted');
    this.received += data.length;
  };

  readonly close = (): void => {
    this.end ??= 'ended';
  };

  readonly abort = (): void => {
    this.isAborted = true;
    this.end ??= 'aborted';
    this.#reading.resolve();
    if (!this.output.ended) this.output.abort(new Error('aborted'));
  };
}

function sessionOf(script: Script): ExecSession {
  const exit = Promise.withResolvers<ExecExit>();
  async function* output() {
    for await (const data of script.output) yield { channel: 'stdout', data } as const;
    exit.resolve({ kind: 'exited', code: 0 });
  }
  const { write: writeStdin, close: closeStdin, abort } = script;
  return { writeStdin, closeStdin, abort, resize() {}, output: output(), exit: exit.promise };
}

export type ScriptedPod = {
  readonly server: Harness;
  readonly clock: VirtualClock;
  /** Resolves to the next stream that is opened in the pod. */
  next(): Promise<Script>;
  /** Stops the pod's node, if it is remote. */
  stopNode(): Promise<void>;
  webSocket(path: string, protocol: string, onMessage?: (data: Buffer) => void): Promise<WebSocket>;
  /** An upgraded connection. */
  spdy(path: string, protocol: string): Promise<Duplex>;
};

/** A remote pod is reached over a real mesh. */
export async function scriptedPod(t: Test, where: 'local' | 'remote'): Promise<ScriptedPod> {
  const scripts: Script[] = [];
  const open = (signal: AbortSignal): Script => {
    const script = new Script(signal);
    scripts.push(script);
    return script;
  };
  let streams: ContainerStreams = {
    logs: async (_target, _options, signal) => open(signal).output,
    exec: async (_target, _options, signal) => sessionOf(open(signal)),
    attach: async (_target, _options, signal) => sessionOf(open(signal)),
    async portForward(_target, _port, signal) {
      const { write, close: closeWrite, abort, output: input } = open(signal);
      return { write, closeWrite, abort, input };
    },
  };
  let stopNode = async () => {};
  if (where === 'remote') {
    const [near, far] = await startCluster(t, 2);
    if (!near || !far) throw new Error('two nodes');
    serveContainerStreams(far, streams);
    streams = remoteContainerStreams(near, far.self, 'n1');
    stopNode = () => far.stop();
  }
  const clock = new VirtualClock(Date.now());
  const server = await startServer(t, { clock, streamsFor: () => streams });
  await server.createNamespace();
  await server.create('/api/v1/namespaces/default/pods', {
    metadata: { name: 'one' },
    spec: { nodeName: 'n1', containers: [{ name: 'app', image: 'busybox' }] },
  });
  const { authority, admin, port } = server;
  const identity = { ca: authority.certificatePem, cert: admin.certificatePem, key: admin.keyPem };
  return {
    server,
    clock,
    async next() {
      await until(() => scripts.length > 0);
      return scripts.shift() as Script;
    },
    stopNode,
    async webSocket(path, protocol, onMessage) {
      const socket = new WebSocket(`wss://127.0.0.1:${port}${POD}${path}`, protocol, identity);
      if (onMessage) socket.on('message', onMessage);
      await once(socket, 'open');
      return socket;
    },
    async spdy(path, protocol) {
      const socket = connect({ host: '127.0.0.1', port, ...identity });
      socket.write(
        `POST ${POD}${path} HTTP/1.1\r\nHost: api\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n` +
          `X-Stream-Protocol-Version: ${protocol}\r\n\r\n`,
      );
      const [head] = await once(socket, 'data');
      if (!String(head).startsWith('HTTP/1.1 101')) throw new Error(String(head));
      return socket;
    },
  };
}
