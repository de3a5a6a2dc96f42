// Light or dark. The system decides until the user chooses.
import { effect, signal } from "@preact/signals";

const KEY = "stardust-theme";
const system = matchMedia("(prefers-color-scheme: dark)");

function chosen(): boolean {
  const stored = localStorage.getItem(KEY);
  return stored ? stored === "dark" : system.matches;
}

export const isDark = signal(chosen());

system.addEventListener("change", () => {
  isDark.value = chosen();
});

effect(() => {
  document.documentElement.dataset.theme = isDark.value ? "dark" : "light";
});

export function switchTheme(): void {
  if (isDark.value === system.matches) {
    localStorage.setItem(KEY, isDark.value ? "light" : "dark");
  } else {
    localStorage.removeItem(KEY);
  }
  isDark.value = chosen();
}

/** Returns a colour of the theme for a canvas, which cannot use CSS variables. */
export function color(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}
