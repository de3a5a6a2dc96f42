import { useState } from "preact/hooks";
import { signInProblem } from "../api/session";
import { signIn } from "../state/user";
import { sentence } from "../ui/format";
import { Command, Notice } from "../ui/parts";

export function SignIn() {
  const [text, setText] = useState("");
  const submit = (event: Event) => {
    event.preventDefault();
    void signIn(text);
  };
  return (
    <main class="sign-in">
      <form class="card" onSubmit={submit}>
        <div class="brand">
          <img src="/ui/assets/icon.svg" alt="" />
          <h1>Sign in to Stardust</h1>
        </div>
        {signInProblem.value && <Notice tone="bad">{sentence(signInProblem.value)}</Notice>}
        <p>This command prints a link that signs you in:</p>
        <Command text="stardust ui" />
        <div class="field">
          <label for="token">Or paste a token</label>
          <input
            id="token"
            type="password"
            autocomplete="off"
            required
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
          />
        </div>
        <button type="submit" class="primary">
          Sign in
        </button>
      </form>
    </main>
  );
}
