/** Conformance tests of sig-node with running pods. */

import t from 'tap';
import { sideBySide } from './conformance/cases.ts';
import { containerCases } from './conformance/containers.ts';
import { endingCases } from './conformance/endings.ts';
import { hookCases } from './conformance/hooks.ts';
import { loadImages, loadNetImage } from './conformance/images.ts';
import { probeCases } from './conformance/probes.ts';
import { securityCases } from './conformance/security.ts';
import { streamCases } from './conformance/streams.ts';
import { taintTests } from './conformance/taints.ts';
import { TestCluster } from './support/cluster.ts';
import { TestPods } from './support/pods.ts';

/** Ended containers are restarted within seconds, as the backoff has tests of its own. */
const flags = ['--max-container-restart-period-seconds=2'];
const cluster = await TestCluster.start(t, { name: 'conf-node', nodes: 1, flags });
await loadImages(cluster);
await loadNetImage(cluster);
const pods = await TestPods.start(t, cluster, 'pods');
const [node = ''] = cluster.hosts;

t.test('side by side', { timeout: 0 }, async (t) => {
  const test = sideBySide(t, 12);
  probeCases(test, pods);
  endingCases(test, pods);
  hookCases(test, pods);
  streamCases(test, pods);
  securityCases(test, pods);
  containerCases(test, pods, node);
});

t.test('alone on the node', { timeout: 0 }, async (t) => taintTests(t, pods, node));
