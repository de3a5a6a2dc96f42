// Keeps the cluster's state current. An event names a VM, and only that VM is requested again.
import { ApiError, get, messageOf, sleep } from "../api/client";
import { type Message, readEvents } from "../api/stream";
import { vmStatus } from "../ui/status";
import { activity, apply, connection, hosts, moves, problems, type Vm, vms } from "./cluster";
import { user } from "./user";

const TICK_MS = 100;
const RETRY_MS = 1_000;
const MOVING_MS = 300;
const UNSETTLED_MS = 1_500;
const IDLE_MS = 5_000;
const MAX_NAMES = 100;

/** A host reports an event before the cluster state has changed, for example when it removes a VM. */
const SECOND_LOOK_MS = 600;

/** A request is repeated after this many times its duration, so that a large cluster is asked less often. */
const PACE = { afterEvent: 10, idle: 100, idleIfSlow: 500 };
const SLOW_MS = 50;

/** A request that covers the whole cluster, and when it is due. */
class Paced {
  wanted = true;
  /** The response may have changed, but is not urgent. */
  outdated = false;
  private doneAt = Number.NEGATIVE_INFINITY;
  private tookMs = 0;

  constructor(
    private readonly shortestMs: number,
    private readonly idleMs: number,
  ) {}

  isDue(): boolean {
    const idlePace = this.tookMs > SLOW_MS ? PACE.idleIfSlow : PACE.idle;
    const pauseMs = this.wanted
      ? Math.max(this.shortestMs, Math.min(IDLE_MS, this.tookMs * PACE.afterEvent))
      : Math.max(this.outdated ? this.shortestMs : this.idleMs, Math.min(60_000, this.tookMs * idlePace));
    return performance.now() - this.doneAt >= pauseMs;
  }

  async run<T>(request: () => Promise<T>): Promise<T> {
    const startedAt = performance.now();
    this.wanted = false;
    this.outdated = false;
    try {
      return await request();
    } catch (error) {
      this.wanted = true;
      throw error;
    } finally {
      this.doneAt = performance.now();
      this.tookMs = this.doneAt - startedAt;
    }
  }
}

/** Such a VM changes without an event. */
function isUnsettled(vm: Vm): boolean {
  return (
    ["starting", "stopping", "outgoing"].includes(vm.state) || vm.health === "starting" || vm.operation !== undefined
  );
}

/** Returns the names and states of the VMs that the list of problems is likely to mention. */
function troubledVms(): string {
  return [...vms.value.values()]
    .filter((vm) => vmStatus(vm).tone === "bad" || vm.state === "unknown")
    .map((vm) => `${vm.name} ${vm.state}`)
    .sort()
    .join();
}

function report(error: unknown): void {
  const failure = error instanceof ApiError ? error : new ApiError(messageOf(error), 500);
  const state = failure.status === 0 ? "unreachable" : failure.kind === "no_majority" ? "no-majority" : "refused";
  connection.value = { state, message: failure.message };
}

class Follower {
  private readonly everything = new Paced(0, IDLE_MS);
  private readonly checks = new Paced(1_000, 3 * IDLE_MS);
  private readonly changed = new Set<string>();
  private refreshedAt = 0;
  private announcement: number | undefined;

  constructor(private readonly stop: AbortSignal) {}

  start(): void {
    void this.repeat(() => this.refresh());
    void this.repeat(() => this.listen());
    void this.repeat(() => this.check());
  }

  private async repeat(step: () => Promise<void>): Promise<void> {
    while (!this.stop.aborted) {
      try {
        await step();
        await sleep(TICK_MS);
      } catch (error) {
        if (!this.stop.aborted) {
          report(error);
          this.everything.wanted = true;
        }
        await sleep(RETRY_MS);
      }
    }
  }

  private async listen(): Promise<void> {
    let isFirst = true;
    try {
      await readEvents(this.stop, (message) => {
        this.onMessage(message, isFirst);
        isFirst = false;
      });
    } catch (error) {
      // Without a stream, as when the node serves too many, the periodic requests still update the page.
      if (error instanceof ApiError && error.status === 0) {
        throw error;
      }
      await sleep(IDLE_MS);
    }
    await sleep(RETRY_MS);
  }

  /** @param isFirst whether the stream has just opened, so that earlier events were missed */
  private onMessage(message: Message, isFirst: boolean): void {
    if (message.name === "message") {
      const { kind, name = "" } = message.data;
      if (kind === "vm" || vms.value.has(name)) {
        this.changed.add(name);
        setTimeout(() => this.changed.add(name), SECOND_LOOK_MS);
      } else if (kind === "host" || kind === "cluster") {
        this.everything.wanted = true;
        this.checks.wanted = true;
      } else {
        // A request may change a host.
        setTimeout(() => this.changed.add(""), SECOND_LOOK_MS);
      }
    } else if (isFirst || message.name === "gap") {
      this.everything.wanted = true;
      this.checks.wanted = true;
    } else {
      return;
    }
    // In a large cluster some VM changes all the time, and the checks ask every host.
    this.checks.outdated = true;
    this.announcement ??= setTimeout(() => {
      this.announcement = undefined;
      activity.value++;
    }, SECOND_LOOK_MS);
  }

  private async refresh(): Promise<void> {
    user.value ??= await get("/whoami");
    const names = this.dueNames();
    this.everything.wanted ||= names.length > MAX_NAMES;
    if (this.everything.isDue()) {
      this.changed.clear();
      this.applyUnlessStopped(await this.everything.run(() => get("/overview")), undefined);
    } else if (names.length > 0 && hosts.value) {
      const vm = names.slice(0, MAX_NAMES);
      for (const name of vm) {
        this.changed.delete(name);
      }
      this.applyUnlessStopped(await get("/overview", { vm }), vm);
    }
  }

  private applyUnlessStopped(...update: Parameters<typeof apply>): void {
    this.refreshedAt = performance.now();
    if (!this.stop.aborted) {
      const before = troubledVms();
      apply(...update);
      this.checks.wanted ||= troubledVms() !== before;
    }
  }

  /** Returns the VMs to request. The empty name requests only the hosts and the moves. */
  private dueNames(): string[] {
    const sinceMs = performance.now() - this.refreshedAt;
    const names = new Set(this.changed);
    if (sinceMs >= MOVING_MS || names.size > 0) {
      for (const move of moves.value) {
        names.add(move.vm);
      }
    }
    if (sinceMs >= UNSETTLED_MS && sinceMs < UNSETTLED_MS + 2 * TICK_MS) {
      for (const vm of [...vms.value.values()].filter(isUnsettled).slice(0, MAX_NAMES / 2)) {
        names.add(vm.name);
      }
    }
    return sinceMs >= IDLE_MS ? [...names, ""] : [...names];
  }

  private async check(): Promise<void> {
    if (hosts.value && this.checks.isDue()) {
      const found = await this.checks.run(() => get("/problems"));
      if (!this.stop.aborted) {
        problems.value = found;
      }
    }
  }
}

/** Follows the cluster until the returned function is called. A hidden tab costs the node nothing. */
export function follow(): () => void {
  let running = new AbortController();
  const restart = () => {
    running.abort();
    running = new AbortController();
    if (!document.hidden) {
      new Follower(running.signal).start();
    }
  };
  document.addEventListener("visibilitychange", restart);
  restart();
  return () => {
    document.removeEventListener("visibilitychange", restart);
    running.abort();
  };
}
