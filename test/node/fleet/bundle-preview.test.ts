import t from 'tap';
import { previewBundle } from '../../../src/node/fleet/bundle-preview.ts';
import type { BundleSpec } from '../../../src/resources/fleet/bundle.ts';
import type { Site } from '../../../src/resources/fleet/site.ts';

function warningsFor(target: string): Promise<string[]> {
  const text = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}}
---
{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: load},
  spec: {scaleTargetRef: {kind: Deployment, name: ${target}}}}`;
  const content: BundleSpec['content'] = { files: [{ name: 'all.yaml', text }] };
  const spec = { content, rollout: { deadlineSeconds: 60 } } as BundleSpec;
  return previewBundle('shop', spec, [{ metadata: { name: 'north' } } as Site]);
}

t.test('fleet apply: an autoscaler whose target the Bundle lacks gets a warning', async (t) => {
  t.strictSame(await warningsFor('web'), []);
  t.match(await warningsFor('wbe'), [/Deployment default.wbe.*scaleTargetRef/]);
});
