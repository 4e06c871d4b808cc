/** The cache of failed containers' outputs. */

import { Readable } from 'node:stream';
import t from 'tap';
import type { ContainerStreams } from '../../../src/contracts/container-streams.ts';
import { LastOutputs } from '../../../src/diagnostics/why/last-outputs.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';

t.test("why: a pod that claims another's container ID does not get its output", async (t) => {
  const logs: ContainerStreams['logs'] = async ({ pod }) => Readable.from([Buffer.from(pod)]);
  const streamsFor = () => ({ logs }) as ContainerStreams;
  const outputs = new LastOutputs({ clock: systemClock, streamsFor });
  for (const name of ['vault', 'web']) {
    const pod = { metadata: { name, uid: name } } as Pod;
    const run = { pod, container: 'c', containerId: 'docker://1', isPrevious: false };
    t.equal(await outputs.around(async (outputOf) => outputOf(run)), name);
  }
});
