/** Watches of the API that a pod has open when another machine loses its power. */

import { fileURLToPath } from 'node:url';
import { waitFor } from '../e2e/support/cluster.ts';
import type { Look } from './observer/observer.ts';
import { DEPLOYMENTS } from './observer/reaction.ts';
import type { Site } from './site.ts';

const WATCHER = fileURLToPath(new URL('./observer/watcher.ts', import.meta.url));
/** So many that some reach each replica, if the Service `kubernetes` picks at random. */
const WATCHES = 24;

/**
 * Opens watches of Deployments through the Service `kubernetes`, from the network of a pod on
 * `replica`. Returns a look that counts the watches that have neither ended nor received an event.
 */
export async function openWatches(site: Site, replica: string): Promise<Look> {
  const { cluster } = site;
  const read = (path: string, ...what: string[]) =>
    site.kubectl('get', ...what, `-o=jsonpath={.${path}}`);
  const shelves = ['-n', 'shelves', 'pods', `--field-selector=spec.nodeName=${replica}`];
  const container = await read('items[0].status.containerStatuses[0].containerID', ...shelves);
  const pid = await cluster.runtimeOn(replica).pid(container);
  const address = await read('spec.clusterIP', '-n', 'default', 'service/kubernetes');
  const url = `https://${address}${DEPLOYMENTS}?watch=1`;
  const watcher = [process.execPath, WATCHER, cluster.kubeconfig, url, String(WATCHES)];
  const child = await cluster.spawnOnHost(replica, ['nsenter', '-t', pid, '--net', ...watcher]);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (chunk: Buffer) => {
      output += chunk;
    });
  }
  const count = (word: string) => output.split('\n').filter((line) => line === word).length;
  await waitFor(`${WATCHES} open watches on ${replica}`, async () => {
    if (count('open') === WATCHES && count('over') === 0) return true;
    throw new Error(output);
  });
  return async () => {
    const deaf = WATCHES - count('over');
    return deaf === 0 ? [] : [`${deaf} of ${WATCHES} watches on ${replica} are open and silent`];
  };
}
