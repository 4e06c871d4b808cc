/** Connects to the URL that CRI's Attach has returned. */

import { Socket } from 'node:net';
import { SkeinError } from '../../../../../../src/lib/errors.ts';
import { http } from '../../../../../../src/lib/node-http.ts';
import { SpdyClient } from '../../../../../../src/lib/spdy/client.ts';

/** containerd's WebSocket protocols cannot end the input alone. */
const UPGRADE = {
  connection: 'Upgrade',
  upgrade: 'SPDY/3.1',
  'x-stream-protocol-version': 'v4.channel.k8s.io',
};

type Done = (error?: Error | null) => void;

/**
 * containerd closes when the container ends, also while input is being written. Node would destroy the
 * socket at the failed write, and so lose the output and the status that are not read yet.
 */
class ReadToEndSocket extends Socket {
  override _write(chunk: Buffer, encoding: BufferEncoding, done: Done): void {
    super._write(chunk, encoding, () => done());
  }

  override _writev(chunks: { chunk: Buffer; encoding: BufferEncoding }[], done: Done): void {
    super._writev?.(chunks, () => done());
  }
}

/** The connection never goes through a proxy. `signal` only covers the upgrade. */
export function connectToStreamServer(url: string, signal: AbortSignal): Promise<SpdyClient> {
  const { protocol, host, hostname, port } = new URL(url);
  if (protocol !== 'http:') {
    throw new SkeinError(
      'config-invalid',
      'containerd serves attach over TLS: remove enable_tls_streaming from /etc/containerd/config.toml, and restart containerd',
    );
  }
  const address = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port) };
  return new Promise((resolve, reject) => {
    const createConnection = () => new ReadToEndSocket().setNoDelay().connect(address);
    const request = http.request(url, { method: 'POST', headers: UPGRADE, createConnection });
    const onAbort = () => request.destroy(new Error('aborted'));
    const fail = (why: string) =>
      reject(new Error(`containerd's streaming server at ${host} ${why}`));
    signal.addEventListener('abort', onAbort, { once: true });
    request.once('close', () => signal.removeEventListener('abort', onAbort));
    request.on('error', (error) => fail(`cannot be reached: ${error.message}`));
    request.once('response', ({ statusCode }) => {
      fail(`answered with status ${statusCode}`);
      request.destroy();
    });
    request.once('upgrade', (_, socket, head) => {
      if (head.length > 0) socket.unshift(head);
      resolve(new SpdyClient(socket));
    });
    request.end();
    if (signal.aborted) onAbort();
  });
}
