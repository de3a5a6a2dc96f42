// Everything that changes the cluster is an Action, so that each change shows its command and its outcome.
import { signal } from "@preact/signals";
import { ApiError, type Effect, messageOf, type Schemas } from "../api/client";
import { activity } from "../state/cluster";

export type Values = Record<string, string>;

export type Field = {
  name: string;
  label: string;
  kind?: "text" | "lines" | "number" | "check";
  /** The label for each value of a list to choose from. */
  choices?: [value: string, label: string][];
  initial?: string;
  hint?: string;
  required?: boolean;
};

type Link = [label: string, address: string];

export type Action = {
  /** The text of its button. */
  label: string;
  title: string;
  command: (values: Values) => string;
  /** Returns a note about the result, if there is one. */
  run: (values: Values, progress: (text: string) => void) => Promise<string | undefined>;
  fields?: Field[];
  /** The dry run of its request. The user must confirm an action that loses data or interrupts a guest. */
  effects?: (values: Values) => Promise<Effect[]>;
  /** The page of the object that it creates. */
  link?: (values: Values) => Link;
  /** The URLs of the deployment that it creates. */
  urls?: (values: Values) => Promise<string[]>;
  /** Whether the user must read the result, so that it stays until it is dismissed. */
  reports?: boolean;
};

export type Task = {
  id: number;
  title: string;
  command: string;
  state: "running" | "done" | "failed" | "cancelled";
  text?: string;
  link?: Link;
  urls?: string[];
};

const DONE_LIFE_MS = 8_000;

/** The action whose dialog is open. */
export const asked = signal<Action | undefined>(undefined);
export const tasks = signal<Task[]>([]);
let lastId = 0;

/** Wraps a request whose response needs no note. */
export async function silently(request: Promise<unknown>): Promise<undefined> {
  await request;
  return undefined;
}

/** Returns a note if a text refers to the secret of a copied bind mount. A browser cannot compare the copy with its source. */
export function noteOnCopies(references: string): string | undefined {
  return /\.file\.\S*-[0-9a-f]{4}@/.test(references)
    ? "The bound files of the project are copies from the last deploy, and may be old. Deploy again to refresh them."
    : undefined;
}

export function percentOf(job: Schemas["ApiJobState"]): string {
  return job.total ? `${Math.floor((100 * (job.done ?? 0)) / job.total)}%` : "";
}

export function initialValues(action: Action): Values {
  return Object.fromEntries(
    (action.fields ?? []).map((field) => [field.name, field.initial ?? field.choices?.[0]?.[0] ?? ""]),
  );
}

export function isHarmful(effect: Effect): boolean {
  return ["deletes", "replaces", "stops", "restarts"].includes(effect.action);
}

/** The titles of the actions whose first dry run is in progress. */
const checking = new Set<string>();

/** A dry run that fails opens the dialog, which shows the reason. */
async function needsDialog({ title, fields, effects }: Action): Promise<boolean> {
  if (fields || !effects) {
    return !!fields;
  }
  checking.add(title);
  try {
    return (await effects({})).some(isHarmful);
  } catch {
    return true;
  } finally {
    checking.delete(title);
  }
}

/** Does nothing if an action without a dialog is still in progress from an earlier start. */
export async function start(action: Action): Promise<void> {
  if (checking.has(action.title)) {
    return;
  }
  if (await needsDialog(action)) {
    asked.value = action;
  } else if (!tasks.value.some((task) => task.state === "running" && task.title === action.title)) {
    await perform(action, {});
  }
}

export function dismiss(id: number): void {
  tasks.value = tasks.value.filter((task) => task.id !== id);
}

/** Runs an action without asking. Returns the id of its task, and the message if it has failed. */
export async function perform(action: Action, values: Values): Promise<{ id: number; error?: string }> {
  const id = ++lastId;
  const update = (change: Partial<Task>) => {
    tasks.value = tasks.value.map((task) => (task.id === id ? { ...task, ...change } : task));
  };
  tasks.value = [...tasks.value, { id, title: action.title, command: action.command(values), state: "running" }];
  try {
    const text = await action.run(values, (text) => update({ text }));
    // The action has succeeded even if its URLs cannot be loaded. The linked page has them too.
    const urls = await action.urls?.(values).catch(() => undefined);
    update({ state: "done", text, link: action.link?.(values), urls });
    if (!action.reports) {
      setTimeout(() => dismiss(id), DONE_LIFE_MS);
    }
    return { id };
  } catch (error) {
    if (error instanceof ApiError && error.kind === "cancelled") {
      update({ state: "cancelled", text: error.message });
      return { id };
    }
    update({ state: "failed", text: messageOf(error) });
    return { id, error: messageOf(error) };
  } finally {
    activity.value++;
  }
}
