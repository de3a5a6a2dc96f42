import { href } from "../state/router";
import { Card, Empty, Page } from "../ui/parts";

export function Missing(props: { what: string; list?: [label: string, address: string] }) {
  const [label, address] = props.list ?? ["Back to the map", href()];
  return (
    <Page title="Not found">
      <Card>
        <Empty title={`There is no ${props.what}`}>
          It may have been removed, or your token may not include it. <a href={address}>{label}</a>
        </Empty>
      </Card>
    </Page>
  );
}
