import { Button, Buttons } from "../actions/ActionUi";
import { clone } from "../actions/deploymentSnapshots";
import { actionsOf, removeDeployment, rollBack, rollouts } from "../actions/deployments";
import { get, type Schemas } from "../api/client";
import { useData } from "../state/data";
import { href } from "../state/router";
import { isOperator, user } from "../state/user";
import { byName, count, mib, sentence, time } from "../ui/format";
import { Badge, Card, Empty, Link, Loaded, Loading, Meter, Notice, Page, Tabs } from "../ui/parts";
import { type Tone, vmStatus } from "../ui/status";
import { Table } from "../ui/Table";
import { DeployForm } from "./DeployForm";
import { DeploymentSnapshots } from "./DeploymentSnapshots";
import { DeploymentUrls } from "./DeploymentUrls";
import { EventList } from "./EventList";
import { Missing } from "./Missing";

type Summary = Schemas["DeploymentsSummary"];
type Details = Schemas["DeploymentsDetails"];
type Version = Schemas["DeploymentsVersion"];

const BUSY_PERIOD_MS = 2_000;

const STATE_TONES: Record<NonNullable<Summary["state"]>, Tone> = {
  ready: "good",
  updating: "busy",
  degraded: "warn",
  failed: "bad",
  stopped: "off",
};

const OUTCOME_TONES: Record<NonNullable<Version["outcome"]>, Tone> = {
  deployed: "good",
  updating: "busy",
  failed: "bad",
  "rolled back": "warn",
  replaced: "off",
};

const PROGRESS_TITLES: Record<NonNullable<Summary["status"]>, string> = {
  updating: "Update in progress",
  "rolling back": "Rollback in progress",
  halted: "Deploy halted",
  held: "Update held",
  restoring: "Restore in progress",
  "restore failed": "Restore failed",
};

function statusOf({ state }: Summary): { label: string; tone: Tone } {
  return state ? { label: state, tone: STATE_TONES[state] } : { label: "unknown", tone: "warn" };
}

function originOf({ cloneOf, copyOf, confined }: Summary): string | undefined {
  return confined ? `confined copy of ${copyOf}` : cloneOf && `clone of ${cloneOf}`;
}

function leadOf(summary: Summary): string {
  const { vms, memoryMib, expires } = summary;
  return [count(vms, "VM"), mib(memoryMib), originOf(summary), expires && `expires ${time(expires)}`]
    .filter(Boolean)
    .join(" · ");
}

function example(): string {
  const prefix = user.value?.prefix;
  return `name: ${prefix ?? ""}web
${prefix ? "prefix: true\n" : ""}vms:
  - name: web
    count: 2
    image: busybox
    memory: 128MiB
    command: [httpd, -f, -p, "80"]
`;
}

export function DeployView() {
  return (
    <Page
      title="Deploy"
      parent={["Deployments", href("deployments")]}
      lead="Write or open a deployment file, or open a Compose project. You see the plan before anything changes."
    >
      <DeployForm text={example()} file="deployment.yaml" />
    </Page>
  );
}

/** Lists the removed deployments that their snapshots can restore. */
function RemovedDeployments({ existing }: { existing: Summary[] }) {
  const snapshots = useData("deployment-snapshots", () => get("/deployment-snapshots")).value ?? [];
  const rows = [...new Set(snapshots.map((snapshot) => snapshot.deployment))]
    .filter((name) => !existing.some((each) => each.name === name))
    .map((name) => ({ name, its: snapshots.filter((snapshot) => snapshot.deployment === name) }));
  return rows.length === 0 ? null : (
    <Card title="Removed deployments with snapshots">
      <Table
        rows={rows}
        empty={null}
        columns={[
          ["Name", (row) => <Link to="deployments" name={row.name} />],
          ["Latest snapshot", (row) => time(row.its.at(-1)?.made), "time"],
          ["Snapshots", (row) => String(row.its.length), "number"],
        ]}
      />
    </Card>
  );
}

export function DeploymentList() {
  const all = useData("deployments", () => get("/deployments"));
  const deploy = isOperator() && (
    <a class="button primary" data-action href={href("deploy")}>
      Deploy
    </a>
  );
  return (
    <Page title="Deployments" actions={deploy}>
      <Loaded data={all}>
        {(rows) => (
          <Card>
            <Table
              rows={[...rows].sort(byName)}
              searched={(row) => [row.name, row.state, originOf(row)]}
              empty={
                <Empty title="No deployments" command={isOperator() && "stardust deploy compose.yaml"}>
                  A deployment is a set of VMs that one file describes.
                </Empty>
              }
              columns={[
                ["Name", (row) => <Link to="deployments" name={row.name} />],
                ["Status", (row) => <Badge {...statusOf(row)} />],
                ["Running", (row) => `${row.running} of ${row.wanted ?? row.vms}`, "number"],
                ["Up to date", (row) => row.upToDate?.toString(), "number"],
                ["Memory", (row) => mib(row.memoryMib), "number"],
                ["Revision", (row) => String(row.revision), "number"],
                ["Origin", originOf],
                ["Expires", (row) => time(row.expires), "time"],
                ["Cause", (row) => row.cause, "text"],
              ]}
            />
          </Card>
        )}
      </Loaded>
      {all.value && <RemovedDeployments existing={all.value} />}
    </Page>
  );
}

function Ports({ ports }: { ports: NonNullable<Details["ports"]> }) {
  return (
    <Card title="Published ports">
      <Table
        rows={ports}
        empty={null}
        columns={[
          ["Service", (port) => port.service],
          ["Address", (port) => <code>{`${port.address ?? ""}:${port.hostPort}`}</code>],
          ["Host", (port) => (port.host ? <Link to="hosts" name={port.host} /> : "every host")],
          ["Guest port", (port) => `${port.guestPort}/${port.protocol}`],
        ]}
      />
    </Card>
  );
}

function Progress({ details }: { details: Details }) {
  const { summary, members = [], ports = [], routes = [], failure } = details;
  const rollout = rollouts.value[details.name ?? ""];
  const wanted = summary?.wanted ?? summary?.vms ?? 0;
  const memberOf = new Map(members.map((member) => [member.vm, member]));
  return (
    <>
      {failure && !summary?.cause?.includes(failure) && <Notice tone="bad">{sentence(failure)}</Notice>}
      {summary?.status === "held" && (
        <Notice tone="warn">
          The canaries run the new revision. Promote the update to continue it, or roll it back.
        </Notice>
      )}
      {summary && (
        <Card title={summary.status ? PROGRESS_TITLES[summary.status] : `Revision ${summary.revision}`}>
          <div class="columns">
            <Meter
              label="Up to date"
              tone="busy"
              share={(summary.upToDate ?? 0) / wanted}
              text={`${summary.upToDate ?? 0} of ${wanted}`}
            />
            <Meter
              label="Running"
              tone="good"
              share={summary.running / wanted}
              text={`${summary.running} of ${wanted}`}
            />
          </div>
          {rollout?.news && <pre class="steps">{rollout.news.slice(-6).join("\n")}</pre>}
        </Card>
      )}
      {routes.length > 0 && <DeploymentUrls deployment={details.name ?? ""} routes={routes} />}
      {ports.length > 0 && <Ports ports={ports} />}
      <Card title="VMs">
        <Table
          rows={[...(details.vms ?? [])].sort(byName)}
          searched={(vm) => [vm.name, vm.host]}
          empty={<Empty title="This deployment has no VMs" />}
          columns={[
            ["Name", (vm) => <Link to="vms" name={vm.name} />],
            ["State", (vm) => <Badge {...vmStatus(vm)} />],
            ["Host", (vm) => <Link to="hosts" name={vm.host} />],
            ["Address", (vm) => vm.address],
            ["Revision", (vm) => memberOf.get(vm.name)?.revision?.toString(), "number"],
            [
              "Notes",
              (vm) => {
                const member = memberOf.get(vm.name);
                return [
                  member?.state !== "up to date" && member?.state,
                  member?.differences?.join(", "),
                  vm.operation,
                  vm.crash ?? vm.reason,
                ]
                  .filter(Boolean)
                  .join(": ");
              },
              "text",
            ],
          ]}
        />
      </Card>
    </>
  );
}

function Changes({ version }: { version: Version }) {
  const { changes = [], cause, note, text, counts = {} } = version;
  const emptied = Object.keys(counts).filter((entry) => counts[entry] === 0);
  return (
    <div class="changes">
      {changes.map((change) => (
        <span key={change}>{change}</span>
      ))}
      {cause && <span class="muted">{sentence(cause)}</span>}
      {text ? (
        <details>
          <summary>{note}</summary>
          {emptied.length > 0 && <p>Scaled to 0: {emptied.join(", ")}</p>}
          <pre class="file">{text}</pre>
        </details>
      ) : (
        <span>{note}</span>
      )}
    </div>
  );
}

function History({ details }: { details: Details }) {
  const current = details.summary?.revision;
  return (
    <Card>
      <Table
        rows={[...(details.history ?? [])].sort((one, other) => other.revision - one.revision)}
        empty={<Empty title="No revision is stored" />}
        columns={[
          [
            "Revision",
            (row) => (
              <span>
                {row.revision} {row.revision === current && <span class="muted">current</span>}
              </span>
            ),
          ],
          ["Outcome", ({ outcome }) => outcome && <Badge tone={OUTCOME_TONES[outcome]} label={outcome} />],
          ["Created", (row) => time(row.made), "time"],
          ["By", (row) => row.by],
          ["Changes", (row) => <Changes version={row} />, "text"],
          isOperator() && [
            "",
            (row) => (
              <Button action={row.revision !== current && rollBack(details.name ?? "", row.revision)} style="small" />
            ),
          ],
        ]}
      />
    </Card>
  );
}

function File({ details }: { details: Details }) {
  const { name = "", summary, counts = {} } = details;
  const version = details.history?.find(({ revision }) => revision === summary?.revision);
  const current = {
    deployment: name,
    revision: summary?.revision ?? 0,
    options: version?.options,
    confined: summary?.confined,
    emptied: Object.keys(counts).filter((entry) => counts[entry] === 0),
  };
  return <DeployForm text={version?.text ?? ""} file={`${name}.yaml`} current={current} />;
}

/** The page of a name that no deployment has. Its snapshots may still exist. */
function Removed({ name }: { name: string }) {
  const snapshots = useData("deployment-snapshots", () => get("/deployment-snapshots"));
  if (snapshots.value?.every((snapshot) => snapshot.deployment !== name)) {
    return <Missing what={`deployment named ${name}`} list={["All deployments", href("deployments")]} />;
  }
  return (
    <Loaded data={snapshots}>
      {() => (
        <Page
          title={name}
          parent={["Deployments", href("deployments")]}
          badge={<Badge tone="off" label="removed" />}
          lead="The deployment was removed. Restoring one of its snapshots creates it again."
          actions={<Button action={isOperator() && removeDeployment(name, "removed")} />}
        >
          <DeploymentSnapshots deployment={name} />
        </Page>
      )}
    </Loaded>
  );
}

export function DeploymentView({ name, tab }: { name: string; tab: string }) {
  const isChanging = rollouts.value[name] !== undefined;
  // The list tells whether the deployment exists. A new one appears only after its job has started.
  const data = useData(
    name,
    async () =>
      (await get("/deployments")).some((each) => each.name === name)
        ? get("/deployments/{deployment}", { deployment: name })
        : null,
    isChanging ? BUSY_PERIOD_MS : undefined,
  );
  if (data.value === null && !isChanging) {
    return <Removed name={name} />;
  }
  const summary = data.value?.summary;
  return (
    <Page
      title={name}
      parent={["Deployments", href("deployments")]}
      badge={summary && <Badge {...statusOf(summary)} />}
      lead={summary && leadOf(summary)}
      actions={data.value && isOperator() && <Buttons actions={[clone(name), ...actionsOf(data.value)]} />}
    >
      {summary?.cause && summary.state !== "stopped" && (
        <Notice tone={statusOf(summary).tone}>{summary.cause.split(". ").map(sentence).join(".\n")}</Notice>
      )}
      <Tabs
        base={["deployments", name]}
        current={tab}
        tabs={[
          ["Overview", ""],
          isOperator() && ["File", "file"],
          ["History", "history"],
          ["Snapshots", "snapshots"],
          ["Events", "events"],
        ]}
      />
      <Loaded data={data}>
        {(details) =>
          details === null ? (
            <Loading />
          ) : tab === "file" && isOperator() ? (
            <File key={name} details={details} />
          ) : tab === "history" ? (
            <History details={details} />
          ) : tab === "snapshots" ? (
            <DeploymentSnapshots deployment={name} details={details} />
          ) : tab === "events" ? (
            <EventList name={name} />
          ) : (
            <Progress details={details} />
          )
        }
      </Loaded>
    </Page>
  );
}
