// The buttons, the dialog and the task list of actions.
import { useEffect, useRef, useState } from "preact/hooks";
import { sentence } from "../ui/format";
import { Command, ExternalLink, Notice } from "../ui/parts";
import { type Action, asked, dismiss, type Field, initialValues, isHarmful, perform, start, tasks } from "./action";
import { Effects, useEffects } from "./Effects";

/** A dialog stays open this long, so that the user can correct input that the node refuses at once. */
const REFUSAL_MS = 1_500;

// The second click of a double click would repeat an action that has finished, or hit the button that has replaced it.
addEventListener(
  "click",
  (event) => {
    if (event.detail > 1 && event.target instanceof Element && event.target.closest("[data-action], form button")) {
      event.preventDefault();
      event.stopPropagation();
    }
  },
  { capture: true },
);

export function Button(props: { action: Action | false; style?: "primary" | "small" }) {
  const { action } = props;
  return (
    action && (
      <button
        type="button"
        class={props.style}
        data-action
        title={action.command(initialValues(action))}
        onClick={() => start(action)}
      >
        {action.label}
      </button>
    )
  );
}

export function Buttons(props: { actions: (Action | false)[]; style?: "small" }) {
  return (
    <>{props.actions.map((action) => action && <Button key={action.label} action={action} style={props.style} />)}</>
  );
}

function Input(props: { field: Field; value: string; onChange: (value: string) => void }) {
  const { field, value, onChange } = props;
  const id = `field-${field.name}`;
  if (field.kind === "check") {
    return (
      <label class="check">
        <input
          type="checkbox"
          name={field.name}
          checked={value !== ""}
          onChange={(event) => onChange(event.currentTarget.checked ? "on" : "")}
        />
        {field.label}
      </label>
    );
  }
  const common = {
    id,
    name: field.name,
    value,
    required: field.required,
    autocomplete: "off",
    spellcheck: false,
    onInput: (event: { currentTarget: { value: string } }) => onChange(event.currentTarget.value),
  };
  return (
    <div class="field">
      <label for={id}>{field.label}</label>
      {field.choices ? (
        <select {...common} onChange={common.onInput}>
          {field.choices.map(([choice, label]) => (
            <option key={choice} value={choice}>
              {label}
            </option>
          ))}
        </select>
      ) : field.kind === "lines" ? (
        <textarea {...common} rows={4} />
      ) : field.kind === "number" ? (
        <input {...common} type="number" min={0} />
      ) : (
        <input {...common} type="text" autocapitalize="off" />
      )}
      {field.hint && <small class="muted">{field.hint}</small>}
    </div>
  );
}

function Form(props: { action: Action }) {
  const { action } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const [values, setValues] = useState(initialValues(action));
  const [state, setState] = useState<{ busy?: boolean; error?: string }>({});
  useEffect(() => dialog.current?.showModal(), []);
  const trimmed = Object.fromEntries(
    (action.fields ?? []).map(({ name, kind }) => [
      name,
      (kind === "lines" ? values[name] : values[name]?.trim()) ?? "",
    ]),
  );
  const [plan, stillHolds] = useEffects(action, trimmed);
  const submit = async (event: Event) => {
    event.preventDefault();
    setState({ busy: true });
    const own = dialog.current;
    if (!(await stillHolds()) || !own?.open) {
      return setState({});
    }
    const timer = setTimeout(() => own.close(), REFUSAL_MS);
    const { id, error } = await perform(action, trimmed);
    clearTimeout(timer);
    if (error && own.open) {
      dismiss(id);
      setState({ error });
    } else {
      own.close();
    }
  };
  const onClose = () => {
    asked.value = asked.value === action ? undefined : asked.value;
  };
  return (
    <dialog ref={dialog} aria-labelledby="dialog-title" onClose={onClose}>
      <form onSubmit={submit}>
        <h2 id="dialog-title">{action.title}</h2>
        {action.fields?.map((field) => (
          <Input
            key={field.name}
            field={field}
            value={values[field.name] ?? ""}
            onChange={(value) => setValues((old) => ({ ...old, [field.name]: value }))}
          />
        ))}
        <Effects {...plan} />
        <Command text={action.command(values)} />
        {state.error && <Notice tone="bad">{sentence(state.error)}</Notice>}
        <footer class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            {state.busy ? "Close" : "Cancel"}
          </button>
          <button
            type="submit"
            class={plan.effects?.some(isHarmful) ? "danger" : "primary"}
            disabled={state.busy || !plan.effects}
          >
            {action.label}
          </button>
        </footer>
      </form>
    </dialog>
  );
}

export function Dialog() {
  return asked.value ? <Form key={asked.value.title} action={asked.value} /> : null;
}

export function Tasks() {
  return (
    <aside class="tasks" aria-label="Your actions" aria-live="polite">
      {tasks.value.map((task) => (
        <div
          key={task.id}
          class={`task ${{ running: "busy", done: "good", failed: "bad", cancelled: "off" }[task.state]}`}
          data-state={task.state}
        >
          <header>
            <strong>{task.title}</strong>
            <span class="state">{task.state === "running" ? "in progress" : task.state}</span>
            <button type="button" class="quiet small" aria-label="Dismiss" onClick={() => dismiss(task.id)}>
              ×
            </button>
          </header>
          {task.text && <p>{sentence(task.text)}</p>}
          {task.urls?.map((url) => (
            <ExternalLink key={url} url={url} />
          ))}
          {task.link && <a href={task.link[1]}>{task.link[0]}</a>}
          <Command text={task.command} />
        </div>
      ))}
    </aside>
  );
}
