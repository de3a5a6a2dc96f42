// The actions on hosts, and those that move many VMs.
import { finished, get, post, remove, type Schemas, sleep } from "../api/client";
import type { Host } from "../state/cluster";
import { go, href } from "../state/router";
import { cli, count } from "../ui/format";
import { type Action, silently } from "./action";

export function drain(host: string, allowRestart: boolean): Action {
  return {
    label: "Drain",
    title: `Drain ${host}`,
    command: () => cli("drain", host, allowRestart && "--allow-restart", "--watch"),
    run: async (_, progress) => {
      let state = await post("/nodes/{host}/drain", { host }, { allowRestart: allowRestart || undefined });
      for (;;) {
        const left = [...(state.vms ?? []), ...(state.volumes ?? [])];
        const moving = left.filter((each) => each.state !== "stays" && each.state !== "rests");
        if (moving.length === 0) {
          if (left.length > 0) {
            throw new Error(
              `${host} is drained, but not empty:\n${left.map((each) => `${each.name}: ${each.reason}`).join("\n")}`,
            );
          }
          return `${host} is empty.`;
        }
        const stuck = moving.filter((each) => each.state === "stuck").map((each) => `\n${each.name}: ${each.reason}`);
        progress(`${moving.length} left to move${stuck.join("")}`);
        await sleep(700);
        state = await get("/nodes/{host}/drain", { host });
      }
    },
  };
}

export function ready(host: string): Action {
  return {
    label: "Accept VMs",
    title: `Let ${host} accept VMs again`,
    command: () => cli("node", "ready", host),
    run: () => silently(remove("/nodes/{host}/drain", { host })),
  };
}

export function label(host: string): Action {
  return {
    label: "Set label",
    title: `Set a label of ${host}`,
    fields: [
      { name: "key", label: "Label", initial: "zone", required: true },
      { name: "value", label: "Value", hint: "An empty value removes the label." },
    ],
    command: ({ key, value }) => cli("node", "label", host, `${key}=${value}`),
    run: ({ key = "", value = "" }) => silently(post("/nodes/{host}/labels", { host }, { labels: { [key]: value } })),
  };
}

export function removeHost(host: Host): Action {
  return {
    label: "Remove",
    title: `Remove ${host.name} from the cluster`,
    warning: "Do this only for a host that is permanently lost. It can never rejoin with its present data.",
    fields: [{ name: "force", label: "Also remove its VMs and volumes, with their data", kind: "check" }],
    command: ({ force }) => cli("node", "rm", !!force && "--force", host.name),
    run: async ({ force }) => {
      await remove("/nodes/{host}", { host: host.name, force: !!force });
      go(href("hosts"));
      return undefined;
    },
  };
}

export const rebalance: Action = {
  label: "Rebalance",
  title: "Rebalance the cluster",
  command: () => cli("rebalance"),
  run: async () => {
    const { moves = [] } = await finished<Schemas["UpkeepBalance"]>(post("/rebalance", {}));
    const failed = moves.filter((move) => move.failure);
    if (failed.length > 0) {
      throw new Error(failed.map((move) => `${move.name}: ${move.failure}`).join("\n"));
    }
    return `Moved ${count(moves.length, "VM")}.`;
  },
};
