/** The kind GitRepository: a branch or tag that this cluster deploys. Pure. */

import { CONDITIONS, HEALTHY_COLUMN, HEALTHY_PATH } from '../../../extension/kinds/conditions.ts';
import { SELECTOR } from '../../../extension/kinds/selector.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Stored,
} from '../../../resources/declared/kind.ts';
import {
  about,
  asSet,
  checked,
  flag,
  integer,
  list,
  object,
  orElse,
  rule,
  text,
} from '../../../resources/declared/schema.ts';

export type GitRepository = Stored<typeof GIT_REPOSITORIES>;
export type GitStatus = Infer<typeof STATUS>;
/** The result of reading one commit for a GitRepository. */
export type Snapshot = Infer<typeof SNAPSHOT>;
export type FetchFailure = NonNullable<GitStatus['fetchFailure']>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [GIT_REPOSITORIES.name]: GitRepository;
  }
}

/** The limit on `spec.paths`, and on the folders that are found below those paths. */
export const FOLDERS_MAX = 64;
export const WARNINGS_MAX = 16;
const DEPENDENCIES_MAX = 16;

const NAMESPACE = text(1, 63, '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$');
const NAME = text(1, 253, '^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$');
const SECRET = object({
  'name!': about('The name of a Secret in the same namespace as the GitRepository.', NAME),
});

const ADDRESS = checked(
  text(1, 2048),
  rule(
    'put the credentials into a Secret, and name it in secretRef',
    "!self.matches('^(?i:https?://[^/]*@|[a-z]+://[^/@]*:[^/@]*@)')",
  ),
);

const REF = checked(
  object({ branch: text(1, 255), tag: text(1, 255) }),
  rule('set either branch or tag', 'has(self.branch) != has(self.tag)'),
);

const PATH = checked(
  text(1, 255),
  rule(
    'name a folder of the repository, such as apps/shop, without .. and wildcards',
    "!self.matches('(^|/)[.][.](/|$)|[*?]')",
  ),
);

const INTERVAL = checked(
  text(2, 16, '^([0-9]{1,5}[hms])+$'),
  rule(
    'give a time from 5s to 24h',
    "duration(self) >= duration('5s') && duration(self) <= duration('24h')",
  ),
);

const SPEC = checked(
  object({
    'url!': about(
      'The URL of the Git repository, such as https://host/team/shop.git or git@host:team/shop.git.',
      ADDRESS,
    ),
    ref: orElse({ branch: 'main' }, REF),
    paths: about(
      'The folders of the repository to deploy. Each may hold manifests, a kustomization or a Helm chart.',
      orElse(['.'], asSet(list(PATH, FOLDERS_MAX, 1))),
    ),
    secretRef: about(
      'The Secret with the credentials for the Git server: for example, the keys username and password for HTTPS, or identity and known_hosts for SSH.',
      SECRET,
    ),
    verify: about(
      'Requires signatures. The referenced Secret holds OpenPGP or SSH public keys, and a commit is deployed only if one of these keys has signed the commit, or the tag in spec.ref.',
      object({ 'secretRef!': SECRET }),
    ),
    decryption: about(
      'Decrypts files that are encrypted with SOPS. The referenced Secret holds the private age keys.',
      object({ 'secretRef!': SECRET }),
    ),
    interval: about(
      'How often Skein polls the Git server for a new commit, from 5s to 24h.',
      orElse('1m', INTERVAL),
    ),
    suspend: about(
      'If true, Skein stops fetching commits for this GitRepository, and does not apply, repair or prune its objects.',
      flag,
    ),
    'serviceAccountName!': about(
      "The name of a ServiceAccount in the GitRepository's namespace. Skein writes the repository's objects, or its Bundles, with the permissions of this account.",
      NAME,
    ),
    targetNamespace: about(
      'The namespace for Helm charts, and for objects that specify no namespace. Default: the namespace in the folder\'s fleet.yaml. Without that, it is the GitRepository\'s namespace, or "default" if spec.bundles is set.',
      NAMESPACE,
    ),
    dependsOn: about(
      'Other GitRepositories that must be ready before a commit of this GitRepository is applied.',
      list(object({ 'name!': NAME, namespace: NAMESPACE }), DEPENDENCIES_MAX),
    ),
    bundles: about(
      'Deploys to the sites of a fleet instead of this cluster, which must be their hub. Each folder becomes a Bundle. This field cannot be added or removed later.',
      object({
        selector: about(
          "Selects, by their labels, the Sites that get the Bundles; {} selects all Sites. Default: the selector in each folder's fleet.yaml.",
          SELECTOR,
        ),
      }),
    ),
  }),
  rule(
    'bundles cannot be added or removed; create another GitRepository',
    'has(self.bundles) == has(oldSelf.bundles)',
  ),
);

const SNAPSHOT = object({
  'commit!': text(),
  'tip!': about(
    'The id of the Git object that the branch or tag pointed to: the commit itself, or an annotated tag.',
    text(),
  ),
  'summary!': about("The commit's abbreviated id and its subject line.", text()),
  signer: about('The fingerprint of the key from spec.verify that matched the signature.', text()),
  'inputs!': about(
    'A digest of the settings with which the commit was read, such as the URL, ref, paths and keys. If these change, the commit is read again.',
    text(),
  ),
  'folders!': about(
    "A digest for each folder that was read from the commit. Each digest identifies the Secret in which Skein stores that folder's content.",
    list(text()),
  ),
});

const STATUS = object({
  observedGeneration: integer(),
  fetched: about(
    'The latest commit that Skein has fetched and read successfully. It may not be applied yet.',
    SNAPSHOT,
  ),
  applied: about(
    'The commit that is deployed. Skein keeps the objects of this commit applied.',
    SNAPSHOT,
  ),
  fetchFailure: about(
    'Why the latest attempt to fetch and read a commit failed.',
    object({
      'reason!': text(),
      'message!': text(),
      tip: about(
        'The id of the commit or annotated tag that could not be read. Absent if that id is not known.',
        text(),
      ),
    }),
  ),
  objects: about(
    'The objects, or Bundles, that the applied commit defines, each as /group/resource/namespace/name.',
    list(text()),
  ),
  obsolete: about(
    'The objects, or Bundles, that only earlier commits define, and that have not been pruned yet.',
    list(text()),
  ),
  claims: about(
    'The objects that the fetched commit will add once it is applied. If a manifest file, HelmChart, Bundle or other GitRepository drops one of these objects, the object is not pruned.',
    list(text()),
  ),
  polledAfter: about(
    'Used by Skein to prune safely. An object that a manifest file, HelmChart, Bundle or other GitRepository drops may have moved into this repository, so its pruning waits up to 2 minutes for the next poll of this repository. Each entry identifies a removal for which that poll is done.',
    list(text()),
  ),
  warnings: list(text()),
  conditions: CONDITIONS,
});

const READY_PATH = '.status.conditions[?(@.type=="Ready")]';

export const GIT_REPOSITORIES = declareCustomKind({
  name: 'gitrepositories.skein.io',
  kind: 'GitRepository',
  scope: 'Namespaced',
  schema: rootSchema(
    'A branch or tag of a Git repository that Skein deploys to this cluster or, if this cluster is the hub of a fleet, to its sites.',
    {
      'spec!': SPEC,
      status: STATUS,
    },
  ),
  columns: [
    { name: 'Ready', type: 'string', jsonPath: `${READY_PATH}.status` },
    HEALTHY_COLUMN,
    { name: 'Reason', type: 'string', jsonPath: `${HEALTHY_PATH}.reason` },
    { name: 'Applied', type: 'string', jsonPath: '.status.applied.summary' },
    AGE_COLUMN,
    { name: 'Fetched', type: 'string', jsonPath: '.status.fetched.summary', priority: 1 },
    { name: 'URL', type: 'string', jsonPath: '.spec.url', priority: 1 },
    { name: 'Message', type: 'string', jsonPath: `${HEALTHY_PATH}.message`, priority: 1 },
  ],
});
