/** Sends the calls of a probe, and throws unless the answers are as expected. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { waitFor } from '../../support/cluster.ts';
import { type Answer, ask, askStream, askUdp, type Call, connect } from '../clients.ts';
import type { Expected, Outcome, Probe } from './case.ts';

type Result = { readonly outcome: Outcome; readonly answer?: Answer };
export type Target = {
  readonly ip: string;
  /** The URLs that a backend has received. */
  seenBy(backend: string): Promise<readonly string[]>;
};

/** Upstream's numbers: successes in a row, and samples with the tolerance of a weight's share. */
const REPEATS = 3;
const SAMPLES = 500;
const SHARE_TOLERANCE = 0.05;
const MIRROR_DEVIATIONS_MAX = 3;
const SAMPLES_AT_ONCE = 10;
const MIRROR_DEADLINE_MS = 3000;
/** Opcode and payload of a text frame and of a binary one. */
const FRAMES = [
  [0x81, Buffer.from('hello')],
  [0x82, Buffer.from([0, 1, 2, 254, 255])],
] as const;

/** Shares are a matter of chance: as upstream does, the caller tries again when they are off. */
export async function runProbe(probe: Probe, { ip, seenBy }: Target): Promise<void> {
  const [target, wanted, given = {}]: Probe = JSON.parse(
    JSON.stringify(probe).replaceAll('GATEWAY', ip),
  );
  const expected: Expected = typeof wanted === 'object' ? wanted : { outcome: wanted };
  const { shares, mirrored, samples = SAMPLES } = expected;
  const mark = randomUUID();
  const isPath = target.startsWith('/');
  const address = `${isPath ? `http://${ip}` : ''}${target}${mirrored ? `?${mark}` : ''}`;
  // Upstream's client names the port in the Host header, also port 80.
  const host = { [given.protocol ? ':authority' : 'host']: `${ip}:80` };
  const call = isPath ? { ...given, headers: { ...host, ...given.headers } } : given;
  const label = `${address} ${JSON.stringify({ ...call, ca: undefined, identity: undefined })}`;
  const sendOne = async () => {
    const url = address.replace('UNIQUE', randomUUID());
    const result = await send(ip, url, call);
    checkResult(result, { ...expected, ...asArriving(url, call, expected) }, label);
    return result.outcome;
  };
  const outcomes: Outcome[] = [];
  const isSampled = shares !== undefined || Object.values(mirrored ?? {}).some((one) => one < 1);
  // Silence is slow to see, and no case of upstream's looks for it.
  const count = isSampled ? samples : expected.outcome === 'closed' ? 1 : REPEATS;
  while (outcomes.length < count) {
    const calls = Array.from({ length: isSampled ? SAMPLES_AT_ONCE : 1 }, sendOne);
    outcomes.push(...(await Promise.all(calls)));
  }
  const checkShare = (name: string, found: number, share: number, tolerance: number) => {
    const isClose = Math.abs(found / count - share) <= tolerance;
    assert.ok(isClose, `${label}: ${name} got ${found} of ${count}, not ${share}`);
    return true;
  };
  for (const [name, share] of Object.entries(shares ?? {})) {
    const found = outcomes.filter((outcome) => String(outcome) === name).length;
    checkShare(name, found, share, SHARE_TOLERANCE * Math.sqrt(SAMPLES / count));
  }
  for (const [name, share] of Object.entries(mirrored ?? {})) {
    const tolerance = MIRROR_DEVIATIONS_MAX * Math.sqrt((share * (1 - share)) / count);
    const hasCopies = async () => {
      const copies = (await seenBy(name)).filter((one) => one.includes(mark));
      return checkShare(name, copies.length, share, tolerance);
    };
    await waitFor(`the copies at ${name}`, hasCopies, MIRROR_DEADLINE_MS);
  }
}

/** What a backend must see: the call as it was sent, but for the changes that are expected. */
function asArriving(url: string, call: Call, { echo, request }: Expected): Expected {
  const { protocol, method = protocol === 'grpc' ? 'POST' : 'GET', headers = {} } = call;
  const { host: _host, ':authority': _authority, ...fields } = headers;
  const sent = Object.entries(fields).map(([name, value]) => [name.toLowerCase(), value]);
  return {
    echo: { url: url.replace(/^\w+:\/\/[^/]*/, ''), method, ...echo },
    request: { ...Object.fromEntries(sent), ...request },
  };
}

function checkResult({ outcome, answer }: Result, expected: Expected, label: string): void {
  const check = (what: string, found: unknown, wanted: unknown) =>
    assert.ok(
      found === wanted,
      `${label}: ${what} is ${found}, not ${wanted} (outcome ${outcome})`,
    );
  if (expected.shares) assert.ok(outcome in expected.shares, `${label}: an outcome is ${outcome}`);
  else check('the outcome', outcome, expected.outcome);
  if (expected.certificate)
    check('the certificate', answer?.certificate?.subject.CN, expected.certificate);
  for (const [name, value] of Object.entries(expected.response ?? {}))
    check(name, fieldOf(answer?.rawHeaders ?? [], name), value);
  const echo = answer?.echo;
  if (echo === undefined) return;
  for (const [name, value] of Object.entries(expected.echo ?? {}))
    check(name, echo[name as 'url'], value);
  for (const [name, value] of Object.entries(expected.request ?? {}))
    check(name, fieldOf(echo.rawHeaders, name), value === 'BACKEND' ? outcome : value);
}

/** The lines of a header, joined by commas. Only within the lists of CORS are spaces ignored. */
function fieldOf(raw: readonly string[], name: string): string | null {
  const lines = raw.filter((_, at) => at % 2 === 1 && raw[at - 1]?.toLowerCase() === name);
  if (lines.length === 0) return null;
  const text = lines.join(',');
  return name.startsWith('access-control-') ? text.replaceAll(' ', '') : text;
}

async function send(ip: string, url: string, call: Call): Promise<Result> {
  const { protocol: scheme, port } = new URL(url);
  const ofStream = (text: string) => ({ outcome: text.replace(/:hello$/, '') });
  try {
    if (scheme === 'udp:') return ofStream(await askUdp(ip, Number(port)));
    if (scheme === 'tcp:' || scheme === 'tls:') return ofStream(await askStream(ip, url, call));
    if (scheme === 'handshake:') return { outcome: await shakeHands(ip, url) };
    if (scheme === 'ws:') return { outcome: await askWebSocket(ip, url) };
    const answer = await ask(ip, url, call);
    return { outcome: outcomeOf(answer, call), answer };
  } catch {
    return { outcome: 'closed' };
  }
}

function outcomeOf({ status, headers, echo }: Answer, { protocol }: Call): Outcome {
  const isAnswered = status === 200 && (protocol !== 'grpc' || headers['grpc-status'] === '0');
  if (isAnswered && echo !== undefined) return echo.backend;
  // Without a status of its own, gRPC reads 404 as UNIMPLEMENTED and all else as UNKNOWN here.
  return protocol === 'grpc'
    ? `grpc ${headers['grpc-status'] ?? (status === 404 ? 12 : 2)}`
    : status;
}

/** Neither an alert, nor silence, nor a refused connection is a rejection. */
async function shakeHands(ip: string, url: string): Promise<Outcome> {
  try {
    (await connect(ip, url)).destroy();
    return 'accepted';
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ECONNRESET') return 'rejected';
    throw error;
  }
}

/** Returns `echoed` if each of FRAMES comes back. */
async function askWebSocket(ip: string, url: string): Promise<string> {
  const socket = await connect(ip, url);
  const signal = AbortSignal.timeout(3000);
  try {
    const head = [
      'GET / HTTP/1.1',
      `Host: ${new URL(url).host}`,
      'Connection: Upgrade',
      'Upgrade: websocket',
      'Sec-WebSocket-Version: 13',
      `Sec-WebSocket-Key: ${Buffer.alloc(16).toString('base64')}`,
    ];
    socket.write(`${head.join('\r\n')}\r\n\r\n`);
    const [response] = await once(socket, 'data', { signal });
    if (!String(response).startsWith('HTTP/1.1 101')) return String(response).slice(0, 12);
    for (const [opcode, payload] of FRAMES) {
      socket.write(Buffer.from([opcode, 0x80 | payload.length, 0, 0, 0, 0, ...payload]));
      const [frame] = await once(socket, 'data', { signal });
      if (!frame.equals(Buffer.from([opcode, payload.length, ...payload]))) return 'changed';
    }
    return 'echoed';
  } finally {
    socket.destroy();
  }
}
