import { get, type Schemas } from "../api/client";
import { useData } from "../state/data";
import { isOperator } from "../state/user";
import { Card, ExternalLink } from "../ui/parts";
import { Table } from "../ui/Table";

type Route = Schemas["DeploymentsRoute"];

function accessOf({ needsKey, key }: Route): string {
  return key ? "private: the URL includes the key" : needsKey ? "private: only operators get the key" : "public";
}

/** The URLs of a deployment. For an operator, those of a private clone include its key. */
export function DeploymentUrls({ deployment, routes }: { deployment: string; routes: Route[] }) {
  const getsKey = isOperator() && routes.some((route) => route.needsKey);
  const keyed = useData(`${deployment} ${getsKey}`, async () =>
    getsKey ? get("/deployments/{deployment}/urls", { deployment }) : null,
  );
  return (
    <Card title="URLs">
      <Table
        rows={keyed.value ?? routes}
        empty={null}
        columns={[
          ["Service", (route) => route.service],
          ["URL", (route) => <ExternalLink url={route.url ?? ""} />, "text"],
          ["Guest port", (route) => String(route.guestPort)],
          ["Access", accessOf],
        ]}
      />
    </Card>
  );
}
