import { useState } from "preact/hooks";
import { type Action, silently, type Values } from "../actions/action";
import { dryRun, get, post, remove, type Schemas } from "../api/client";
import { cli, option, time } from "../ui/format";
import { Badge, Command, Notice } from "../ui/parts";
import { ListPage } from "./ListPage";

const DAY_S = 86_400;

function list(text = ""): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}

function grantsOf({ ports, domains, registries, nat, containers }: Values): Schemas["Grants"] {
  return {
    ports: list(ports),
    domains: domains ? list(domains) : undefined,
    registries: list(registries),
    nat: !!nat,
    containers: !!containers,
  };
}

function optionsOf(grants: Schemas["Grants"] | undefined): string[] {
  const each = (name: string, values: string[] = []) => values.flatMap((value) => [name, value]);
  return [
    ...each("--allow-ports", grants?.ports),
    ...each("--allow-domain", grants?.domains),
    ...each("--allow-registry", grants?.registries),
    ...each("--allow-dir", grants?.directories),
    ...each("--allow-bridge", grants?.bridges),
    ...(grants?.nat ? ["--allow-nat"] : []),
    ...(grants?.containers ? ["--allow-containers"] : []),
  ];
}

function create(onCreated: (token: Schemas["TokensCreated"]) => void): Action {
  return {
    label: "Create",
    title: "Create a token",
    fields: [
      { name: "name", label: "Name", required: true },
      {
        name: "role",
        label: "Role",
        choices: [
          ["viewer", "viewer: lists and watches"],
          ["operator", "operator: also runs and deploys"],
          ["administrator", "administrator: may do everything"],
        ],
      },
      {
        name: "days",
        label: "Days until it expires",
        kind: "number",
        initial: "90",
        hint: "Leave it empty for a token that never expires.",
      },
      { name: "prefix", label: "Limit it to names that start with" },
      { name: "ports", label: "Ports that an operator may publish", hint: "For example, 8000-8099." },
      { name: "domains", label: "Domains that an operator may route", hint: "For example, shop.example.org." },
      { name: "registries", label: "Registries that an operator may use", hint: "For example, docker.io." },
      { name: "nat", label: "An operator may use NAT, which reaches the host", kind: "check" },
      { name: "containers", label: "An operator may run containers", kind: "check" },
    ],
    command: (values) =>
      cli(
        "token",
        "create",
        values.name || "NAME",
        option("--role", values.role),
        option("--prefix", values.prefix),
        option("--expires", values.days && `${values.days}d`),
        optionsOf(grantsOf(values)),
      ),
    run: async (values) => {
      const { name = "", days, prefix } = values;
      const role = values.role as Schemas["TokensCreate"]["role"];
      const grants = optionsOf(grantsOf(values)).length > 0 ? grantsOf(values) : undefined;
      onCreated(
        await post(
          "/tokens",
          {},
          { name, role, grants, prefix: prefix || undefined, seconds: days ? Number(days) * DAY_S : undefined },
        ),
      );
      return undefined;
    },
  };
}

export function Tokens() {
  const [created, setCreated] = useState<Schemas["TokensCreated"] | undefined>(undefined);
  return (
    <ListPage
      title="Tokens"
      load={() => get("/tokens")}
      create={create(setCreated)}
      empty={{
        title: "No named tokens",
        text: "Give each person and program a token of its own. Tokens need TLS.",
        command: "stardust token create ann --role operator",
      }}
      columns={[
        ["Role", (token) => token.role],
        ["Limits", (token) => [...option("--prefix", token.prefix), ...optionsOf(token.grants)].join(" "), "text"],
        ["Created by", (token) => token.createdBy],
        [
          "Expires",
          (token) => (token.expired ? <Badge tone="bad" label="expired" /> : time(token.expires) || "never"),
          "time",
        ],
      ]}
      actions={(token) => [
        {
          label: "Revoke",
          title: `Revoke token ${token}`,
          effects: () => dryRun.remove("/tokens/{token}", { token }),
          command: () => cli("token", "revoke", token),
          run: () => silently(remove("/tokens/{token}", { token })),
        },
      ]}
    >
      {created && (
        <Notice tone="good">
          <p>
            This is the token of <b>{created.name}</b>. Copy it now, because it is not shown again.
          </p>
          <Command text={created.token ?? ""} />
          <p>To use it in a shell:</p>
          <Command text={cli("login", "HOST", option("--fingerprint", created.fingerprint))} />
        </Notice>
      )}
    </ListPage>
  );
}
