/**
 * All verbs on all kinds: dispatches by verb and subresource, and turns every error into a Status.
 */

import { KeyedMutex } from '../../lib/keyed-mutex.ts';
import { addressPool } from '../admission/allocator.ts';
import { admitConnection, choosePlugins } from '../admission/chain.ts';
import type { AdmissionPlugin, VerbRequest } from '../admission/types.ts';
import { convertAhead, convertingWatch } from '../custom/conversion.ts';
import {
  settingsOf,
  type VerbsOptions as VerbSettings,
  type VerbsComponents,
} from '../objects/context.ts';
import { bytesOf } from '../objects/versions.ts';
import { methodNotSupported, subjectOf, toApiError, writeRefused } from '../status.ts';
import type {
  ApiVerbs,
  DeleteOptions,
  GetOptions,
  ListAnswer,
  ListOptions,
  Patch,
  Target,
  WatchOptions,
} from '../types.ts';
import { applyObject } from './apply.ts';
import { createBinding } from './binding.ts';
import { BookmarkSchedule } from './bookmarks.ts';
import { createObject } from './create.ts';
import { deleteCollection, deleteObject } from './delete.ts';
import { createEviction } from './eviction.ts';
import { getComputed, getObject, listComputed } from './get.ts';
import { kindLookups } from './kind-lookups.ts';
import { listObjects } from './list.ts';
import { patchObject } from './patch.ts';
import { maybeReplacePreinstalled } from './replace-preinstalled.ts';
import { getScale, patchScale, updateScale } from './scale.ts';
import { createToken } from './token.ts';
import { updateObject, writtenPart } from './update.ts';
import { WakeQueue } from './wake-queue.ts';
import { type WatchRequest, watchObjects } from './watch.ts';

export type { VerbsComponents };

export type VerbsOptions = VerbSettings & {
  /** The admission plugins of features. Default: none. */
  readonly admission?: readonly AdmissionPlugin[];
};

/** Creates the verbs of one process over its store. Throws config-invalid for invalid options. */
export function createVerbs(components: VerbsComponents, options: VerbsOptions = {}): ApiVerbs {
  const settings = settingsOf(options);
  for (const cidr of settings.serviceCidrs) addressPool(cidr);
  const verbs = {
    ...components,
    settings,
    wakeQueue: new WakeQueue(components.clock),
    bookmarks: new BookmarkSchedule(components),
    plugins: choosePlugins(
      settings.enableAdmissionPlugins,
      settings.disableAdmissionPlugins,
      options.admission,
    ),
    quotaMutex: new KeyedMutex(),
    retryMutex: new KeyedMutex(),
    ...kindLookups(components),
  };
  return {
    get: (context, target, getOptions = {}) =>
      withApiErrors(get({ verbs, context, target }, getOptions)),
    list: (context, target, listOptions = {}) =>
      withApiErrors(list({ verbs, context, target }, listOptions)),
    watch: (context, target, watchOptions = {}) =>
      withApiErrors(watch({ verbs, context, target }, watchOptions)),
    create: (context, target, body) => runWrite(create, { verbs, context, target }, body),
    update: (context, target, body) => runWrite(update, { verbs, context, target }, body),
    patch: (context, target, document) => runWrite(patch, { verbs, context, target }, document),
    delete: (context, target, deleteOptions = {}) =>
      runWrite(remove, { verbs, context, target }, deleteOptions),
    connect: (context, target, connection) =>
      withApiErrors(admitConnection({ verbs, context, target, connection })),
    deleteCollection: (context, target, deleteOptions = {}, selection = {}) =>
      runWrite(removeCollection, { verbs, context, target }, { deleteOptions, selection }),
    bytesOf,
  };
}

async function get(request: VerbRequest, options: GetOptions) {
  const { target } = request;
  if (target.kind.computed !== undefined) return getComputed(request, options);
  switch (target.subresource) {
    case undefined:
    case 'status':
      return getObject(request, options);
    case 'scale':
      return getScale(request);
    default:
      if (writtenPart(target) !== undefined) return getObject(request, options);
      throw unsupportedVerb(target, 'get');
  }
}

function list(request: VerbRequest, options: ListOptions) {
  const read = request.target.kind.computed === undefined ? listObjects : listComputed;
  return convertItems(request, read(request, options));
}

async function watch(request: WatchRequest, options: WatchOptions) {
  const { target } = request;
  if (target.kind.computed !== undefined) throw unsupportedVerb(target, 'watch');
  return convertingWatch(request, await watchObjects(request, options));
}

async function create(request: VerbRequest, body: unknown) {
  const { target } = request;
  const { subresource, kind } = target;
  const on = subresource === undefined ? '' : `${kind.kind}/${subresource}`;
  switch (on) {
    case '':
      return maybeReplacePreinstalled(request, body) ?? createObject(request, body);
    case 'Pod/binding':
      return createBinding(request, body);
    case 'Pod/eviction':
      return createEviction(request, body);
    case 'ServiceAccount/token':
      return createToken(request, body);
    default:
      throw unsupportedVerb(target, 'create');
  }
}

async function update(request: VerbRequest, body: unknown) {
  if (request.target.subresource === 'scale') return updateScale(request, body);
  return updateObject(request, body);
}

async function patch(request: VerbRequest, document: Patch) {
  if (request.target.subresource === 'scale') return patchScale(request, document);
  if (document.type === 'apply') return applyObject(request, document);
  return patchObject(request, document);
}

async function remove(request: VerbRequest, options: DeleteOptions) {
  const { target } = request;
  if (target.subresource !== undefined) throw unsupportedVerb(target, 'delete');
  return deleteObject(request, options);
}

function removeCollection(
  request: VerbRequest,
  { deleteOptions, selection }: { deleteOptions: DeleteOptions; selection: ListOptions },
) {
  return convertItems(request, deleteCollection(request, deleteOptions, selection));
}

/** Converts the objects of a list that need a webhook to the requested version. */
async function convertItems(request: VerbRequest, work: Promise<ListAnswer>): Promise<ListAnswer> {
  const answer = await work;
  if (request.target.kind.custom !== undefined) await convertAhead(request, answer.items);
  return answer;
}

function unsupportedVerb(target: Target, verb: string): Error {
  const { subresource } = target;
  const what = subresource === undefined ? verb : `${verb} of ${subresource}`;
  return methodNotSupported(subjectOf(target), what);
}

/** Runs a writing verb, unless the target is read-only. */
function runWrite<Input, T>(
  verb: (request: VerbRequest, input: Input) => Promise<T>,
  request: VerbRequest,
  input: Input,
): Promise<T> {
  const refusal = writeRefused(request.target);
  return refusal === undefined ? withApiErrors(verb(request, input)) : Promise.reject(refusal);
}

function withApiErrors<T>(work: Promise<T>): Promise<T> {
  return work.catch((error: unknown) => {
    throw toApiError(error);
  });
}
