/** The buttons for the selected rows of a table. */

import { useCan } from '../api/access.ts';
import { collectionPath, kindOf } from '../api/discovery.ts';
import { hasCode, messageOf } from '../api/errors.ts';
import { acceptAs } from '../api/live.ts';
import { request } from '../api/request.ts';
import type { KindRef, KubeObject, ObjectRef } from '../api/types.ts';
import { Button } from '../ui/button.tsx';
import { confirm } from '../ui/dialog.tsx';
import { pageHref } from '../ui/location.ts';
import { toast } from '../ui/toast.tsx';
import { consequenceOf, deleteObject } from './actions/delete.ts';
import { useTask } from './common/task.tsx';
import { counted } from './common/values.ts';

type BulkActionsProps = { readonly selected: ObjectRef[]; readonly onDone: () => void };
type Scope = KindRef & { readonly namespace: string | undefined };

const NAMES_SHOWN_MAX = 10;

const nameOf = ({ namespace, name }: { namespace?: string | undefined; name: string }) =>
  namespace ? `${namespace}/${name}` : name;

/** `selected` is not empty, and of one kind. */
export function BulkActions({ selected, onDone }: BulkActionsProps) {
  const { apiVersion, kind, namespace: first } = selected[0] as ObjectRef;
  const namespace = selected.every((one) => one.namespace === first) ? first : undefined;
  const scope = { apiVersion, kind, namespace };
  const mayDelete = useCan('delete', scope) && kindOf(scope)?.verbs.includes('delete');
  const task = useTask();
  const remove = () =>
    deleteAll(selected, scope, onDone).catch((error: unknown) => toast(messageOf(error), 'error'));
  return (
    <>
      {kind === 'Pod' && apiVersion === 'v1' && (
        <a class="button" href={pageHref('logs', { pods: selected.map(nameOf).join(',') })}>
          Logs
        </a>
      )}
      {mayDelete && (
        <Button icon="trash" busy={task.busy} onClick={() => task.run(remove)}>
          Delete
        </Button>
      )}
    </>
  );
}

async function deleteAll(selected: ObjectRef[], scope: Scope, onDone: () => void): Promise<void> {
  // Read the uids before asking, so that the confirmation applies only to these objects and not to
  // later ones with the same names.
  const { items } = await request<{ items: KubeObject[] }>(collectionPath(scope, scope.namespace), {
    accept: acceptAs('PartialObjectMetadataList'),
  });
  const uids = new Map(items.map(({ metadata }) => [nameOf(metadata), metadata.uid]));
  const title = `Delete ${counted(selected.length, `${scope.kind} object`)}`;
  const body = [abridged(selected.map(nameOf), ', '), consequenceOf(scope)].map((text) => (
    <p key={text}>{text}</p>
  ));
  if (!(await confirm({ title, body, action: 'Delete', danger: true }))) return;
  const failures: string[] = [];
  for (const ref of selected.filter((one) => uids.has(nameOf(one)))) {
    await deleteObject(ref, uids.get(nameOf(ref))).catch((error: unknown) => {
      if (!hasCode(error, 404)) failures.push(`${nameOf(ref)}: ${messageOf(error)}`);
    });
  }
  if (failures.length > 0) throw new Error(`Not deleted: ${abridged(failures, '; ')}`);
  toast(`Deleting ${counted(selected.length, 'object')}.`);
  onDone();
}

function abridged(texts: readonly string[], separator: string): string {
  const more = texts.length - NAMES_SHOWN_MAX;
  return `${texts.slice(0, NAMES_SHOWN_MAX).join(separator)}${more > 0 ? ` and ${more} more` : ''}`;
}
