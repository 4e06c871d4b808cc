/** Watches the manifests folder; loads the deployer once this node or another has a file. */

import { messageOf } from '../../lib/errors.ts';
import { memberOfNode } from '../../membership/members.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { Deployer, DeployerComponents } from './deployer.ts';
import { type FolderFile, ManifestFolder } from './folder.ts';
import { manifestsOf } from './record.ts';

/** Returns the function that stops it; the objects stay. */
export function startManifests(
  components: Omit<DeployerComponents, 'isMember'>,
  { manifestsDir, nodeName }: Pick<NodeConfig, 'manifestsDir' | 'nodeName'>,
): () => Promise<void> {
  const manifests = manifestsOf(components.client);
  const isMember = (node: string) => memberOfNode(components.store, node) !== undefined;
  let files: readonly FolderFile[] | undefined;
  let deployer: Deployer | undefined;
  let loading: Promise<void> | undefined;
  const maybeLoad = (): void => {
    // Before the first scan this node would withdraw its copies.
    if (loading || files === undefined || (files.length === 0 && manifests.keys().next().done))
      return;
    loading = import('./deployer.ts').then(
      ({ Deployer }) => {
        deployer = new Deployer({ ...components, isMember }, nodeName, files ?? []);
      },
      (error) => components.log.error({ error: messageOf(error) }, 'manifests are not applied'),
    );
  };
  const unsubscribe = manifests.subscribe(maybeLoad);
  const folder = new ManifestFolder(components, manifestsDir, (found) => {
    files = found;
    deployer?.setFiles(found);
    maybeLoad();
  });
  return async () => {
    unsubscribe();
    await folder.stop();
    await loading;
    await deployer?.stop();
  };
}
