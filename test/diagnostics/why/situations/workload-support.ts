/** Builds workloads, and mends them by the very commands that the answers propose. */

import type { KindName } from '../../../../src/client/types.ts';
import type { ObjectRef } from '../../../../src/contracts/diagnostics.ts';
import type { Container, PodSpec } from '../../../../src/resources/generated/kinds.ts';
import { allKinds } from '../../../../src/resources/registry.ts';
import { inDefault, type Scene } from './harness.ts';
import { key } from './steps.ts';

export const WEB = inDefault('Deployment', 'web');

/** A pod spec with one container that runs until it is stopped. */
export function podSpec(container: Partial<Container> = {}, spec: Partial<PodSpec> = {}): PodSpec {
  const command = ['sh', '-c', 'trap "exit 0" TERM; sleep 100000'];
  return { containers: [{ name: 'main', image: 'busybox:1.36', command, ...container }], ...spec };
}

/** The selector and template of a workload. */
export function templated(app: string, spec: PodSpec) {
  return { selector: { matchLabels: { app } }, template: { metadata: { labels: { app } }, spec } };
}

/** Creates the Deployment `web`. */
export function deploy({ client }: Scene, spec: PodSpec, replicas = 1) {
  return client.create('Deployment', {
    metadata: key('web'),
    spec: { replicas, ...templated('web', spec) },
  });
}

/** Executes the first remedy for `subject` that is a `kubectl patch`, and the `delete` after it. */
export async function applyPatchRemedy(scene: Scene, subject: ObjectRef = WEB): Promise<void> {
  const commands =
    scene
      .explain(subject)
      ?.remedies.map(({ command }) => command)
      .join('\n') ?? '';
  const pattern =
    /^kubectl -n default patch (\w+)\/(\S+) --type=(merge|strategic) -p '(.*)'(?: && .* delete pod\/(\S+))?$/m;
  const [, resource, name = '', type, body = '', pod] = pattern.exec(commands) ?? [];
  const kind = allKinds.find((one) => one.kind.toLowerCase() === resource)?.kind;
  if (!kind) throw new Error(`no remedy is a patch: ${commands}`);
  const patch = { type: type as 'merge' | 'strategic', body: JSON.parse(body) as object };
  await scene.client.patch(kind as KindName, key(name), patch);
  await scene.cluster.pass(20);
  if (pod) await scene.client.delete('Pod', key(pod));
}

/** Merges `body` into an object, or into its status. */
export function merge({ client }: Scene, { kind, ...where }: ObjectRef, body: object) {
  const options = 'status' in body ? ({ subresource: 'status' } as const) : {};
  return client.patch(kind as KindName, where, { type: 'merge', body }, options);
}
