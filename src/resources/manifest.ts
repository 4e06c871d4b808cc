/** The kind Manifest: the state of a file in the manifests folder. */

import * as v from 'valibot';
import type { Infer } from '../lib/schema.ts';
import { declareCustomKind, type Stored } from './declared/kind.ts';
import { about, flag, object, text } from './declared/schema.ts';

export type Manifest = Stored<typeof MANIFESTS>;
/** The status of a Manifest, which is also the type of the items of `GET /manifests`. */
export type ManifestStatus = Infer<typeof STATUS>;
export type ManifestCopy = Infer<typeof COPY>;

declare module './declared/kind.ts' {
  interface DeclaredKinds {
    [MANIFESTS.name]: Manifest;
  }
}

/** Only the TypeScript type lists the states. The API accepts any text. */
const STATE = text() as v.GenericSchema<'Pending' | 'Applied' | 'Failed' | 'Skipped' | 'Removed'>;
const KEYS = v.array(about('An object, as /group/resource/namespace/name.', text()));

const COPY = object({
  'node!': about('The name of the node that has this copy of the manifest file.', text()),
  'checksum!': about("The SHA-256 checksum of this node's copy of the manifest file.", text()),
  'modified!': about("When this node's copy of the manifest file was last modified.", text()),
  'skipped!': about(
    'True if this node has a file with the same name plus ".skip", which stops the manifest file from being applied.',
    flag,
  ),
});

const STATUS = object({
  'file!': about('The path of the manifest file, relative to the manifests folder.', text()),
  'state!': about(
    'The state of the manifest file: Pending, Applied, Failed, Skipped (as with a .skip file) or Removed (the file is gone, but its objects stay).',
    STATE,
  ),
  'message!': about(
    'Details on the state of the manifest file: errors, warnings from the API server, and notes on pruning and on nodes whose copies of the file differ.',
    text(),
  ),
  'node!': about('The node whose copy of the manifest file is applied.', text()),
  'checksum!': about(
    'The SHA-256 checksum of the version of the file to which status.state and status.message refer.',
    text(),
  ),
  'copies!': about(
    'The copies of the manifest file, one for each node that has the file. The most recently modified copy is applied.',
    v.array(COPY),
  ),
  'objects!': about('The objects that the manifest file defines.', KEYS),
  claims: about(
    'The objects that a new version of the file adds, while that version is refused or waits for a confirmation. Other manifest files, HelmCharts, GitRepositories and Bundles do not prune these objects.',
    KEYS,
  ),
  'obsolete!': about(
    'The objects that were removed from the manifest file, but have not been deleted from the cluster yet.',
    KEYS,
  ),
});

export const MANIFESTS = declareCustomKind({
  name: 'manifests.skein.io',
  kind: 'Manifest',
  schema: object({ 'status!': STATUS }),
  hasStatusSubresource: false,
  columns: ['File', 'State', 'Node', 'Message'].map((name) => ({
    name,
    type: 'string',
    jsonPath: `.status.${name.toLowerCase()}`,
  })),
});
