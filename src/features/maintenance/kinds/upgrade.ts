/** The kinds Upgrade and UpgradeKey. Pure. */

import { ARCHITECTURE_NAMES } from '../../../lib/package-architectures.ts';
import type { Infer } from '../../../lib/schema.ts';
import { CONDITIONS, HEALTHY_COLUMN } from '../../../resources/declared/conditions.ts';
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
    'amd64 or arm64 for a Debian package, x86_64 or aarch64 for an rpm.',
    choice(...ARCHITECTURE_NAMES),
  ),
  'digest!': about('sha256: and the sum of the signed file.', text(0, 71, '^sha256:[0-9a-f]{64}$')),
  url: about(
    'Where one replica downloads it, unless a replica has it.',
    text(1, 4096, '^https?://[!-~]+$'),
  ),
});

const SPEC = object({
  'packages!': checked(
    about(
      'One package for each architecture of the nodes.',
      keyedBy('architecture', list(PACKAGE, ARCHITECTURE_NAMES.length, 1)),
    ),
    rule(
      'the digests cannot change; create another Upgrade',
      'self.map(p, p.digest) == oldSelf.map(p, p.digest)',
    ),
  ),
  window: WINDOW_SCHEMA,
  stableSeconds: about(
    'How long each node has to stay healthy.',
    orElse(DEFAULT_SECONDS.stable, int32(1, 900)),
  ),
  healthTimeoutSeconds: about(
    'How long each node may take to become healthy.',
    orElse(DEFAULT_SECONDS.healthTimeout, int32(30, 1800)),
  ),
  soakSeconds: about(
    'How long an undo stays possible after the last node. 0 ends that time at once.',
    orElse(DEFAULT_SECONDS.soak, int32(0, 90 * 86_400)),
  ),
  allowDowngrade: about('Accepts a package that is older than a node.', offByDefault),
  undo: checked(
    about(
      'Returns the nodes to the versions that they had before, also outside the window.',
      offByDefault,
    ),
    rule('an undo cannot be taken back; create another Upgrade', 'self || !oldSelf'),
  ),
});

const NODE = object({
  'name!': text(),
  'state!': about(
    'A node that is Current had the version already.',
    choice('Pending', 'Staged', 'Current', 'Installing', 'Upgraded', 'Failed', 'Undoing', 'Undone'),
  ),
  fromVersion: text(),
  reason: text(),
  message: text(),
  baseline: about(
    'What was wrong before its turn, and so does not count against the new version.',
    object({ 'time!': time, 'faults!': list(text()), 'unreadyPods!': int32(0) }),
  ),
});

const STATUS = object({
  'phase!': choice(...PHASES),
  version: about('That of the packages, once a replica has verified one.', text()),
  progress: about('How many of the nodes have it.', text()),
  level: about('The feature level before the first node changed.', int32(1)),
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
  'A key whose packages the nodes install. Whoever may write this kind and Upgrades is root on every node.',
  { 'spec!': object({ 'publicKey!': about('An Ed25519 public key in PEM.', PUBLIC_KEY) }) },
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
