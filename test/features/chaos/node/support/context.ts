/** What the chaos agent passes to an injector, for tests without an agent. */

import type { InjectionSpec } from '../../../../../src/features/chaos/kinds/injection.ts';
import type { InjectorContext } from '../../../../../src/features/chaos/node/injector.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';

export type ContextParts = Partial<Omit<InjectorContext, 'spec'>> &
  Pick<InjectorContext, 'lease' | 'targets'> & { readonly spec: Partial<InjectionSpec> };

/** Of a node that is alone. */
export const NO_MEMBERS: InjectorContext['members'] = {
  addresses: () => ({ nodes: [], ranges: [] }),
  peerPorts: [],
  links: () => [],
  answeringLinks: async () => [],
};

/** Fills in what `parts` leaves out. Without a `client`, any use of the client throws. */
export function injectorContext(parts: ContextParts): InjectorContext {
  const nodeName = parts.nodeName ?? 'node1';
  const client = new Proxy({} as InjectorContext['client'], {
    get(_, method) {
      throw new Error(`the test has given no client, and the injector calls ${String(method)}`);
    },
  });
  const spec: InjectionSpec = {
    nodeName,
    experiment: { kind: 'PodChaos', namespace: 'default', name: 'test', uid: 'uid-of-test' },
    faultKind: 'PodChaos',
    fault: {},
    targets: parts.targets.map(({ running: _, ...target }) => target),
    ...parts.spec,
  };
  const signal = new AbortController().signal;
  const exec = () => Promise.reject(new Error('the test has given no exec'));
  const place = {
    injection: { name: 'test', uid: 'uid-of-injection' },
    dataDirectory: '/nonexistent',
    runtime: { name: 'docker', socketPath: '/nonexistent' } as const,
    members: NO_MEMBERS,
  };
  const agent = { client, clock: systemClock, log: silentLogger, signal, exec };
  return { ...agent, ...place, ...parts, nodeName, spec };
}
