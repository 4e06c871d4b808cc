/** The kubelet's logs/: the node's /var/log, streamed with backpressure. */

import type { LogPart, NodeInternals } from '../../../contracts/node-details.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { drained } from '../../http/drain.ts';
import type { Exchange } from '../../http/exchange.ts';
import { allowPauses, READER_PATIENCE_MS } from '../../http/paused-readers.ts';
import { send } from '../../http/respond.ts';
import { failure, unavailable } from '../../status.ts';

export const LOGS_PAGE = 'logs';

const TEXT = 'text/plain; charset=utf-8';
const HTML = 'text/html; charset=utf-8';

/**
 * Sends a directory's names as links, or a file. Rejects with 404, 503, or 400 for an invalid path.
 */
export async function serveNodeLogs(
  { internals, clock }: { readonly internals: NodeInternals; readonly clock: Clock },
  exchange: Exchange,
  node: string,
  page: string,
): Promise<void> {
  const { response, signal, request } = exchange;
  const path = decodePath(page.slice(LOGS_PAGE.length + 1));
  const first = await internals.log(node, path, 0).catch((error: unknown) => {
    throw unavailable(`node "${node}" does not answer: ${messageOf(error)}`);
  });
  if (first.kind === 'absent') {
    throw failure(404, 'NotFound', `node "${node}" has no log "${path}"`);
  }
  if (first.kind === 'directory') {
    await send(response, 200, HTML, [Buffer.from(listing(first.names))], exchange.warnings);
    return;
  }
  exchange.withoutDeadline();
  allowPauses(request);
  response.writeHead(200, ['Content-Type', TEXT, 'Cache-Control', 'no-cache, private']);
  if (request.method === 'HEAD') {
    response.end();
    return;
  }
  let offset = 0;
  let part: LogPart = first;
  try {
    while (part.kind === 'file' && part.bytes.length > 0) {
      if (!response.write(part.bytes)) {
        await drained(response, clock, { deadlineMs: READER_PATIENCE_MS, signal });
      }
      signal.throwIfAborted();
      offset += part.bytes.length;
      part = await internals.log(node, path, offset);
    }
    response.end();
  } catch (error) {
    // The client recognizes an incomplete file by the reset, which over HTTP/2 needs an error.
    response.destroy(new Error(messageOf(error)));
  }
}

function listing(names: readonly string[]): string {
  const links = names.map((name) => {
    const text = name.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&#34;');
    // A colon in the first segment would make it an absolute URL.
    return `<a href="./${encodeURI(name).replaceAll('#', '%23').replaceAll('?', '%3F')}">${text}</a>`;
  });
  return `<!doctype html>\n<pre>\n${links.join('\n')}\n</pre>\n`;
}

function decodePath(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    throw failure(400, 'BadRequest', `"${path}" is no path: its percent-encoding is broken`);
  }
}
