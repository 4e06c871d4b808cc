/** The filters of a kind's table. They live in the address, and apply when the typing pauses. */

import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { Checkbox, TextField } from '../ui/fields.tsx';
import { useParam } from '../ui/location.ts';

const TEXT_PAUSE_MS = 100;
/**
 * Selectors wait longer: each change causes a list request, and a half-typed selector is invalid.
 */
const SELECTOR_PAUSE_MS = 500;

export function Filters({ kind, hasWide }: { readonly kind: string; readonly hasWide: boolean }) {
  const [wide, setWide] = useParam('wide');
  const field = kind === 'Pod' ? 'status.phase!=Running' : 'metadata.name=web';
  return (
    <search class="toolbar filters">
      <Filter param="text" label="Text" placeholder="words, !without" pauseMs={TEXT_PAUSE_MS} />
      <Filter
        param="labels"
        label="Labels"
        placeholder="app=web,tier!=db"
        pauseMs={SELECTOR_PAUSE_MS}
      />
      <Filter param="fields" label="Fields" placeholder={field} pauseMs={SELECTOR_PAUSE_MS} />
      {hasWide && (
        <Checkbox label="Wide" checked={wide !== ''} onValue={(on) => setWide(on ? 'true' : '')} />
      )}
    </search>
  );
}

function Filter(props: {
  readonly param: string;
  readonly label: string;
  readonly placeholder: string;
  readonly pauseMs: number;
}) {
  const [applied, apply] = useParam(props.param);
  const [typed, setTyped] = useState(applied);
  useLayoutEffect(() => setTyped(applied), [applied]);
  useEffect(() => {
    if (typed === applied) return;
    const { pathname } = location;
    // The user may have followed a link meanwhile.
    const timer = setTimeout(() => location.pathname === pathname && apply(typed), props.pauseMs);
    return () => clearTimeout(timer);
  }, [typed, applied]);
  return (
    <TextField
      type="search"
      label={props.label}
      placeholder={props.placeholder}
      value={typed}
      onValue={setTyped}
      onKeyDown={(event) => event.key === 'Enter' && apply(typed)}
    />
  );
}
