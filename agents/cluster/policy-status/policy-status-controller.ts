/**
 * Writes the status of ValidatingAdmissionPolicies. The type checker's code is loaded when the
 * first policy exists.
 */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ResourceKind } from '../../../src/resources/types.ts';
import { type Controller, type ControllerDeps, controller } from '../common/controller.ts';

const NAME = 'policy-status';
const KIND = 'ValidatingAdmissionPolicy';

/** Creates the controller. `kinds` are the built-in ones. */
export function createPolicyStatusController(
  deps: ControllerDeps,
  { kinds }: { readonly kinds: readonly ResourceKind[] },
): Controller {
  const component = 'validatingadmissionpolicy-status-controller';
  return controller(deps, { name: NAME, component }, (context) => {
    const { client } = context;
    return runReconciler({
      ...context,
      name: NAME,
      // A check is CPU-bound, so concurrency would gain nothing.
      concurrency: 1,
      watches: [{ kind: KIND, keys: OWN_KEY }],
      async reconcile(name) {
        const policy = client.informer(KIND).get({ name });
        const { generation = 0 } = policy?.metadata ?? {};
        if (policy !== undefined && generation > (policy.status?.observedGeneration ?? 0)) {
          const { checkPolicy } = await import('./check-policy.ts');
          const expressionWarnings = await checkPolicy(context, kinds, policy);
          const typeChecking = expressionWarnings.length === 0 ? {} : { expressionWarnings };
          const status = { ...policy.status, observedGeneration: generation, typeChecking };
          await client.updateStatus(KIND, { ...policy, status });
        }
        return { kind: 'done' };
      },
    }).stopped;
  });
}
