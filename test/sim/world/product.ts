/**
 * The product under test, as one bundle: the simulation accesses it only through here. Every copy
 * is loaded separately under a name of its own; meanwhile its system modules are replaced by those
 * of the simulation, and some of its source may be edited.
 */

import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import type * as core from '../../../raft/raw-node.ts';
import type * as consensus from '../../../src/consensus/consensus.ts';
import type * as fileStorage from '../../../src/consensus/file-storage.ts';
import type * as ownInbox from '../../../src/consensus/own-inbox.ts';
import type * as consensusRelay from '../../../src/consensus/relay/consensus-relay.ts';
import type * as machineRelay from '../../../src/consensus/relay/machine-relay.ts';
import type * as relayedConsensus from '../../../src/consensus/relay/relayed-consensus.ts';
import type * as witness from '../../../src/consensus/witness/witness.ts';
import type * as keyring from '../../../src/encryption/keyring.ts';
import type * as codec from '../../../src/lib/codec.ts';
import type * as errors from '../../../src/lib/errors.ts';
import type * as threadCalls from '../../../src/lib/event-loop/thread-calls.ts';
import type * as joining from '../../../src/membership/joining/accept-join.ts';
import type * as joinTokens from '../../../src/membership/joining/join-tokens.ts';
import type * as members from '../../../src/membership/members.ts';
import type * as roles from '../../../src/membership/node-roles.ts';
import type * as removal from '../../../src/membership/removal.ts';
import type * as workers from '../../../src/membership/workers.ts';
import type * as keyRotation from '../../../src/rotation/key-rotation.ts';
import type * as rotationRecord from '../../../src/rotation/record.ts';
import type * as secrets from '../../../src/rotation/secrets-at-rest.ts';
import type * as witnessKeys from '../../../src/rotation/witness-keys.ts';
import type * as replicatedStore from '../../../src/store/replicated-store.ts';
import type * as state from '../../../src/store/state.ts';

/**
 * All modules that the simulation uses. Error classes have to be of the same copy: callers use
 * `instanceof`.
 */
export type Product = Pick<typeof core, 'createRaftNode' | 'decodeConfChange'> &
  Pick<typeof consensus, 'createConsensus'> &
  Pick<typeof ownInbox, 'createOwnInbox'> &
  Pick<typeof witness, 'createWitness'> &
  Pick<typeof witnessKeys, 'followWitnessKeys'> &
  Pick<typeof consensusRelay, 'relayConsensus'> &
  Pick<typeof machineRelay, 'MachineRelay'> &
  Pick<typeof relayedConsensus, 'startRelayedConsensus'> &
  Pick<typeof threadCalls, 'ThreadCalls'> &
  Pick<typeof codec, 'encode' | 'decode'> &
  Pick<typeof fileStorage, 'createFileStorage'> &
  Pick<typeof errors, 'SkeinError'> &
  Pick<typeof secrets, 'SecretsAtRest'> &
  Pick<typeof keyring, 'Keyring'> &
  Pick<typeof keyRotation, 'KeyRotation'> &
  Pick<typeof rotationRecord, 'followPhase'> &
  Pick<typeof joining, 'acceptJoin' | 'grantReplica'> &
  Pick<typeof roles, 'nodeRoles'> &
  Pick<typeof removal, 'removeNode'> &
  Pick<typeof workers, 'putWorker'> &
  Pick<typeof joinTokens, 'issueToken' | 'tokenSecret'> &
  Pick<typeof members, 'deleteMember'> &
  Pick<typeof replicatedStore, 'createReplicatedStore'> &
  Pick<typeof state, 'StoreState'> & {
    /** Loads another file of the same copy, by its path relative to the repository's root. */
    readonly load: (file: string) => Promise<unknown>;
  };

/** An edit of a file's source; `find` has to occur in it exactly once. */
export type Edit = {
  /** Relative to the repository's root. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
};

const ROOT = new URL('../../../', import.meta.url).href;
/** Includes the fake machine parts of the tests: they throw the errors of their copy. */
const SOURCES = ['raft/', 'src/', 'agents/', 'test/agents/node/'].map(
  (folder) => `${ROOT}${folder}`,
);
/** Configures koffi, which a thread can do only before it loads its first library. */
const SHARED = `${ROOT}src/lib/linux/ffi.ts`;
const DOORS = [
  'raft/raw-node.ts',
  'src/consensus/consensus.ts',
  'src/consensus/file-storage.ts',
  'src/consensus/own-inbox.ts',
  'src/consensus/relay/consensus-relay.ts',
  'src/consensus/relay/machine-relay.ts',
  'src/consensus/relay/relayed-consensus.ts',
  'src/consensus/witness/witness.ts',
  'src/lib/codec.ts',
  'src/lib/event-loop/thread-calls.ts',
  'src/lib/errors.ts',
  'src/rotation/secrets-at-rest.ts',
  'src/rotation/key-rotation.ts',
  'src/rotation/record.ts',
  'src/rotation/witness-keys.ts',
  'src/encryption/keyring.ts',
  'src/membership/joining/accept-join.ts',
  'src/membership/joining/join-tokens.ts',
  'src/membership/members.ts',
  'src/membership/node-roles.ts',
  'src/membership/removal.ts',
  'src/membership/workers.ts',
  'src/store/replicated-store.ts',
  'src/store/state.ts',
];
/** Modules that are replaced for parts of the product. */
const SHIMS: readonly {
  readonly of: string;
  readonly under: string;
  readonly by: string;
}[] = [
  { of: 'node:fs/promises', under: 'src/consensus/', by: '../machine/fs-shim.ts' },
  { of: 'node:fs/promises', under: 'src/lib/private-file.ts', by: '../machine/fs-shim.ts' },
  { of: 'node:fs/promises', under: 'src/lib/linux/process-stat.ts', by: '../machine/fs-shim.ts' },
  { of: 'node:crypto', under: 'src/consensus/', by: '../machine/fs-shim.ts' },
  { of: 'node:crypto', under: 'src/encryption/', by: '../machine/crypto-shim.ts' },
  { of: 'node:crypto', under: 'src/membership/joining/', by: '../machine/crypto-shim.ts' },
  { of: '../api/auth/pki.ts', under: 'src/rotation/', by: '../machine/pki-shim.ts' },
  {
    of: '../api/auth/service-account-tokens.ts',
    under: 'src/rotation/',
    by: '../machine/pki-shim.ts',
  },
  { of: 'node:crypto', under: 'src/api/', by: '../agents/shims/crypto.ts' },
  { of: 'node:fs/promises', under: 'agents/node/pods/', by: '../agents/shims/files.ts' },
  { of: 'node:fs/promises', under: 'src/lib/decode-text.ts', by: '../agents/shims/files.ts' },
  { of: 'node:fs/promises', under: 'src/lib/linux/open-entry.ts', by: '../agents/shims/files.ts' },
  { of: 'node:fs/promises', under: 'src/lib/linux/remove-tree.ts', by: '../agents/shims/trees.ts' },
  { of: 'node:os', under: 'agents/node/pods/', by: '../agents/shims/os.ts' },
  { of: 'node:os', under: 'src/membership/', by: '../agents/shims/os.ts' },
  { of: 'node:os', under: 'src/settings/', by: '../agents/shims/os.ts' },
];

const copies = new Map<string, readonly Edit[]>();
let plain: Promise<Product> | undefined;

/** Returns the unchanged product. */
export function realProduct(): Promise<Product> {
  plain ??= loadProduct([]);
  return plain;
}

/** Returns the product with `edits`. Throws Error if one of them does not match the source. */
export async function loadProduct(edits: readonly Edit[]): Promise<Product> {
  for (const { file, find } of edits) {
    const places = readFileSync(new URL(file, ROOT), 'utf8').split(find).length - 1;
    if (places !== 1) throw new Error(`${file} has ${places} places to change, not one: ${find}`);
  }
  if (copies.size === 0) hook();
  const name = String(copies.size + 1);
  copies.set(name, edits);
  const load = (file: string): Promise<unknown> => import(`${ROOT}${file}?copy=${name}`);
  const modules = await Promise.all(DOORS.map(load));
  return Object.assign({ load }, ...modules) as Product;
}

/** Installs the loader hook by which a copy imports its own modules. */
function hook(): void {
  registerHooks({
    resolve(specifier, context, next) {
      const parent = context.parentURL;
      const name = copyOf(parent);
      if (name === undefined) return next(specifier, context);
      const shim = SHIMS.find(
        ({ of, under }) => of === specifier && parent?.startsWith(`${ROOT}${under}`),
      );
      if (shim !== undefined) {
        return { url: new URL(shim.by, import.meta.url).href, shortCircuit: true };
      }
      const found = next(specifier, context);
      const ours = found.url !== SHARED && SOURCES.some((folder) => found.url.startsWith(folder));
      return ours ? { ...found, url: `${found.url}?copy=${name}` } : found;
    },
    load(url, context, next) {
      const found = next(url, context);
      const edits = copies.get(copyOf(url) ?? '') ?? [];
      const path = url.slice(ROOT.length).split('?')[0];
      const mine = edits.filter(({ file }) => file === path);
      const { source } = found;
      if (mine.length === 0 || source === undefined || source === null) return found;
      let text = typeof source === 'string' ? source : Buffer.from(source as Uint8Array).toString();
      for (const { find, replace } of mine) text = text.split(find).join(replace);
      return { ...found, source: text };
    },
  });
}

function copyOf(url: string | undefined): string | undefined {
  return url?.split('?copy=')[1];
}
