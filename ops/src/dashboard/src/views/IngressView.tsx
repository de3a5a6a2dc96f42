// The ingress: its settings, routes, certificates and problems.
import { Button, Buttons } from "../actions/ActionUi";
import { type Action, silently, type Values } from "../actions/action";
import { dryRun, get, post, remove, type Schemas } from "../api/client";
import { useData } from "../state/data";
import { isAdministrator, user } from "../state/user";
import { cli, option, sentence, time } from "../ui/format";
import { Badge, Card, Command, Empty, Facts, Link, Loaded, Notice, Page } from "../ui/parts";
import { Table } from "../ui/Table";

type Status = Schemas["IngressStatus"];
type Certificate = Schemas["IngressCertificate"];

function settingsOf(values: Values): Schemas["IngressSettings"] {
  const internal = values.issuer === "internal";
  const forAcme = (text?: string) => (internal ? undefined : text?.trim() || undefined);
  return {
    internal,
    email: forAcme(values.email),
    agreeTerms: !internal && !!values.agreeTerms,
    acme: forAcme(values.acme),
    acmeCa: forAcme(values.acmeCa),
    previews: values.previews?.trim() || undefined,
    trustedProxies: (values.trustedProxies ?? "").split(/[\s,]+/).filter(Boolean),
  };
}

const enable: Action = {
  label: "Enable",
  title: "Enable the ingress",
  fields: [
    {
      name: "issuer",
      label: "Certificates",
      choices: [
        ["acme", "from Let's Encrypt, or another ACME server"],
        ["internal", "from a private CA"],
      ],
    },
    { name: "email", label: "Contact address for the ACME server" },
    { name: "agreeTerms", label: "I agree to the ACME server's terms of service", kind: "check" },
    { name: "acme", label: "ACME directory", hint: "Leave it empty for Let's Encrypt." },
    { name: "acmeCa", label: "CA certificate of a private ACME server", kind: "lines" },
    { name: "previews", label: "Domain for previews", hint: "Each clone gets a name below it." },
    { name: "trustedProxies", label: "Proxies whose forwarding headers are kept", hint: "For example, 10.0.0.0/8." },
  ],
  command: (values) => {
    const settings = settingsOf(values);
    return cli(
      "ingress",
      "enable",
      settings.internal && "--internal",
      option("--email", settings.email),
      settings.agreeTerms && "--agree-terms",
      option("--acme", settings.acme),
      option("--acme-ca", settings.acmeCa && "FILE"),
      option("--previews", settings.previews),
      (settings.trustedProxies ?? []).flatMap((range) => ["--trusted-proxy", range]),
    );
  },
  run: (values) => silently(post("/ingress", {}, settingsOf(values))),
};

const disable: Action = {
  label: "Disable",
  title: "Disable the ingress",
  effects: () => dryRun.remove("/ingress", {}),
  command: () => cli("ingress", "disable"),
  run: () => silently(remove("/ingress", {})),
};

const addCertificate: Action = {
  label: "Add",
  title: "Add a certificate",
  fields: [
    { name: "chain", label: "Certificate and intermediates, as PEM", kind: "lines", required: true },
    { name: "key", label: "Private key, as PEM", kind: "lines", hint: "It cannot be read again through the API." },
  ],
  command: () => cli("ingress", "certificate", "add", "CHAIN", "KEY"),
  run: async ({ chain = "", key }) => (await post("/ingress/certificates", {}, { chain, key })).warnings.join("\n"),
};

function renewal(certificate: string): Action {
  return {
    label: "Renew",
    title: `Request a new certificate for ${certificate}`,
    command: () => cli("ingress", "certificate", "renew", certificate),
    run: () => silently(post("/ingress/certificates/{certificate}/renew", { certificate })),
  };
}

function removal(certificate: string): Action {
  return {
    label: "Remove",
    title: `Remove certificate ${certificate}`,
    effects: () => dryRun.remove("/ingress/certificates/{certificate}", { certificate }),
    command: () => cli("ingress", "certificate", "rm", certificate),
    run: () => silently(remove("/ingress/certificates/{certificate}", { certificate })),
  };
}

function Routes({ status }: { status: Status }) {
  return (
    <Card title="Routes">
      <Table
        rows={status.routes}
        searched={(route) => [route.name, route.path, route.deployment]}
        empty={<Empty title="No routes">A service gets a host name with "http" in its deployment file.</Empty>}
        columns={[
          ["Name", (route) => <b>{route.name}</b>],
          ["Path", (route) => route.path],
          ["Deployment", (route) => <Link to="deployments" name={route.deployment} />],
          ["Service", (route) => route.service],
          [
            "Certificate",
            ({ certificate, problem }) => (
              <Badge tone={problem ? "bad" : certificate === "pending" ? "busy" : "good"} label={certificate} />
            ),
          ],
          ["Expires", (route) => time(route.expires), "time"],
          ["Problem", (route) => route.problem, "text"],
          isAdministrator() && [
            "",
            ({ name, certificate, problem }) =>
              problem && certificate === "pending" && <Buttons style="small" actions={[renewal(name)]} />,
          ],
        ]}
      />
    </Card>
  );
}

function Certificates({ certificates }: { certificates: Certificate[] }) {
  return (
    <Card title="Certificates" actions={<Button action={isAdministrator() && addCertificate} />}>
      <Table
        rows={certificates}
        searched={(certificate) => [certificate.name, ...certificate.hosts]}
        empty={<Empty title="No certificates">Each host name gets one automatically. You can also add yours.</Empty>}
        columns={[
          ["Name", (certificate) => <b>{certificate.name}</b>],
          ["Source", (certificate) => certificate.source],
          ["Hosts", (certificate) => certificate.hosts.join(", "), "text"],
          ["Expires", (certificate) => time(certificate.expires), "time"],
          ["Renews", (certificate) => time(certificate.renews), "time"],
          ["Used by", (certificate) => certificate.usedBy.join(", "), "text"],
          isAdministrator() && [
            "",
            ({ name, renews }) => <Buttons style="small" actions={[renews ? renewal(name) : removal(name)]} />,
          ],
        ]}
      />
    </Card>
  );
}

function Settings({ status }: { status: Status }) {
  return (
    <Card>
      {status.enabled ? (
        <Facts
          rows={[
            ["Certificates from", status.acme ?? "the private CA"],
            ["Contact", status.email],
            ["Previews", status.previews && `*.${status.previews}`],
            ["Trusted proxies", status.trustedProxies.join(", ")],
            ["Private CA", (!status.acme || status.previews) && <Command text={cli("ingress", "ca")} />],
          ]}
        />
      ) : (
        <Empty title="The ingress is disabled" command={isAdministrator() && "stardust ingress enable --internal"}>
          It serves deployments over HTTPS by host name, on ports 80 and 443 of every host.
        </Empty>
      )}
    </Card>
  );
}

/** A token with a prefix cannot list the certificates, which name the hosts of others. */
async function load() {
  const [status, certificates] = await Promise.all([
    get("/ingress"),
    user.value?.prefix ? undefined : get("/ingress/certificates"),
  ]);
  return { status, certificates };
}

export function IngressView() {
  const all = useData("Ingress", load);
  const action = !!all.value && isAdministrator() && (all.value.status.enabled ? disable : enable);
  return (
    <Page title="Ingress" actions={<Button action={action} style={action === enable ? "primary" : undefined} />}>
      <Loaded data={all}>
        {({ status, certificates }) => (
          <>
            {status.problems
              .filter((problem) => !problem.deployment)
              .map(({ message }) => (
                <Notice key={message} tone="warn">
                  {sentence(message)}.
                </Notice>
              ))}
            <Settings status={status} />
            <Routes status={status} />
            {certificates && <Certificates certificates={certificates} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
