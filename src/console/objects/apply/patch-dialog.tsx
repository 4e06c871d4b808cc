/** Lets the user review and apply the patch that a diagnosis proposes as a remedy. */

import '../objects.css';
import { useEffect, useState } from 'preact/hooks';
import type { ObjectPatch } from '../../../contracts/diagnostics.ts';
import { messageOf } from '../../api/errors.ts';
import { toast } from '../../ui/toast.tsx';
import { type Reviewed, reviewChange } from './changes.ts';
import { ChangesDialog } from './changes-dialog.tsx';

/**
 * Shows nothing until the dry run has answered. If the dry run fails, shows the error as a toast.
 */
export function PatchDialog(props: { readonly patch: ObjectPatch; readonly onClose: () => void }) {
  const { patch, onClose } = props;
  const [reviewed, setReviewed] = useState<Reviewed>();
  useEffect(() => {
    reviewChange(patch).then(setReviewed, (error: unknown) => {
      toast(messageOf(error), 'error');
      onClose();
    });
  }, [patch]);
  if (reviewed === undefined) return null;
  return <ChangesDialog changes={[reviewed]} onApplied={onClose} onClose={onClose} />;
}
