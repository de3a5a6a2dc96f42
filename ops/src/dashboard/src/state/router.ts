// Each view has an address below /ui/.
import { signal } from "@preact/signals";

const ROOT = "/ui/";

function current(): string[] {
  try {
    return location.pathname.slice(ROOT.length).split("/").filter(Boolean).map(decodeURIComponent);
  } catch {
    return [location.pathname];
  }
}

/** The decoded segments of the address. */
export const route = signal(current());

export function href(...segments: (string | undefined)[]): string {
  return (
    ROOT +
    segments
      .filter(Boolean)
      .map((segment) => encodeURIComponent(segment ?? ""))
      .join("/")
  );
}

export function go(address: string): void {
  history.pushState(null, "", address);
  route.value = current();
  scrollTo(0, 0);
}

/** Opens an address after a request, unless the user has gone elsewhere meanwhile. */
export async function goAfter(request: Promise<unknown>, address: string): Promise<undefined> {
  const from = location.pathname;
  await request;
  if (location.pathname === from) {
    go(address);
  }
  return undefined;
}

addEventListener("popstate", () => {
  route.value = current();
});

addEventListener("click", (event) => {
  const link = event.target instanceof Element ? event.target.closest("a") : null;
  const address = link?.getAttribute("href");
  const modified = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey || event.button !== 0;
  if (address?.startsWith(ROOT) && !link?.target && !modified && !event.defaultPrevented) {
    event.preventDefault();
    go(address);
  }
});
