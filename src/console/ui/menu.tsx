/** A button that opens a list of actions. */

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Button } from './button.tsx';
import { Icon, type IconName } from './icon.tsx';
import { moveFocus } from './roving.ts';

type MenuProps = {
  readonly label: string;
  readonly icon?: IconName;
  readonly variant?: 'quiet';
  readonly items: readonly {
    readonly label: string;
    readonly icon?: IconName | undefined;
    readonly danger?: boolean | undefined;
    readonly onSelect: () => void;
  }[];
};

export function Menu({ label, icon, variant, items }: MenuProps) {
  const [open, setOpen] = useState(false);
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const list = root.current?.querySelector<HTMLElement>('[role=menu]');
    if (!list) return;
    list.classList.toggle('from-left', list.getBoundingClientRect().left < 0);
    list.querySelector('button')?.focus();
    const closeIfOutside = ({ target }: Event) => {
      if (!root.current?.contains(target as Node)) setOpen(false);
    };
    document.addEventListener('pointerdown', closeIfOutside);
    return () => document.removeEventListener('pointerdown', closeIfOutside);
  }, [open]);
  // Focus the button before closing, so that a dialog opened by an item returns the focus to it.
  const close = () => {
    root.current?.querySelector('button')?.focus();
    setOpen(false);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Escape') event.preventDefault();
    if (event.key === 'Escape' || event.key === 'Tab') close();
    else moveFocus(event, ['ArrowUp', 'ArrowDown']);
  };
  return (
    <div class="menu" ref={root}>
      <Button
        icon={icon}
        variant={variant}
        aria-haspopup="menu"
        aria-expanded={open}
        onClick={() => setOpen(!open)}
      >
        <span class="menu-label">{label}</span>
        <Icon name="down" />
      </Button>
      {open && (
        <div role="menu" aria-label={label} onKeyDown={onKeyDown}>
          {items.map((item) => (
            <button
              key={item.label}
              type="button"
              role="menuitem"
              tabIndex={-1}
              class={item.danger ? 'danger' : undefined}
              onClick={() => {
                close();
                item.onSelect();
              }}
            >
              {item.icon && <Icon name={item.icon} />}
              {item.label}
            </button>
          ))}
        </div>
      )}
    </div>
  );
}
