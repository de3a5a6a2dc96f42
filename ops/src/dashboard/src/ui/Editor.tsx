// An editor for a deployment file that marks the lines with errors.
import { useRef } from "preact/hooks";

export type FileError = { line: number; column: number; message: string };

/** Reads the node's lines of the form FILE:LINE:COLUMN: MESSAGE. Any other line has the line number 0. */
export function parseErrors(message: string, file: string): FileError[] {
  return message.split("\n").map((text) => {
    const found = text.startsWith(`${file}:`) ? /^(\d+):(\d+): (.*)/.exec(text.slice(file.length + 1)) : null;
    return { line: Number(found?.[1] ?? 0), column: Number(found?.[2] ?? 0), message: found?.[3] ?? text };
  });
}

export function Editor(props: { text: string; errors: FileError[]; onInput: (text: string) => void }) {
  const area = useRef<HTMLTextAreaElement>(null);
  const lines = props.text.split("\n");
  const marked = new Set(props.errors.map((error) => error.line));
  const rows = Math.max(14, lines.length + 1);
  const select = (error: FileError) => {
    const start = lines.slice(0, error.line - 1).reduce((length, line) => length + line.length + 1, 0);
    area.current?.focus();
    area.current?.setSelectionRange(start + error.column - 1, start + (lines[error.line - 1]?.length ?? 0));
  };
  return (
    <>
      {props.errors.length > 0 && (
        <div class="notice bad" role="alert">
          <ul class="file-errors">
            {props.errors.map((error) => (
              <li key={`${error.line} ${error.message}`}>
                {error.line > 0 && (
                  <button type="button" class="link" onClick={() => select(error)}>
                    Line {error.line}
                  </button>
                )}{" "}
                {error.message}
              </li>
            ))}
          </ul>
        </div>
      )}
      <div class="editor">
        <div class="sheet">
          <ol aria-hidden="true">
            {lines
              .map((_, index) => index + 1)
              .map((line) => (
                <li key={line} class={marked.has(line) ? "wrong" : undefined}>
                  {line}
                </li>
              ))}
          </ol>
          <textarea
            ref={area}
            aria-label="Deployment file"
            aria-invalid={props.errors.length > 0}
            rows={rows}
            wrap="off"
            spellcheck={false}
            autocapitalize="off"
            value={props.text}
            onInput={(event) => props.onInput(event.currentTarget.value)}
          />
        </div>
      </div>
    </>
  );
}
