/**
 * The webhook that tests run in a pod. It refuses config maps that have the key `bad`, adds the key
 * `marked` to the others, and converts paints: their `color` of v1 is `colour` in v2.
 */

import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';

type Paint = { readonly apiVersion: string; readonly color?: string; readonly colour?: string };
type Request = {
  readonly uid: string;
  readonly object?: { readonly data?: Readonly<Record<string, string>> };
  readonly objects?: readonly Paint[];
  readonly desiredAPIVersion?: string;
};

/** Mount path of a Secret of type kubernetes.io/tls. */
const TLS = '/etc/tls';
const PORT = 8443;

const ANSWERS: Readonly<Record<string, (request: Request) => object>> = {
  '/deny': ({ object }) =>
    object?.data?.['bad'] === undefined
      ? { allowed: true }
      : { allowed: false, status: { message: 'the pod does not like it' } },
  '/mark': () => {
    const patch = JSON.stringify([{ op: 'add', path: '/data/marked', value: 'by a pod' }]);
    return { allowed: true, patchType: 'JSONPatch', patch: Buffer.from(patch).toString('base64') };
  },
  '/convert': ({ objects = [], desiredAPIVersion = '' }) => ({
    // As controller-runtime, which refuses a conversion to the same version.
    result: objects.some(({ apiVersion }) => apiVersion === desiredAPIVersion)
      ? { status: 'Failed', message: 'the object has that version already' }
      : { status: 'Success' },
    convertedObjects: objects.map((paint) => convert(paint, desiredAPIVersion)),
  }),
};

function convert({ color, colour, ...rest }: Paint, apiVersion: string): Paint {
  const value = color ?? colour ?? '';
  return {
    ...rest,
    apiVersion,
    ...(apiVersion.endsWith('v1') ? { color: value } : { colour: value }),
  };
}

const pair = { cert: readFileSync(`${TLS}/tls.crt`), key: readFileSync(`${TLS}/tls.key`) };
createServer(pair, async (incoming, outgoing) => {
  const chunks: Buffer[] = [];
  for await (const chunk of incoming) chunks.push(chunk as Buffer);
  const review = JSON.parse(Buffer.concat(chunks).toString()) as { request: Request };
  const answer = ANSWERS[new URL(incoming.url ?? '', 'https://webhook').pathname]?.(review.request);
  const response = { uid: review.request.uid, ...answer };
  outgoing.end(JSON.stringify({ ...review, response }));
}).listen(PORT);
