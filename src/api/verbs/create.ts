/**
 * Create: decodes, prepares, admits and validates an object, then writes it in one transaction that
 * requires that the name is free and that the objects that admission relied on are unchanged. If
 * they changed, admission runs again.
 */

import { randomUUID } from 'node:crypto';
import { runYielding, TimeBudget } from '../../lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { Check, Key, Need, Operation, StoredObject } from '../../store/types.ts';
import { runMutatingPlugins, runValidatingPlugins } from '../admission/chain.ts';
import type { AdmissionRequest, VerbRequest } from '../admission/types.ts';
import type { Entry } from '../apply/managers.ts';
import { entriesOfCreator, managerOf, setEntries } from '../apply/track.ts';
import { convertAhead, toStoredForm } from '../custom/conversion.ts';
import { decodeAsWritten, toStorageVersion } from '../objects/body.ts';
import { nowIso, warnOnce } from '../objects/context.ts';
import { type Encoded, encodeInSteps, unstored } from '../objects/encode.ts';
import { cloneJson } from '../objects/json.ts';
import { generateName, keyFor } from '../objects/keys.ts';
import { bytesOf } from '../objects/versions.ts';
import { alreadyExists, badRequest, failure, subjectOf } from '../status.ts';
import type { ObjectAnswer, Target } from '../types.ts';
import { catchUp, commit, committedVersion } from './commit.ts';
import { validateNew } from './validate.ts';
import { needOfCreation } from './write-need.ts';

/** Maximum of lost races over admission's conditions for one create. */
const ADMISSION_RACES_MAX = 16;
/** Maximum of attempts with a generated name that is taken. */
const GENERATED_NAMES_MAX = 8;

/** Values of resourceVersion that are allowed in a create. */
const NO_VERSION: readonly (string | undefined)[] = [undefined, '', '0'];

type Draft = {
  readonly key: Key;
  readonly encoded: Encoded;
  readonly checks: readonly Check[];
  readonly operations: readonly Operation[];
  readonly need: Need | undefined;
};

/** Creates an object of the target's kind from a body in the target's version. */
export async function createObject(request: VerbRequest, body: unknown): Promise<ObjectAnswer> {
  const { verbs, context, target } = request;
  const maker = managerOf(context, target, 'Update');
  const timeBudget = new TimeBudget(verbs.clock);
  const written = decodeAsWritten(request, body);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  const now = nowIso(verbs.clock);
  const owned = await runYielding(entriesOfCreator(maker, target, written, now), verbs.clock);
  const base = toStorageVersion(target, written);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  return await createDecoded(request, base, owned);
}

/**
 * Creates an object that is already in the storage version; modifies it. `managedFields` are its
 * entries.
 */
export async function createDecoded(
  request: VerbRequest,
  base: KubeObject,
  managedFields: readonly Entry[],
): Promise<ObjectAnswer> {
  const { verbs, context, target } = request;
  stampMetadata(request, base);
  const warn = (text: string) => warnOnce(context, text);
  target.kind.prepareCreate?.(base, {
    nowIso: nowIso(verbs.clock),
    requester: context.user,
    warn,
    isBeforeAdmission: true,
  });
  setEntries(base, managedFields);
  const generated = (base.metadata.name ?? '') === '' && (base.metadata.generateName ?? '') !== '';
  let names = 0;
  for (let race = 0; race < ADMISSION_RACES_MAX; race++) {
    if (generated)
      base.metadata.name = generateName(base.metadata.generateName ?? '', verbs.random);
    const item = await attempt(request, base);
    if (item === 'raced') continue;
    if (item !== 'taken') {
      if (target.kind.custom !== undefined) {
        await convertAhead(request, [item]);
      }
      return { code: 201, bytes: bytesOf(target, item), item };
    }
    if (!generated || ++names >= GENERATED_NAMES_MAX) {
      const { name } = base.metadata;
      const holder = verbs.store.get(keyFor(target, name))?.object as KubeObject | undefined;
      const isTerminating = holder?.metadata.deletionTimestamp !== undefined;
      throw alreadyExists(subjectOf(target), name, isTerminating);
    }
  }
  throw tooManyRaces(target, base.metadata.name);
}

/** One attempt: admits the object as it was sent and stores it. */
async function attempt(
  request: VerbRequest,
  base: KubeObject,
): Promise<StoredObject | 'taken' | 'raced'> {
  const onSettled: (() => void)[] = [];
  try {
    return await insert(request, await draftOf(request, base, onSettled));
  } finally {
    for (const callback of onSettled) callback();
  }
}

/** Stores a draft. taken: the name exists; raced: objects that admission relied on have changed. */
async function insert(
  request: VerbRequest,
  draft: Draft,
): Promise<StoredObject | 'taken' | 'raced'> {
  const { verbs, context } = request;
  const { key, encoded, checks, operations, need } = draft;
  if (context.dryRun === true) {
    return verbs.store.get(key) === undefined ? unstored(key, encoded, undefined) : 'taken';
  }
  const result = await commit(
    request,
    {
      checks: [{ key, is: 'absent' }, ...checks],
      operations: [{ op: 'put', key, ...encoded }, ...operations],
    },
    need,
  );
  if (result.kind === 'committed') {
    const { revision } = result;
    return committedVersion(verbs, { key, encoded, revision }, revision);
  }
  if (result.key === key) return 'taken';
  await catchUp(request, result.found);
  return 'raced';
}

async function draftOf(
  request: VerbRequest,
  base: KubeObject,
  onSettled: (() => void)[],
): Promise<Draft> {
  const { verbs, context, target } = request;
  const timeBudget = new TimeBudget(verbs.clock);
  // Allocation and names modify the object; a second attempt must start from the user's input.
  const { kind, prepareNamed } = target.kind;
  const object = kind === 'Service' || prepareNamed !== undefined ? cloneJson(base) : base;
  prepareNamed?.(object);
  const admission: AdmissionRequest = {
    verbs,
    context,
    target,
    operation: 'create',
    object,
    checks: [],
    operations: [],
    onSettled,
  };
  await runMutatingPlugins(admission);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  await validateNew(request, object);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  await runValidatingPlugins(admission);
  // Upstream finds this in its storage, so a refusal by admission comes first.
  if (!NO_VERSION.includes(object.metadata.resourceVersion)) {
    throw badRequest('resourceVersion should not be set on objects to be created');
  }
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  const key = keyFor(target, object.metadata.name);
  const { checks, operations } = admission;
  const stored =
    target.kind.custom === undefined ? object : await toStoredForm(request, { ...object });
  const encoded = await runYielding(encodeInSteps(target.kind, stored), verbs.clock);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  return { key, encoded, checks, operations, need: needOfCreation(request, object) };
}

/** Sets the server's metadata (uid, creationTimestamp), and checks namespace and path. */
function stampMetadata({ verbs, target }: VerbRequest, object: KubeObject): void {
  const { metadata } = object;
  if (NO_VERSION.includes(metadata.resourceVersion)) delete metadata.resourceVersion;
  delete metadata.selfLink;
  delete metadata.managedFields;
  delete metadata.deletionTimestamp;
  delete metadata.deletionGracePeriodSeconds;
  if (metadata.generateName === '') delete metadata.generateName;
  agreeOnNamespace(target, object);
  if (target.name !== undefined && target.name !== '') agreeOnName(target.name, object);
  metadata.uid = randomUUID();
  metadata.creationTimestamp = nowIso(verbs.clock);
  if (target.kind.countsGeneration) metadata.generation = 1;
  else if (metadata.generation === 0) delete metadata.generation;
}

/**
 * The namespace of the body must be that of the path, and defaults to it; a cluster-scoped object
 * has none, whatever the body says.
 */
export function agreeOnNamespace(target: Target, object: KubeObject): void {
  const { metadata } = object;
  if (!target.kind.namespaced) {
    delete metadata.namespace;
    return;
  }
  const given = metadata.namespace ?? '';
  const wanted = target.namespace ?? '';
  if (given !== '' && given !== wanted) {
    throw badRequest(
      `the namespace of the provided object does not match the namespace sent on the request`,
    );
  }
  metadata.namespace = wanted;
}

/** The name of the body must be that of the path, and defaults to it. */
export function agreeOnName(wanted: string, object: KubeObject): void {
  const given = object.metadata.name ?? '';
  if (given !== '' && given !== wanted) {
    throw badRequest(
      `the name of the object (${given}) does not match the name on the URL (${wanted})`,
    );
  }
  object.metadata.name = wanted;
}

/**
 * As agreeOnName, for bodies that must contain the name: defaults that depend on it have been set
 * already.
 */
export function requireName(wanted: string, object: KubeObject): void {
  if ((object.metadata.name ?? '') === '') {
    throw badRequest(
      `the name of the object (${wanted} based on URL) was undeterminable: name must be provided`,
    );
  }
  agreeOnName(wanted, object);
}

/** 409: lost too many races. */
export function tooManyRaces(target: Target, name: string): Error {
  const { plural } = target.kind;
  return failure(
    409,
    'Conflict',
    `Operation cannot be fulfilled on ${plural} "${name}": too many concurrent changes to what it depends on; please try again`,
    { name, kind: plural },
  );
}
