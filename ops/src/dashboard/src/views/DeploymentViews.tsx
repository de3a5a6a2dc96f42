import { Button, Buttons } from "../actions/ActionUi";
import { clone } from "../actions/deploymentSnapshots";
import { actionsOf, rollBack, rollouts } from "../actions/deployments";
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
import { EventList } from "./EventList";
import { Missing } from "./Missing";

type Summary = Schemas["DeploymentsSummary"];
type Details = Schemas["DeploymentsDetails"];

const BUSY_PERIOD_MS = 2_000;

function statusOf(summary: Summary): { label: string; tone: Tone } {
  if (summary.status) {
    return {
      label: summary.status,
      tone: ["halted", "restore failed"].includes(summary.status) ? "bad" : summary.status === "held" ? "warn" : "busy",
    };
  }
  if (summary.failing) {
    return { label: `${summary.failing} failing`, tone: "bad" };
  }
  return summary.running > 0 ? { label: "deployed", tone: "good" } : { label: "stopped", tone: "off" };
}

function leadOf({ vms, memoryMib, cloneOf, expires, copyOf, confined }: Summary): string {
  const origin = confined ? `confined copy of ${copyOf}` : cloneOf && `clone of ${cloneOf}`;
  return [count(vms, "VM"), mib(memoryMib), origin, expires && `expires ${time(expires)}`].filter(Boolean).join(" · ");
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
              searched={(row) => [row.name]}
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
              ]}
            />
          </Card>
        )}
      </Loaded>
    </Page>
  );
}

function Progress({ details }: { details: Details }) {
  const { summary, members = [] } = details;
  const rollout = rollouts.value[details.name ?? ""];
  const wanted = summary?.wanted ?? summary?.vms ?? 0;
  const memberOf = new Map(members.map((member) => [member.vm, member]));
  return (
    <>
      {details.failure && <Notice tone="bad">{sentence(details.failure)}</Notice>}
      {summary?.status === "held" && (
        <Notice tone="warn">
          The canaries run the new revision. Promote the update to continue it, or roll it back.
        </Notice>
      )}
      {summary && (
        <Card title={summary.status || rollout ? "Update in progress" : `Revision ${summary.revision}`}>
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
                  vm.reason,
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
                {row.revision} {row.revision === current && <Badge tone="good" label="current" />}
              </span>
            ),
          ],
          ["Created", (row) => time(row.made), "time"],
          [
            "Change",
            (row) =>
              row.text ? (
                <details>
                  <summary>{row.note}</summary>
                  <pre class="file">{row.text}</pre>
                </details>
              ) : (
                row.note
              ),
            "text",
          ],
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
  const current = details.history?.find((version) => version.revision === details.summary?.revision);
  return (
    <DeployForm
      text={current?.text ?? ""}
      file={`${details.name}.yaml`}
      options={current?.options}
      confined={details.summary?.confined}
    />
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
    return <Missing what={`deployment named ${name}`} list={["All deployments", href("deployments")]} />;
  }
  const summary = data.value?.summary;
  return (
    <Page
      title={name}
      parent={["Deployments", href("deployments")]}
      badge={summary && <Badge {...statusOf(summary)} />}
      lead={summary && leadOf(summary)}
      actions={summary && isOperator() && <Buttons actions={[clone(name), ...actionsOf(summary)]} />}
    >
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
            <File details={details} />
          ) : tab === "history" ? (
            <History details={details} />
          ) : tab === "snapshots" ? (
            <DeploymentSnapshots deployment={name} />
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
