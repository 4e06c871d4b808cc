/** The kinds Upgrade and UpgradeKey. Pure. */

import { CONDITIONS, HEALTHY_COLUMN } from '../../../extension/kinds/conditions.ts';
import { ARCHITECTURE_NAMES } from '../../../extension/package-architectures.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Stored,
} from '../../../resources/declared/kind.ts';
import {
  about,
  checked,
  choice,
  dateTime,
  flag,
  int32,
  keyedBy,
  list,
  object,
  orElse,
  rule,
  text,
} from '../../../resources/declared/schema.ts';
import type { Condition } from '../../../resources/generated/kinds.ts';
import { WINDOW_SCHEMA } from './maintenance-window.ts';
import { DEFAULT_SECONDS, END_PHASES, PHASES } from './phases.ts';

export type Upgrade = Omit<Stored<typeof UPGRADES>, 'status'> & { readonly status?: UpgradeStatus };
export type UpgradeKey = Stored<typeof UPGRADE_KEYS>;
export type UpgradeSpec = Infer<typeof SPEC>;
export type UpgradePackage = Infer<typeof PACKAGE>;
export type NodeProgress = Infer<typeof NODE>;
/** The controller writes every field of a condition. */
export type UpgradeStatus = Omit<Infer<typeof STATUS>, 'conditions'> & {
  readonly conditions?: readonly Condition[];
};

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [UPGRADES.name]: Upgrade;
    [UPGRADE_KEYS.name]: UpgradeKey;
  }
}

const time = dateTime();
const offByDefault = orElse(false, flag);

const PACKAGE = object({
  'architecture!': about(
    'The CPU architecture of the package: amd64 or arm64 for a Debian package, x86_64 or aarch64 for an rpm.',
    choice(...ARCHITECTURE_NAMES),
  ),
  'digest!': about(
    'The SHA-256 checksum of the signed package file, as "sha256:" followed by 64 hexadecimal digits.',
    text(0, 71, '^sha256:[0-9a-f]{64}$'),
  ),
  url: about(
    'The URL of the package file. One replica (a node that is not a worker) downloads the file for the whole cluster, unless a replica already has it.',
    text(1, 4096, '^https?://[!-~]+$'),
  ),
});

const SPEC = object({
  'packages!': checked(
    about(
      'The packages of Skein to install: one for each architecture that the nodes have.',
      keyedBy('architecture', list(PACKAGE, ARCHITECTURE_NAMES.length, 1)),
    ),
    rule(
      'the digests cannot change; create another Upgrade',
      'self.map(p, p.digest) == oldSelf.map(p, p.digest)',
    ),
  ),
  window: WINDOW_SCHEMA,
  stableSeconds: about(
    'How many seconds an upgraded node must stay healthy before its new version is confirmed and the next node is upgraded.',
    orElse(DEFAULT_SECONDS.stable, int32(1, 900)),
  ),
  healthTimeoutSeconds: about(
    'How many seconds a node may take to become healthy with the new version. A node that takes longer returns to its old version.',
    orElse(DEFAULT_SECONDS.healthTimeout, int32(30, 1800)),
  ),
  soakSeconds: about(
    'How many seconds the upgrade can still be undone with spec.undo after the last node was upgraded. Set this to 0 to complete the upgrade without that wait.',
    orElse(DEFAULT_SECONDS.soak, int32(0, 90 * 86_400)),
  ),
  allowDowngrade: about(
    'If true, the package is installed even on nodes that run a newer version.',
    offByDefault,
  ),
  undo: checked(
    about(
      'Set this to true to return the nodes to the versions that they ran before this Upgrade. An undo does not wait for the maintenance window, and cannot be taken back.',
      offByDefault,
    ),
    rule('an undo cannot be taken back; create another Upgrade', 'self || !oldSelf'),
  ),
});

const NODE = object({
  'name!': text(),
  'state!': about(
    'How far the upgrade of this node has come. Staged means that the node has the package and waits for its turn. Current means that the node already ran the new version.',
    choice('Pending', 'Staged', 'Current', 'Installing', 'Upgraded', 'Failed', 'Undoing', 'Undone'),
  ),
  fromVersion: text(),
  reason: text(),
  message: text(),
  baseline: about(
    'The faults and the number of unready pods that this node had just before its upgrade. They do not count against the new version.',
    object({ 'time!': time, 'faults!': list(text()), 'unreadyPods!': int32(0) }),
  ),
});

const STATUS = object({
  'phase!': choice(...PHASES),
  version: about(
    'The version of Skein that this Upgrade installs. Set once one of the packages has been verified.',
    text(),
  ),
  progress: about('How many nodes run the new version, out of all nodes, such as 2/3.', text()),
  level: about(
    "The cluster's feature level before the first node was upgraded. The feature level decides which data formats the nodes use, so the upgrade cannot be undone once the level has risen.",
    int32(1),
  ),
  soakStartTime: time,
  'nodes!': list(NODE),
  conditions: CONDITIONS,
});

const UPGRADE = checked(
  rootSchema('Installs a signed package of Skein on all nodes, one at a time.', {
    'spec!': SPEC,
    status: STATUS,
  }),
  {
    fieldPath: '.spec.undo',
    ...rule(
      'the Upgrade has ended, and with it the way back; upgrade to the old package with allowDowngrade, or restore a backup if the feature level has risen',
      `self.spec.undo == oldSelf.spec.undo || !has(oldSelf.status) || !(oldSelf.status.phase in ${JSON.stringify(END_PHASES)})`,
    ),
  },
);

/** The DER of every Ed25519 public key begins with the same twelve bytes. */
const ED25519_PEM = String.raw`^-----BEGIN PUBLIC KEY-----\r?\nMCowBQYDK2VwAyEA[A-Za-z0-9+/]{43}=\r?\n-----END PUBLIC KEY-----[\r\n]*$`;
const PUBLIC_KEY = checked(
  text(1, 256),
  rule(
    'must be an Ed25519 public key in PEM; openssl pkey -pubout -in KEY prints one',
    `self.matches(r'${ED25519_PEM}')`,
  ),
);
const KEY = rootSchema(
  'A public key that the nodes trust: an Upgrade installs only packages that are signed with such a key. Whoever may write both UpgradeKeys and Upgrades can become root on every node.',
  {
    'spec!': object({
      'publicKey!': about(
        'The Ed25519 public key, in PEM, with which the signatures of packages are verified.',
        PUBLIC_KEY,
      ),
    }),
  },
);

export const UPGRADES = declareCustomKind({
  name: 'upgrades.skein.io',
  kind: 'Upgrade',
  schema: UPGRADE,
  columns: [
    { name: 'Version', type: 'string', jsonPath: '.status.version' },
    { name: 'Phase', type: 'string', jsonPath: '.status.phase' },
    { name: 'Nodes', type: 'string', jsonPath: '.status.progress' },
    HEALTHY_COLUMN,
    AGE_COLUMN,
    { name: 'Message', type: 'string', jsonPath: '.status.conditions[0].message', priority: 1 },
  ],
});

export const UPGRADE_KEYS = declareCustomKind({
  name: 'upgradekeys.skein.io',
  kind: 'UpgradeKey',
  schema: KEY,
});

/** The node whose turn it is: the only node that may be installing or undoing a package now. */
export const nodeInTurn = ({ status }: Pick<Upgrade, 'status'>): NodeProgress | undefined =>
  status?.nodes.find(({ state }) => state === 'Installing' || state === 'Undoing');
