// Reads server-sent events. EventSource cannot send a bearer token.
import { ApiError, type Schemas, send } from "./client";

/** An idle stream has a status message every five seconds. */
const SILENCE_MS = 12_000;

export type Message = { name: "message"; data: Schemas["UpkeepEvent"] } | { name: "status" | "gap" };

/** Passes on each new message. Returns if `stop` is aborted or the node closes the stream, and fails otherwise. */
export async function readEvents(stop: AbortSignal, onMessage: (message: Message) => void): Promise<void> {
  const request = new AbortController();
  const abort = () => request.abort();
  stop.addEventListener("abort", abort);
  let timer = setTimeout(abort, SILENCE_MS);
  try {
    const response = await send("/events/stream", {}, { signal: request.signal });
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    let pending = "";
    for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
      clearTimeout(timer);
      timer = setTimeout(abort, SILENCE_MS);
      const blocks = (pending + part.value).split("\n\n");
      pending = blocks.pop() ?? "";
      for (const block of blocks) {
        const field = (name: string) =>
          block
            .split("\n")
            .find((line) => line.startsWith(`${name}: `))
            ?.slice(name.length + 2);
        onMessage({ name: field("event"), data: JSON.parse(field("data") ?? "{}") } as Message);
      }
    }
  } catch (error) {
    if (!stop.aborted) {
      throw error instanceof ApiError ? error : new ApiError("the node does not respond", 0);
    }
  } finally {
    clearTimeout(timer);
    stop.removeEventListener("abort", abort);
  }
}
