// The data of one view.
import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError, messageOf } from "../api/client";
import { activity } from "./cluster";

const PERIOD_MS = 10_000;
const RETRY_MS = 3_000;
const MAX_PAUSE_MS = 60_000;

/** A slow request waits this many times its duration before it is repeated. */
const PACE = 10;

export type Data<T> = { value?: T; error?: string };

/**
 * Loads data, and loads it again after events and periodically. While the node is unreachable, the last value stays.
 *
 * @param key identifies the data; a change discards the value
 * @param periodMs for data that is loaded only periodically, whatever happens
 */
export function useData<T>(key: string, load: () => Promise<T>, periodMs?: number): Data<T> {
  const [state, setState] = useState<Data<T> & { key: string }>({ key });
  const latest = useRef(load);
  latest.current = load;
  useEffect(() => {
    let stopped = false;
    let seen = Number.NaN;
    let doneAt = Number.NEGATIVE_INFINITY;
    let tookMs = 0;
    let failed = false;
    let timer: number;
    const look = async () => {
      const sinceMs = performance.now() - doneAt;
      const wanted =
        (!periodMs && seen !== activity.peek()) || sinceMs >= (failed ? RETRY_MS : (periodMs ?? PERIOD_MS));
      if (wanted && sinceMs >= Math.min(MAX_PAUSE_MS, Math.max(0, tookMs - 300) * PACE) && !document.hidden) {
        const startedAt = performance.now();
        seen = activity.peek();
        try {
          const value = await latest.current();
          setState((old) => (stopped ? old : { key, value }));
          tookMs = performance.now() - startedAt;
          failed = false;
        } catch (error) {
          failed = true;
          const keeps =
            !(error instanceof ApiError) || error.status === 0 || error.status >= 500 || error.kind === "no_majority";
          setState((old) =>
            stopped ? old : { key, value: keeps && old.key === key ? old.value : undefined, error: messageOf(error) },
          );
        }
        doneAt = performance.now();
      }
      timer = stopped ? 0 : setTimeout(look, 250);
    };
    void look();
    return () => {
      stopped = true;
      clearTimeout(timer);
    };
  }, [key, periodMs]);
  return state.key === key ? state : {};
}
