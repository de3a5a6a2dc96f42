// The actions that snapshot, restore and clone whole deployments.
import { dryRun, finished, get, post, remove, type Schemas } from "../api/client";
import { href } from "../state/router";
import { cli, count, option } from "../ui/format";
import { type Action, type Field, silently, type Values } from "./action";
import { following, type Plan } from "./deployments";

export type Snapshot = Schemas["DeploymentSnapshotsSnapshot"];
export type Schedule = Schemas["DeploymentSnapshotsSchedule"];

const NO_MEMORY: Field = {
  name: "noMemory",
  label: "Save only disks and volumes, as after a power cut",
  kind: "check",
};

function duration(name: string, label: string, none: string, times: [seconds: number, label: string][]): Field {
  return { name, label, choices: [["", none], ...times.map(([s, text]): [string, string] => [String(s), text])] };
}

function seconds(value: string | undefined): string | undefined {
  return value ? `${value}s` : undefined;
}

function numberOf(value: string | undefined): number | undefined {
  return value ? Number(value) : undefined;
}

export function createSnapshot(deployment: string): Action {
  return {
    label: "Snapshot",
    title: `Create a snapshot of ${deployment}`,
    fields: [{ name: "message", label: "Description" }, NO_MEMORY],
    command: ({ message, noMemory }) =>
      cli("deployment", "snapshot", deployment, option("--message", message), !!noMemory && "--no-memory"),
    run: async ({ message, noMemory }) => {
      const request = { message: message || undefined, memory: !noMemory };
      const { name, notes = [] } = await finished<Snapshot>(
        post("/deployments/{deployment}/snapshots", { deployment }, request),
      );
      return [`Created ${name}.`, ...notes].join("\n");
    },
  };
}

/** Returns an interval exactly, in the largest unit that divides it. */
export function interval(total: number): string {
  const units = { day: 86_400, hour: 3_600, minute: 60 };
  const [unit, size] = Object.entries(units).find(([, each]) => total % each === 0) ?? ["second", 1];
  return count(total / size, unit);
}

export function schedule(deployment: string, current: Schedule | undefined): Action {
  const { everyS = 86_400, keep = 7, memory = true } = current ?? {};
  const intervals = [...new Set([3_600, 21_600, 86_400, everyS])].sort((one, other) => one - other);
  return {
    label: "Schedule",
    title: `Take snapshots of ${deployment} regularly`,
    fields: [
      {
        ...duration(
          "every",
          "Interval",
          "never",
          intervals.map((each) => [each, interval(each)]),
        ),
        initial: String(everyS),
        hint: current ? undefined : `${deployment} has no schedule yet.`,
      },
      { name: "keep", label: "Snapshots to keep", kind: "number", initial: String(keep) },
      { ...NO_MEMORY, initial: memory ? "" : "on" },
    ],
    command: ({ every, keep, noMemory }) =>
      cli(
        ["deployment", "schedule", deployment],
        option("--every", seconds(every) ?? "never"),
        option("--keep", keep),
        !!noMemory && "--no-memory",
      ),
    run: ({ every, keep, noMemory }) =>
      silently(
        post(
          "/deployments/{deployment}/snapshot-schedule",
          { deployment },
          { everyS: Number(every), keep: numberOf(keep), memory: !noMemory },
        ),
      ),
  };
}

/** Clones a snapshot, or the running deployment if there is no number. */
export function clone(deployment: string, snapshot?: number): Action {
  const source = snapshot ? `${deployment}@${snapshot}` : deployment;
  return {
    label: "Clone",
    title: `Clone ${source}`,
    reports: true,
    link: ({ name }) => [`Open ${name}`, href("deployments", name)],
    urls: async ({ name = "" }) =>
      (await get("/deployments/{deployment}/urls", { deployment: name })).flatMap((route) => route.url ?? []),
    fields: [
      { name: "name", label: "Name of the clone", initial: `${deployment}-copy`, required: true },
      duration("ttl", "Remove it with its volumes after", "never", [
        [3_600, "1 hour"],
        [86_400, "1 day"],
        [604_800, "1 week"],
      ]),
      duration("idle", "Put it to sleep when it is idle for", "never", [
        [600, "10 minutes"],
        [3_600, "1 hour"],
      ]),
      { name: "noMemory", label: "Boot the VMs from their disks", kind: "check" },
      { name: "egress", label: "Let it reach the outside, with the original's credentials", kind: "check" },
      { name: "publicUrls", label: "Serve its URLs without a key, with the original's data", kind: "check" },
    ],
    command: ({ name, ttl, idle, noMemory, egress, publicUrls }) =>
      cli(
        ["deployment", "clone", source, name || "NAME"],
        option("--ttl", seconds(ttl)),
        option("--idle-timeout", seconds(idle)),
        !!noMemory && "--no-memory",
        !!egress && "--allow-egress",
        !!publicUrls && "--public",
      ),
    run: async ({ name = "", ttl, idle, noMemory, egress, publicUrls }, progress) => {
      const request = {
        name,
        snapshot,
        ttlS: numberOf(ttl),
        idleS: numberOf(idle),
        memory: !noMemory,
        egress: !!egress,
        publicUrls: publicUrls ? true : undefined,
      };
      const { news } = await finished<Plan>(
        post("/deployments/{deployment}/clone", { deployment }, request),
        (_, plan) => progress(plan?.news?.at(-1) ?? ""),
      );
      return news?.join("\n");
    },
  };
}

export function restore({ name, deployment = "", number }: Snapshot): Action {
  const request = ({ forget }: Values) => ({ snapshot: number, forget: !!forget });
  return {
    label: "Restore",
    title: `Restore ${deployment} to ${name}`,
    fields: [{ name: "forget", label: "Discard the current state instead of saving it (--forget)", kind: "check" }],
    command: ({ forget }) => cli("deployment", "restore", deployment, name, !!forget && "--forget"),
    effects: (values) => dryRun.post("/deployments/{deployment}/restore", { deployment }, request(values)),
    run: following(deployment, (values) => post("/deployments/{deployment}/restore", { deployment }, request(values))),
  };
}

export function removeSnapshot({ name, deployment = "", number }: Snapshot): Action {
  const params = { deployment, number: String(number) };
  return {
    label: "Remove",
    title: `Remove snapshot ${name}`,
    command: () => cli("deployment", "rm", name),
    effects: () => dryRun.remove("/deployments/{deployment}/snapshots/{number}", params),
    run: () => silently(remove("/deployments/{deployment}/snapshots/{number}", params)),
  };
}
