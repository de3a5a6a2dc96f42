// The end of a VM's log, which grows as the guest prints.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { fromBase64 } from "../api/bytes";
import { ApiError, get, messageOf, sleep } from "../api/client";
import { cli, sentence } from "../ui/format";
import { Card, Command, Empty, Loading, Notice } from "../ui/parts";

const KEPT_CHARACTERS = 200_000;
const POLL_MS = 1_000;

/** A time after all output, whose offset is therefore the end of the log. */
const NEVER_MS = 8e15;

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are the characters to remove.
const CONTROLS = /\x1b(\[[0-?]*[ -/]*[@-~]|][^\x07\x1b\n]*\x07?|[ -/]*[0-~])|[\x00-\x08\x0b-\x1f\x7f]/g;

async function endOfLog(vm: string): Promise<number> {
  try {
    return (await get("/vms/{vm}/logs/offset", { vm, sinceMs: NEVER_MS })).next;
  } catch (error) {
    if (error instanceof ApiError && error.status === 412) {
      return 0; // The log of an older version has no timestamps.
    }
    throw error;
  }
}

function useLog(vm: string) {
  const [log, setLog] = useState<{ text?: string; error?: string }>({});
  useEffect(() => {
    let stopped = false;
    const follow = async () => {
      const decoder = new TextDecoder();
      let offset: number | undefined;
      let text = "";
      while (!stopped) {
        let more = false;
        try {
          offset ??= Math.max(0, (await endOfLog(vm)) - KEPT_CHARACTERS);
          const part: { data?: string; next: number; more: boolean } = await get("/vms/{vm}/logs", { vm, offset });
          const data = fromBase64(part.data);
          // After a rotation, the node responds with the start of the new log.
          text = ((part.next - data.length < offset ? "" : text) + decoder.decode(data, { stream: true })).slice(
            -KEPT_CHARACTERS,
          );
          ({ next: offset, more } = part);
          setLog((old) => (old.text === text && !old.error ? old : { text }));
        } catch (error) {
          setLog((old) => ({ ...old, error: messageOf(error) }));
        }
        do {
          await sleep(more ? 50 : POLL_MS);
        } while (document.hidden && !stopped);
      }
    };
    void follow();
    return () => {
      stopped = true;
    };
  }, [vm]);
  return log;
}

export function Logs({ vm }: { vm: string }) {
  const { text, error } = useLog(vm);
  const box = useRef<HTMLElement>(null);
  const follows = useRef(true);
  useLayoutEffect(() => {
    if (follows.current && text) {
      box.current?.scrollTo(0, box.current.scrollHeight);
    }
  }, [text]);
  const onScroll = ({ currentTarget: own }: { currentTarget: HTMLElement }) => {
    follows.current = own.scrollHeight - own.scrollTop - own.clientHeight < 30;
  };
  return (
    <Card title="Logs" actions={<Command text={cli("logs", "-f", vm)} />}>
      {error && <Notice tone="bad">{sentence(error)}</Notice>}
      {text ? (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the log.
        <section ref={box} class="screen log" tabIndex={0} aria-label="Log" onScroll={onScroll}>
          {text.replace(CONTROLS, "")}
        </section>
      ) : text === "" ? (
        <Empty title="No output yet">The output of the guest and its command appears here.</Empty>
      ) : (
        !error && <Loading />
      )}
    </Card>
  );
}
