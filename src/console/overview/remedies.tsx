/** What to do about a cause, with the commands to copy and the patches to apply. */

import { signal } from '@preact/signals';
import type { ObjectPatch, Remedy } from '../../contracts/diagnostics.ts';
import { useCan } from '../api/access.ts';
import { Button } from '../ui/button.tsx';
import { Command } from '../ui/command.tsx';
import './overview.css';

/**
 * The patch under review. shell/frame.tsx shows its dialog, so that the dialog stays open even if
 * the problem disappears from the list.
 */
export const proposedPatch = signal<ObjectPatch>();

export function Remedies({ remedies }: { readonly remedies: readonly Remedy[] }) {
  if (remedies.length === 0) return null;
  return (
    <ul class="remedies" aria-label="Remedies">
      {remedies.map(({ text, command, patch }) => (
        <li key={`${text} ${command}`}>
          <span>{text}</span>
          {command && <Command text={command} />}
          {patch && <ReviewButton patch={patch} />}
        </li>
      ))}
    </ul>
  );
}

function ReviewButton({ patch }: { readonly patch: ObjectPatch }) {
  if (!useCan('patch', patch.object)) return null;
  return (
    <div class="row">
      <Button onClick={() => (proposedPatch.value = patch)}>Review and apply</Button>
    </div>
  );
}
