import type { ComponentChildren } from "preact";
import { Button } from "../actions/ActionUi";
import { type Action, initialValues } from "../actions/action";
import { Badge, Card, Command } from "../ui/parts";
import { Table } from "../ui/Table";
import { ClusterMap } from "./ClusterMap";
import type { Mark } from "./HostBox";

export type Step = Mark & { where: string; detail: string; unchanged?: boolean };

type Props = {
  summary: string;
  steps: Step[];
  action: Action | false;
  back: ComponentChildren;
  children?: ComponentChildren;
};

/** A plan on the map, with its steps and the button that applies it. */
export function Preview(props: Props) {
  return (
    <>
      <section class="card preview-bar">
        <div>
          <Badge tone="asleep" label="preview" /> <strong>{props.summary}</strong>
        </div>
        {props.children}
        {props.action && <Command text={props.action.command(initialValues(props.action))} />}
        <div class="actions">
          {props.back}
          <Button action={props.action} style="primary" />
        </div>
      </section>
      <ClusterMap preview={props.steps.filter((step) => !step.unchanged)} />
      {props.steps.length > 0 && (
        <Card title="Plan">
          <Table
            rows={props.steps}
            empty={null}
            columns={[
              ["Name", (step) => step.vm],
              ["Change", (step) => <Badge tone={step.tone} label={step.label} />],
              ["Host", (step) => step.where],
              ["Details", (step) => step.detail, "text"],
            ]}
          />
        </Card>
      )}
    </>
  );
}
