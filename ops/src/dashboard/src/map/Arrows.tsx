// Arrows from each moving VM to its place on the target, and the flight of a tile that has arrived.
import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { vms } from "../state/cluster";
import type { Mark } from "./HostBox";

const MAX_ARROWS = 40;
const FLIGHT_MS = 700;

type Area = RefObject<HTMLElement | null>;

function find(area: HTMLElement, attribute: string, name: string): HTMLElement | null {
  return area.querySelector(`[data-${attribute}="${CSS.escape(name)}"]`);
}

/** Returns a curve between the facing edges of two tiles. */
function curve(area: DOMRect, from: DOMRect, to: DOMRect): string {
  const point = (x: number, y: number) => `${Math.round(x - area.x)} ${Math.round(y - area.y)}`;
  if (to.x > from.right || to.right < from.x) {
    const [x1, x2] = to.x > from.x ? [from.right, to.x - 3] : [from.x, to.right + 3];
    const [y1, y2] = [from.y + from.height / 2, to.y + to.height / 2];
    return `M${point(x1, y1)}C${point((x1 + x2) / 2, y1)} ${point((x1 + x2) / 2, y2)} ${point(x2, y2)}`;
  }
  const [x1, x2] = [from.x + from.width / 2, to.x + to.width / 2];
  const [y1, y2] = to.y > from.y ? [from.bottom, to.y - 3] : [from.y, to.bottom + 3];
  return `M${point(x1, y1)}C${point(x1, (y1 + y2) / 2)} ${point(x2, (y1 + y2) / 2)} ${point(x2, y2)}`;
}

/** Lets the tile of a VM that has changed its host fly there from the old one. */
function useFlights(area: Area): void {
  const before = useRef(vms.peek());
  const now = vms.value;
  useEffect(() => {
    const moved = [...now.values()].filter((vm) => (before.current.get(vm.name)?.host ?? vm.host) !== vm.host);
    for (const vm of matchMedia("(prefers-reduced-motion)").matches ? [] : moved.slice(0, MAX_ARROWS)) {
      const tile = area.current && find(area.current, "vm", vm.name);
      const source = area.current && find(area.current, "host", before.current.get(vm.name)?.host ?? "");
      const from = source?.querySelector(".tiles")?.getBoundingClientRect();
      if (tile && from) {
        const to = tile.getBoundingClientRect();
        const start = `translate(${from.x - to.x}px, ${from.y - to.y}px)`;
        tile.animate({ transform: [start, "none"], zIndex: [2, 2] }, { duration: FLIGHT_MS, easing: "ease-in-out" });
      }
    }
    before.current = now;
  }, [now, area]);
}

export function Arrows(props: { area: Area; marks: Mark[]; planned: boolean }) {
  const [curves, setCurves] = useState("");
  useFlights(props.area);
  useEffect(() => {
    const area = props.area.current;
    if (!area) {
      return;
    }
    const draw = () => {
      const found = props.marks
        .filter((mark) => mark.to)
        .slice(0, MAX_ARROWS)
        .flatMap((mark) => {
          const [from, to] = [find(area, "vm", mark.vm), find(area, "outline", mark.vm)];
          return from && to
            ? [curve(area.getBoundingClientRect(), from.getBoundingClientRect(), to.getBoundingClientRect())]
            : [];
        });
      setCurves(found.join("|"));
    };
    // An observer also reports the first size.
    const sizes = new ResizeObserver(draw);
    sizes.observe(area);
    return () => sizes.disconnect();
  }, [props.area, props.marks]);
  return (
    <svg class={props.planned ? "arrows" : "arrows flowing"} aria-hidden="true">
      <marker id="arrowhead" viewBox="0 0 8 8" refX="6" refY="4" markerWidth="4.5" markerHeight="4.5" orient="auto">
        <polygon points="0,0 8,4 0,8" />
      </marker>
      {curves
        .split("|")
        .filter(Boolean)
        .map((path) => (
          <path key={path} d={path} marker-end="url(#arrowhead)" />
        ))}
    </svg>
  );
}
