import { useEffect, useRef, useState } from "preact/hooks";
import { get, messageOf } from "../api/client";
import type { Vm } from "../state/cluster";
import { useData } from "../state/data";
import { cli, sentence } from "../ui/format";
import { Card, Command, Empty, Loaded, Notice } from "../ui/parts";

type Mode = "shell" | "console";

function Screen(props: { vm: string; mode: Mode; onEnd: (why: string) => void }) {
  const box = useRef<HTMLDivElement>(null);
  const { vm, mode, onEnd } = props;
  useEffect(() => {
    const stop = new AbortController();
    // The terminal is as large as the rest of the page, so it is loaded on demand.
    import("./terminal")
      .then(({ run }) => (box.current && !stop.signal.aborted ? run(box.current, vm, mode, stop.signal) : ""))
      .catch(messageOf)
      .then((why) => why && !stop.signal.aborted && onEnd(why));
    return () => stop.abort();
  }, [vm, mode, onEnd]);
  return (
    <div class="screen shell">
      <div ref={box} />
    </div>
  );
}

function Session(props: { vm: string; hasAgent: boolean }) {
  const [mode, setMode] = useState<Mode>(props.hasAgent ? "shell" : "console");
  const [ended, setEnded] = useState("");
  const [attempt, setAttempt] = useState(0);
  const connect = (next: Mode) => {
    setMode(next);
    setEnded("");
    setAttempt(attempt + 1);
  };
  const choice = (value: Mode, label: string) => (
    <button type="button" class="small" aria-pressed={mode === value} onClick={() => connect(value)}>
      {label}
    </button>
  );
  const actions = (
    <>
      <Command text={mode === "shell" ? cli("exec", "-it", props.vm, "sh") : cli("console", props.vm)} />
      <div class="segments">
        {choice("shell", "Shell")}
        {choice("console", "Console")}
      </div>
    </>
  );
  return (
    <Card title="Terminal" actions={actions}>
      {ended && (
        <Notice tone="warn">
          {sentence(ended)}{" "}
          <button type="button" class="link" onClick={() => connect(mode)}>
            Connect again
          </button>
        </Notice>
      )}
      <Screen key={attempt} vm={props.vm} mode={mode} onEnd={setEnded} />
      <p class="muted pointer">Press Ctrl-] to move the focus out of the terminal.</p>
    </Card>
  );
}

export function TerminalView({ vm }: { vm: Vm }) {
  const details = useData(vm.name, () => get("/vms/{vm}", { vm: vm.name }));
  if (["stopped", "ended", "failed", "lost"].includes(vm.state)) {
    return (
      <Card>
        <Empty title={`${vm.name} is not running`}>Start the VM to get a terminal.</Empty>
      </Card>
    );
  }
  // A command wakes a sleeping VM.
  return (
    <Loaded data={details}>
      {(found) => <Session vm={vm.name} hasAgent={!!found.ready || !!found.command || vm.state === "sleeping"} />}
    </Loaded>
  );
}
