// Who is signed in. The page only hides actions: the node decides what is allowed.
import { signal } from "@preact/signals";
import { messageOf, type Schemas, send } from "../api/client";
import { endSession, startSession } from "../api/session";

export const user = signal<Schemas["TokensToken"] | undefined>(undefined);

export function isAdministrator(): boolean {
  return user.value?.role === "administrator";
}

export function isOperator(): boolean {
  return user.value?.role === "operator" || isAdministrator();
}

/** Exchanges a ticket or a token for a session. */
export async function signIn(credential: string): Promise<void> {
  // Editors and shells save tokens with a byte order mark or a line end.
  const clean = credential.trim();
  if (!/^[!-~]+$/.test(clean)) {
    endSession("this is not a token: paste one line, without spaces");
    return;
  }
  try {
    const response = await send(
      "/sign-in/sessions",
      {},
      { method: "POST", headers: { Authorization: `Bearer ${clean}` } },
    );
    const session: Schemas["DashboardCredential"] = await response.json();
    startSession(session.token);
  } catch (error) {
    endSession(messageOf(error).replace(/: pass the node's token file.*/s, ": check that you copied all of it"));
  }
}
