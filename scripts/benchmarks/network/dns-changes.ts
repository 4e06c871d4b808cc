/**
 * A program for a lab host: creates Services and replaces the endpoints of headless ones, and prints
 * the milliseconds from the start of each write to the resolver's new answer, as JSON.
 */

import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { RESOLVER_ADDRESSES } from '../../../agents/node/common/resolver-address.ts';
import { queryDns } from '../../lib/dns-client.ts';
import { runLoad } from '../common/http-load.ts';
import type { LoadTarget } from '../common/load-request.ts';

/** The job, read from standard input. `prefix` is the start of the Services' names. */
export type ChangesJob = {
  readonly target: LoadTarget;
  readonly prefix: string;
  readonly count: number;
};

const SERVICES = '/api/v1/namespaces/default/services';
const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const START_INTERVAL_MS = 70;
const POLL_MS = 25;

const { target, prefix, count } = (await json(process.stdin)) as ChangesJob;

async function write(method: string, path: string, object: object): Promise<void> {
  const contentType = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const request = { method, path, contentType, body: JSON.stringify(object) };
  const { refused } = await runLoad(target, { connections: 1, count: 1 }, () => request);
  if (Object.keys(refused).length > 0) throw new Error(`${path}: ${JSON.stringify(refused)}`);
}

async function measure(index: number): Promise<number[]> {
  await delay(index * START_INTERVAL_MS);
  const name = `${prefix}-${index}`;
  const metadata = { name, labels: { 'kubernetes.io/service-name': name } };
  const ask = () =>
    queryDns(`${name}.default.svc.cluster.local A`, { server: RESOLVER_ADDRESSES.IPv4 });
  const change = async (method: string, path: string, address: string): Promise<number> => {
    const startMs = performance.now();
    await write(method, path, {
      metadata,
      addressType: 'IPv4',
      endpoints: [{ addresses: [address] }],
    });
    while ((await ask()).answers.join() !== `A ${address}`) await delay(POLL_MS);
    return performance.now() - startMs;
  };
  await write('POST', SERVICES, { metadata, spec: { clusterIP: 'None' } });
  return [
    await change('POST', SLICES, `10.244.200.${index + 1}`),
    await change('PATCH', `${SLICES}/${name}`, `10.244.201.${index + 1}`),
  ];
}

const times = await Promise.all(Array.from({ length: count }, (_, index) => measure(index)));
process.stdout.write(JSON.stringify(times.flat()));
