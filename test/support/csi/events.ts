/** Events as client-go's recorder writes them: created once, then counted by patches. */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { call, patch } from './api.ts';

type Recorder = (subject: Pick<KubeObject, 'metadata'>, reason: string, message: string) => void;

const written = new Map<string, { readonly name: string; count: number }>();
let queue: Promise<unknown> = Promise.resolve();

/** Records Normal events about objects of one kind, in the background. */
export function recorder(component: string, apiVersion: string, kind: string): Recorder {
  return ({ metadata: { namespace, name, uid, resourceVersion } }, reason, message) => {
    const collection = `/api/v1/namespaces/${namespace}/events`;
    const key = [component, uid, reason, message].join();
    const event = written.get(key) ?? {
      name: `${name}.${process.hrtime.bigint().toString(16)}`,
      count: 0,
    };
    written.set(key, event);
    const latest = { count: ++event.count, lastTimestamp: isoSeconds(Date.now()), message };
    const write = () =>
      latest.count > 1
        ? patch('strategic', `${collection}/${event.name}`, latest)
        : call('POST', collection, {
            apiVersion: 'v1',
            kind: 'Event',
            metadata: { namespace, name: event.name },
            involvedObject: { apiVersion, kind, namespace, name, uid, resourceVersion },
            type: 'Normal',
            reason,
            source: { component },
            reportingComponent: component,
            firstTimestamp: latest.lastTimestamp,
            ...latest,
          });
    queue = queue.then(write).catch((error: Error) => console.log(error.message));
  };
}
