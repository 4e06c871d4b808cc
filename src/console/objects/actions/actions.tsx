/** The buttons in an object's header: those that fit its kind and that the user may use. */

import type { ComponentType } from 'preact';
import { useState } from 'preact/hooks';
import { useCan } from '../../api/access.ts';
import { kindOf } from '../../api/discovery.ts';
import { messageOf } from '../../api/errors.ts';
import { refOf } from '../../api/refs.ts';
import type { KubeObject } from '../../api/types.ts';
import { Button } from '../../ui/button.tsx';
import { listHref, navigate } from '../../ui/location.ts';
import { site, siteHref } from '../../ui/routes.ts';
import { toast } from '../../ui/toast.tsx';
import { groupKindOf, valueAt } from '../common/values.ts';
import { ActionDialog, type ActionProps } from './action-dialog.tsx';
import { consequenceOf, deleteObject } from './delete.ts';
import { DrainDialog } from './drain-dialog.tsx';
import { patch, restart, setCordoned } from './patches.ts';
import { RollbackDialog } from './rollback-dialog.tsx';
import { ScaleDialog } from './scale-dialog.tsx';

const ROLLED_OUT = new Set(['Deployment.apps', 'StatefulSet.apps', 'DaemonSet.apps']);

export function Actions({ object }: { readonly object: KubeObject }) {
  const [open, setOpen] = useState<{ Dialog: ComponentType<ActionProps> }>();
  const subject = refOf(object);
  const kind = kindOf(subject);
  const mayPatch = useCan('patch', subject);
  const mayScale = useCan('patch', subject, 'scale') && kind?.subresources.includes('scale');
  const mayDelete = useCan('delete', subject) && kind?.verbs.includes('delete');
  const mayEvict = useCan('create', { apiVersion: 'v1', kind: 'Pod' }, 'eviction');
  const rollsOut = mayPatch && ROLLED_OUT.has(groupKindOf(object));
  const paused = valueAt(object, 'spec.paused') === true;
  const cordons = mayPatch && groupKindOf(object) === 'Node';
  const cordoned = valueAt(object, 'spec.unschedulable') === true;
  const opens = (Dialog: ComponentType<ActionProps>) => () => setOpen({ Dialog });
  const report = (done: Promise<void>, state: string) =>
    done.then(
      () => toast(`${subject.kind} ${subject.name} is ${state}.`),
      (error: unknown) => toast(messageOf(error), 'error'),
    );
  const resume = () => report(patch(object, { body: { spec: { paused: null } } }), 'resumed');
  const toggleCordon = () =>
    report(setCordoned(object, !cordoned), cordoned ? 'uncordoned' : 'cordoned');
  return (
    <>
      {groupKindOf(object) === 'Site.skein.io' && <OpenSite object={object} />}
      {mayScale && <Button onClick={opens(ScaleDialog)}>Scale</Button>}
      {/* A paused Deployment accepts a restart or rollback but does not roll it out. */}
      {rollsOut && paused && (
        <Button icon="play" onClick={resume}>
          Resume
        </Button>
      )}
      {rollsOut && !paused && (
        <>
          <Button icon="refresh" onClick={opens(RestartDialog)}>
            Restart
          </Button>
          <Button icon="undo" onClick={opens(RollbackDialog)}>
            Roll back
          </Button>
        </>
      )}
      {cordons && <Button onClick={toggleCordon}>{cordoned ? 'Uncordon' : 'Cordon'}</Button>}
      {cordons && mayEvict && <Button onClick={opens(DrainDialog)}>Drain</Button>}
      {mayDelete && (
        <Button icon="trash" onClick={opens(DeleteDialog)}>
          Delete
        </Button>
      )}
      {open && <open.Dialog object={object} onClose={() => setOpen(undefined)} />}
    </>
  );
}

/** A link to the console of a fleet's site. Hidden if this console itself already shows a site. */
function OpenSite({ object }: { readonly object: KubeObject }) {
  if (!useCan('get', refOf(object), 'proxy') || site !== undefined) return null;
  return (
    <a class="button primary" href={siteHref(object.metadata.name)}>
      Open its console
    </a>
  );
}

function RestartDialog(props: ActionProps) {
  const { object } = props;
  const act = () => restart(object).then(() => `${object.metadata.name} is restarting.`);
  return (
    <ActionDialog {...props} verb="Restart" act={act}>
      {valueAt(object, 'spec.updateStrategy.type') === 'OnDelete'
        ? 'The update strategy is OnDelete: each pod is replaced only when you delete it.'
        : 'All pods are replaced, as in a roll-out.'}
    </ActionDialog>
  );
}

function DeleteDialog(props: ActionProps) {
  const { object } = props;
  const { name, namespace, uid } = object.metadata;
  const act = async () => {
    await deleteObject(refOf(object), uid);
    navigate(listHref(object, { namespace }));
    return `${object.kind} ${name} is being deleted.`;
  };
  return (
    <ActionDialog {...props} danger verb="Delete" act={act}>
      {consequenceOf(object)}
    </ActionDialog>
  );
}
