/** The manifests agent: watches the folder, and loads the deployer once any node has a file. */

import { MANIFESTS } from '../../common/identity.ts';
import { manifestsOf } from '../../common/manifests/claims.ts';
import { type NodeAgent, type NodeAgentDeps, nodeAgent } from '../common/node-agent.ts';
import type { Deployer, DeployerPorts } from './deployer.ts';
import { watchManifests } from './folder.ts';
import type { FolderFile } from './folder-file.ts';

/**
 * `manager` is the field manager of the Manifest objects. The objects in the files have the field
 * manager `skein-manifests`.
 */
const AGENT = { name: 'manifests', manager: 'skein', account: MANIFESTS };

/** Creates the agent for the folder `directory`. When it stops, the objects stay. */
export function createManifestsAgent(
  deps: NodeAgentDeps & DeployerPorts,
  directory: string,
): NodeAgent {
  const { members, objectApi } = deps;
  return nodeAgent(deps, AGENT, (context) => {
    const manifests = manifestsOf(context.client);
    let files: readonly FolderFile[] | undefined;
    let deployer: Deployer | 'loading' | undefined;
    const load = async (): Promise<void> => {
      deployer = 'loading';
      const { Deployer } = await import('./deployer.ts');
      deployer = new Deployer({ ...context, members, objectApi }, files ?? []);
    };
    const maybeLoad = (): void => {
      // Wait for the first scan of the folder. Without it, the deployer would conclude that this
      // node has no files, and remove its copies from the Manifests.
      if (deployer !== undefined || files === undefined || context.signal.aborted) return;
      if (files.length > 0 || !manifests.keys().next().done) context.background(load());
    };
    context.defer(manifests.subscribe(maybeLoad));
    watchManifests(context, directory, (found) => {
      files = found;
      if (typeof deployer === 'object') deployer.setFiles(found);
      else maybeLoad();
    });
  });
}
