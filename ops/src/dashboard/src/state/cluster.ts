// What the page knows about the cluster.
import { batch, signal } from "@preact/signals";
import { get, type Schemas } from "../api/client";

export type Host = Schemas["DashboardHost"];
export type Vm = Schemas["DashboardVm"];
export type Move = Schemas["DashboardMove"];

export type Connection = { state: "connecting" | "live" | "unreachable" | "no-majority" | "refused"; message?: string };

const KEPT_ARRIVALS = 4;
const ARRIVAL_LIFE_MS = 60_000;

export const connection = signal<Connection>({ state: "connecting" });
export const nodeName = signal("");

/** Undefined until the first response. */
export const hosts = signal<Host[] | undefined>(undefined);

/** An entry keeps its identity until it changes, which lets the map skip unchanged hosts. */
export const vms = signal(new Map<string, Vm>());
export const moves = signal<Move[]>([]);

/** The moves that have just finished, newest first. */
export const arrivals = signal<Move[]>([]);
export const problems = signal<Schemas["ChecksFinding"][] | undefined>(undefined);

/** Increases when something has happened, so that views load their data again. */
export const activity = signal(0);

function same(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

/** @param asked the VMs that the overview covers; undefined for all */
export function apply(overview: Schemas["DashboardOverview"], asked: string[] | undefined): void {
  const before = vms.value;
  const next = asked ? new Map(before) : new Map<string, Vm>();
  for (const name of asked ?? []) {
    next.delete(name);
  }
  let changed = false;
  const arrived: string[] = [];
  for (const vm of overview.vms) {
    const old = before.get(vm.name);
    const kept = old && same(old, vm) ? old : vm;
    next.set(vm.name, kept);
    changed ||= kept !== old;
    if (old && old.host !== vm.host) {
      arrived.push(vm.name);
    }
  }
  batch(() => {
    nodeName.value = overview.node;
    vms.value = changed || next.size !== before.size ? next : before;
    hosts.value = same(hosts.value, overview.hosts) ? hosts.value : overview.hosts;
    moves.value = same(moves.value, overview.moves) ? moves.value : overview.moves;
    connection.value = { state: overview.majority ? "live" : "no-majority" };
  });
  for (const vm of arrived.slice(0, KEPT_ARRIVALS)) {
    // The VM may have been removed since, and then there is nothing to show.
    showArrival(vm).catch(() => {});
  }
}

async function showArrival(vm: string): Promise<void> {
  const { move } = await get("/vms/{vm}/last-move", { vm });
  if (move) {
    arrivals.value = [move, ...arrivals.value.filter((other) => other.vm !== vm)].slice(0, KEPT_ARRIVALS);
    setTimeout(() => dismissArrival(move), ARRIVAL_LIFE_MS);
  }
}

export function dismissArrival(move: Move): void {
  arrivals.value = arrivals.value.filter((other) => other !== move);
}

export function forget(): void {
  batch(() => {
    connection.value = { state: "connecting" };
    hosts.value = undefined;
    vms.value = new Map();
    moves.value = [];
    arrivals.value = [];
    problems.value = undefined;
  });
}
