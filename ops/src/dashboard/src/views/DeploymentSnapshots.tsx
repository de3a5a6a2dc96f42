import { Buttons } from "../actions/ActionUi";
import { clone, createSnapshot, removeSnapshot, restore, schedule } from "../actions/deploymentSnapshots";
import { get } from "../api/client";
import { useData } from "../state/data";
import { isOperator } from "../state/user";
import { bytes, time } from "../ui/format";
import { Card, Empty, Loaded } from "../ui/parts";
import { Table } from "../ui/Table";

export function DeploymentSnapshots({ deployment }: { deployment: string }) {
  const all = useData("deployment-snapshots", () => get("/deployment-snapshots"));
  const actions = [{ ...createSnapshot(deployment), label: "Create" }, schedule(deployment)];
  return (
    <Loaded data={all}>
      {(found) => (
        <Card title="Snapshots" actions={isOperator() && <Buttons actions={actions} style="small" />}>
          <Table
            rows={found.filter((snapshot) => snapshot.deployment === deployment).reverse()}
            empty={
              <Empty title="No snapshots">
                A snapshot saves all VMs and volumes while the application keeps running.
              </Empty>
            }
            columns={[
              ["Name", (row) => row.name],
              ["Created", (row) => time(row.made), "time"],
              ["Revision", (row) => String(row.revision), "number"],
              ["With memory", (row) => `${row.withMemory} of ${row.vms?.length ?? 0}`, "number"],
              ["Added", (row) => bytes(row.addedBytes), "number"],
              ["Notes", (row) => [row.message, ...(row.notes ?? [])].filter(Boolean).join(", "), "text"],
              isOperator() && [
                "",
                (row) => (
                  <Buttons style="small" actions={[restore(row), clone(deployment, row.number), removeSnapshot(row)]} />
                ),
              ],
            ]}
          />
        </Card>
      )}
    </Loaded>
  );
}
