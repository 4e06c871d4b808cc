/** The gRPC health check (grpc.health.v1.Health/Check) over clear HTTP/2, as probes use it. */

import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { joinHostPort } from '../../../../src/lib/ip.ts';
import { ProtoWriter } from '../../../../src/lib/protobuf.ts';
import { decodeStatusMessage } from '../plugins/grpc-error.ts';
import type { CheckResult } from '../state/containers.ts';

export type GrpcTarget = { readonly host: string; readonly port: number; readonly service: string };

const PATH = '/grpc.health.v1.Health/Check';
const SERVING = 1;
const STATUS_NAMES = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];
const CODE_UNIMPLEMENTED = '12';
const BODY_BYTES_MAX = 64 * 1024;

type Answer = {
  readonly code: string | undefined;
  readonly message: string;
  readonly body: Buffer;
};

/** One health check; connection failures are results, an abort rejects. */
export async function checkGrpc(target: GrpcTarget, signal: AbortSignal): Promise<CheckResult> {
  const { host, port, service } = target;
  const address = joinHostPort(host, port);
  const session = connect(`http://${address}`);
  const onAbort = () => session.destroy();
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    const { code, message, body } = await call(session, requestFrame(service));
    if (code === CODE_UNIMPLEMENTED) {
      const text =
        'error: this server does not implement the grpc health protocol (grpc.health.v1.Health): ';
      return { kind: 'failure', message: text + message };
    }
    if (code !== '0') return { kind: 'failure', message: `error: health rpc failed: ${message}` };
    const status = servingStatus(body);
    if (status === SERVING) return { kind: 'success', message: 'service healthy' };
    const name = STATUS_NAMES[status] ?? String(status);
    return { kind: 'failure', message: `service unhealthy (responded with "${name}")` };
  } catch (error) {
    signal.throwIfAborted();
    const text = `error: failed to connect service "${address}": ${(error as Error).message}`;
    return { kind: 'failure', message: text };
  } finally {
    signal.removeEventListener('abort', onAbort);
    session.destroy();
  }
}

function call(session: ClientHttp2Session, frame: Buffer): Promise<Answer> {
  return new Promise((resolve, reject) => {
    session.on('error', reject);
    session.on('close', () => reject(new Error('the connection was closed')));
    const stream = session.request({
      [constants.HTTP2_HEADER_METHOD]: 'POST',
      [constants.HTTP2_HEADER_PATH]: PATH,
      [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
      [constants.HTTP2_HEADER_TE]: 'trailers',
    });
    let head: Record<string, unknown> = {};
    let tail: Record<string, unknown> = {};
    const chunks: Buffer[] = [];
    let size = 0;
    stream.on('response', (headers) => {
      head = headers;
    });
    stream.on('trailers', (headers) => {
      tail = headers;
    });
    stream.on('data', (chunk: Buffer) => {
      size += chunk.length;
      if (size <= BODY_BYTES_MAX) chunks.push(chunk);
    });
    stream.on('error', reject);
    stream.on('end', () => {
      // A Trailers-Only response carries its status in the headers.
      const code = tail['grpc-status'] ?? head['grpc-status'];
      const message = tail['grpc-message'] ?? head['grpc-message'] ?? '';
      resolve({
        code: code === undefined ? undefined : String(code),
        message: decodeStatusMessage(String(message)),
        body: Buffer.concat(chunks),
      });
    });
    stream.end(frame);
  });
}

/** A length-prefixed HealthCheckRequest: field 1 is the service's name. */
function requestFrame(service: string): Buffer {
  const out = new ProtoWriter();
  if (service !== '') out.string(1, service);
  const message = out.finish();
  const header = Buffer.alloc(5);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}

/** Field 1 of HealthCheckResponse; 0 when absent. */
function servingStatus(body: Buffer): number {
  const message = body.subarray(5);
  return message[0] === 0x08 ? (message[1] ?? 0) : 0;
}
