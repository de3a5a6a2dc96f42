// The CPU and memory of a VM or a host over time.
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { Schemas } from "../api/client";
import { useData } from "../state/data";
import { color, isDark } from "../state/theme";
import { mib } from "./format";
import { Card, Empty, Loaded } from "./parts";

type History = Schemas["DashboardHistory"];
type Point = Schemas["DashboardPoint"];
type Line = { label: string; value: (point: Point) => number };

const HEIGHT = 170;
const RANGES: [string, number][] = [
  ["15 min", 900],
  ["1 h", 3_600],
  ["24 h", 86_400],
];
const COLORS = ["busy", "warn"];

/** A pause of several steps becomes a gap. A migration skips fewer, so its line continues. */
function columns(history: History, lines: Line[]): uPlot.AlignedData {
  const times: number[] = [];
  const values = lines.map((): (number | null)[] => []);
  const add = (timeS: number, point?: Point) => {
    times.push(timeS);
    lines.forEach((line, index) => {
      values[index]?.push(point ? line.value(point) : null);
    });
  };
  for (const point of history.points) {
    const last = times.at(-1) ?? point.timeS;
    if (point.timeS - last > history.stepS + 60) {
      add(last + 1);
    }
    add(point.timeS, point);
  }
  return [times, ...values];
}

/** Returns the first point on each new host. */
function arrivals(history: History): Point[] {
  return history.points.filter((point, index) => index > 0 && point.host !== history.points[index - 1]?.host);
}

function markArrivals(plot: uPlot, history: History): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.strokeStyle = ctx.fillStyle = color("muted");
  ctx.lineWidth = devicePixelRatio;
  ctx.font = `${11 * devicePixelRatio}px system-ui, sans-serif`;
  ctx.setLineDash([4, 4]);
  ctx.textBaseline = "bottom";
  let freeFrom = 0;
  for (const point of arrivals(history)) {
    const x = plot.valToPos(point.timeS, "x", true);
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    const label = `to ${point.host}`;
    const width = ctx.measureText(label).width;
    const left = Math.min(x - width / 2, bbox.left + bbox.width - width);
    if (left > freeFrom) {
      ctx.textAlign = "left";
      ctx.fillText(label, left, bbox.top - 2);
      freeFrom = left + width + 8;
    }
  }
  ctx.restore();
}

function clock(timeS: number, withSeconds: boolean): string {
  return new Date(timeS * 1_000).toTimeString().slice(0, withSeconds ? 8 : 5);
}

/** @param props.least the lowest top of the scale, so that noise does not fill the plot */
function Plot(props: {
  title: string;
  history: History;
  lines: Line[];
  format: (value: number) => string;
  least: number;
}) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  const dark = isDark.value;
  // A canvas takes the theme's colours only when it is created.
  useEffect(() => {
    const element = box.current;
    if (!element) {
      return;
    }
    const { lines, format, history } = latest.current;
    const axis = { stroke: color("muted"), font: "11px system-ui, sans-serif", ticks: { show: false } };
    const options: uPlot.Options = {
      width: element.clientWidth,
      height: HEIGHT,
      padding: [18, 8, 0, 0],
      cursor: { y: false, drag: { x: false }, sync: { key: "load" } },
      scales: { y: { range: (_, __, max) => [0, Math.max(latest.current.least, max * 1.1)] } },
      axes: [
        {
          ...axis,
          size: 30,
          gap: 8,
          space: 70,
          grid: { show: false },
          values: (_, ticks, __, ___, step) => ticks.map((tick) => clock(tick, step < 60)),
        },
        { ...axis, size: 64, grid: { stroke: color("line"), width: 1 }, values: (_, ticks) => ticks.map(format) },
      ],
      series: [
        { label: "at", value: (own, timeS) => clock(timeS ?? own.data[0].at(-1) ?? 0, true) },
        ...lines.map((line, index): uPlot.Series => {
          const stroke = color(COLORS[index] ?? "busy");
          return {
            label: line.label,
            stroke,
            width: 1.5,
            fill: index === 0 ? `${stroke}22` : undefined,
            points: { show: (own) => own.data[0].length < 3 },
            value: (own, value, series, at) => format((at === null ? own.data[series]?.at(-1) : value) ?? 0),
          };
        }),
      ],
      hooks: { draw: [(own) => markArrivals(own, latest.current.history)] },
    };
    const created = new uPlot(options, columns(history, lines), element);
    plot.current = created;
    const sizes = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height: HEIGHT }));
    sizes.observe(element);
    return () => {
      sizes.disconnect();
      created.destroy();
    };
  }, [dark]);
  useEffect(() => plot.current?.setData(columns(props.history, latest.current.lines)), [props.history]);
  return (
    <figure class="plot" data-hosts={[...new Set(props.history.points.map((point) => point.host))].join(" ")}>
      <figcaption>{props.title}</figcaption>
      <div ref={box} />
    </figure>
  );
}

export function Plots(props: { name: string; ofHost?: boolean; load: (seconds: number) => Promise<History> }) {
  const [seconds, setSeconds] = useState(3_600);
  const history = useData(`${props.name} ${seconds}`, () => props.load(seconds), 5_000);
  const cpu: Line[] = [
    { label: "used", value: (point) => point.cpuMillicores / 1_000 },
    { label: props.ofHost ? "VMs waiting" : "waiting", value: (point) => point.waitingMillicores / 1_000 },
  ];
  const memory: Line[] = props.ofHost
    ? [{ label: "VMs and workers", value: (point) => point.memoryMib }]
    : [
        { label: "private", value: (point) => point.memoryMib },
        { label: "shared", value: (point) => point.sharedMib },
      ];
  const ranges = (
    <div class="segments">
      {RANGES.map(([label, length]) => (
        <button
          key={label}
          type="button"
          class="small"
          aria-pressed={length === seconds}
          onClick={() => setSeconds(length)}
        >
          {label}
        </button>
      ))}
    </div>
  );
  return (
    <Card title="Load" actions={ranges}>
      <Loaded data={history}>
        {(found) => (
          <>
            {found.points.length === 0 ? (
              <Empty title="No measurements in this period">
                A host measures itself and its running VMs every ten seconds.
              </Empty>
            ) : (
              <div class="columns">
                <Plot
                  title="CPU, in cores"
                  history={found}
                  lines={cpu}
                  format={(cores) => cores.toFixed(2)}
                  least={0.1}
                />
                <Plot title="Memory" history={found} lines={memory} format={mib} least={16} />
              </div>
            )}
            {found.silent.length > 0 && (
              <p class="muted">
                Measurements may be missing, because these hosts are down or run an older version:{" "}
                {found.silent.join(", ")}.
              </p>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
