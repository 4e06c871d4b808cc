/** What following git adds to a replica. */

import { controller, EVENTS } from '../../../agents/cluster/common/controller.ts';
import type { ReplicaExtension } from '../../extension/feature.ts';
import { anyOf, onFirstUse } from '../../extension/first-use.ts';

export const replica: ReplicaExtension = {
  roles: {
    'git-controller': `
      list,watch skein.io bundles,gitrepositories,manifests,sitebundles,sites
      patch skein.io gitrepositories/status
      list,watch,create,delete core secrets
      list,watch core pods,serviceaccounts
      list,watch apps statefulsets
      ${EVENTS}`,
  },
  stateResources: async () => [(await import('./api/state-metrics.ts')).REPOSITORIES],
  start: ({ objects, authorizer, images, paths }) => ({
    controllers({ deps }) {
      const run = onFirstUse(anyOf('gitrepositories.skein.io'), async (context) => {
        const { git } = await import('./checkout/git.ts');
        const { runGit } = await import('./cluster/run-git.ts');
        const cacheFolder = `${paths.root}/git`;
        await runGit(context, { git, images, cacheFolder, api: { ...objects, authorizer } });
      });
      return [controller(deps, { name: 'git', component: 'git-controller' }, run)];
    },
  }),
};
