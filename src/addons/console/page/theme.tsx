/**
 * The dark and the light theme. The system's setting counts until the user chooses one.
 */

import type { VNode } from 'preact';
import { Button } from './parts.tsx';
import { Shown, useShown } from './server.ts';

const system = matchMedia('(prefers-color-scheme: dark)');

/** Whether the dark theme is shown. */
export const isDark = new Shown(false);

function apply(): void {
  const name = localStorage.getItem('theme') ?? (system.matches ? 'dark' : 'light');
  document.documentElement.style.colorScheme = name;
  isDark.set(name === 'dark');
}

system.addEventListener('change', apply);
apply();

/** A button that switches between the dark and the light theme. */
export function ThemeButton(): VNode {
  const other = useShown(isDark) ? 'light' : 'dark';
  const change = (): void => {
    if (system.matches === (other === 'dark')) localStorage.removeItem('theme');
    else localStorage.setItem('theme', other);
    apply();
  };
  return (
    <Button aria-label={`Use the ${other} theme`} onClick={change}>
      {other === 'dark' ? 'Dark' : 'Light'}
    </Button>
  );
}
