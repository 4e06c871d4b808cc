/** Tabs. The children are the panel of the selected one. */

import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import { moveFocus } from './roving.ts';

type TabsProps<Id extends string> = {
  readonly label: string;
  readonly tabs: readonly { readonly id: Id; readonly label: string }[];
  readonly selected: string;
  readonly onSelect: (id: Id) => void;
  readonly children?: ComponentChildren;
};

/**
 * Arrow keys only move the focus, and Enter selects, because showing a panel may start a terminal.
 */
export function Tabs<Id extends string>(props: TabsProps<Id>) {
  const { label, tabs, selected, onSelect, children } = props;
  const prefix = useId();
  return (
    <div class="tabs">
      <div
        role="tablist"
        aria-label={label}
        onKeyDown={(event) => moveFocus(event, ['ArrowLeft', 'ArrowRight'])}
      >
        {tabs.map((tab) => (
          <button
            key={tab.id}
            type="button"
            role="tab"
            id={`${prefix}-tab-${tab.id}`}
            aria-selected={tab.id === selected}
            aria-controls={`${prefix}-panel`}
            tabIndex={tab.id === selected ? 0 : -1}
            onClick={() => onSelect(tab.id)}
          >
            {tab.label}
          </button>
        ))}
      </div>
      <div role="tabpanel" id={`${prefix}-panel`} aria-labelledby={`${prefix}-tab-${selected}`}>
        {children}
      </div>
    </div>
  );
}
