// The session's token. It is never in a cookie, which the browser would also send to guests' ports on the same host.
import { signal } from "@preact/signals";

const KEY = "stardust-session";

export const token = signal(sessionStorage.getItem(KEY));

/** Why the last session ended or did not start, or empty. */
export const signInProblem = signal("");

// A new tab gets the token from an open one, so that it never has to be stored on disk.
const tabs = new BroadcastChannel(KEY);
tabs.onmessage = ({ data }: MessageEvent<{ asks?: true; ended?: true; token?: string }>) => {
  if (data.asks && token.value) {
    tabs.postMessage({ token: token.value });
  } else if (data.token && !token.value && !signInProblem.value) {
    startSession(data.token);
  } else if (data.ended) {
    endSession("");
  }
};

export function askOtherTabs(): void {
  tabs.postMessage({ asks: true });
}

export function startSession(value: string): void {
  sessionStorage.setItem(KEY, value);
  signInProblem.value = "";
  token.value = value;
}

export function endSession(why: string): void {
  sessionStorage.removeItem(KEY);
  signInProblem.value = why;
  token.value = null;
}

export function endSessionInAllTabs(): void {
  tabs.postMessage({ ended: true });
  endSession("");
}
