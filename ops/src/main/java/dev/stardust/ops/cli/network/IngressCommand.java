package dev.stardust.ops.cli.network;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Ingress;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "ingress",
        mixinStandardHelpOptions = true,
        description = {
            "Serve deployments over HTTPS by host name.",
            "Every host then listens on ports 80 and 443, and passes each request to the service whose 'http' has its name."
        },
        footer = "stardust ingress ls",
        subcommands = {
            IngressCommand.Enable.class,
            IngressCommand.Disable.class,
            IngressCommand.Ls.class,
            IngressCommand.Ca.class,
            CertificateCommand.class
        })
public final class IngressCommand {
    @Command(
            name = "enable",
            mixinStandardHelpOptions = true,
            description = {
                "Enable the ingress, or replace all its settings.",
                "Certificates come from Let's Encrypt by default, and are renewed automatically."
            },
            footer = {
                "stardust ingress enable --email ops@example.org --agree-terms --previews preview.example.net",
                "stardust ingress enable --internal"
            })
    static final class Enable extends ResultCommand<Ingress.Status> {
        @Option(names = "--email", paramLabel = "ADDRESS", description = "Give the ACME server this contact address.")
        private String email;

        @Option(names = "--agree-terms", description = "Agree to the ACME server's terms of service.")
        private boolean agreeTerms;

        @Option(
                names = "--previews",
                paramLabel = "DOMAIN",
                description =
                        "Give each clone a name below this domain. Its certificate is an uploaded wildcard, or else from the private CA.")
        private String previews;

        @Option(
                names = "--acme",
                paramLabel = "URL",
                description = "Order certificates from this ACME directory (default: Let's Encrypt).")
        private String acme;

        @Option(
                names = "--acme-ca",
                paramLabel = "FILE",
                description = "Also trust this CA certificate when connecting to the server of --acme.")
        private Path acmeCa;

        @Option(
                names = "--internal",
                description = "Issue all certificates with a private CA, which 'stardust ingress ca' prints.")
        private boolean internal;

        @Option(
                names = "--trusted-proxy",
                paramLabel = "RANGE",
                split = ",",
                description = "Keep the forwarding headers of requests from this IPv4 address or range. Repeatable.")
        private List<String> trustedProxies;

        @Override
        protected Ingress.Status fetch(ApiClient client) {
            return client.ask(
                    Ingress.ENABLE,
                    new Ingress.Settings(
                            email,
                            agreeTerms,
                            acme,
                            acmeCa == null ? null : PemFile.read(acmeCa),
                            internal,
                            previews,
                            trustedProxies));
        }

        @Override
        protected void show(PrintWriter out, Ingress.Status status) {
            out.println("the ingress is enabled; 'stardust ingress ls' shows its routes and problems");
            out.println("certificates:    "
                    + Objects.requireNonNullElse(status.acme(), "the private CA, which 'stardust ingress ca' prints"));
            out.println("previews:        " + (status.previews() == null ? "off" : "*." + status.previews()));
            out.println("trusted proxies: "
                    + (status.trustedProxies().isEmpty() ? "none" : String.join(", ", status.trustedProxies())));
        }
    }

    @Command(
            name = "disable",
            mixinStandardHelpOptions = true,
            description = {
                "Stop serving all host names, and free ports 80 and 443.",
                "The routes, the certificates and the private CA remain for the next 'enable'."
            },
            footer = "stardust ingress disable")
    static final class Disable extends ResultCommand<Ingress.Status> {
        @Override
        protected Ingress.Status fetch(ApiClient client) {
            return client.ask(Ingress.DISABLE, null);
        }

        @Override
        protected void show(PrintWriter out, Ingress.Status status) {
            out.println("the ingress is disabled");
        }
    }

    @Command(
            name = "ls",
            aliases = "list",
            mixinStandardHelpOptions = true,
            description = {
                "List the routes with their certificates and problems.",
                "The problems of hosts go to standard error."
            },
            footer = "stardust ingress ls")
    static final class Ls extends ResultCommand<List<Ingress.Route>> {
        @Override
        protected List<Ingress.Route> fetch(ApiClient client) {
            Ingress.Status status = client.ask(Ingress.STATUS, null);
            status.problems().stream()
                    .filter(problem -> problem.deployment() == null)
                    .forEach(problem ->
                            CliContext.current().err().println("warning: " + Printable.of(problem.message())));
            if (!status.enabled() && status.problems().isEmpty()) {
                CliContext.current().err().println("the ingress is disabled: see 'stardust ingress enable --help'");
            }
            return status.routes();
        }

        @Override
        protected void show(PrintWriter out, List<Ingress.Route> routes) {
            TextTable table = new TextTable("NAME", "PATH", "SERVICE", "CERTIFICATE", "EXPIRES", "PROBLEM");
            for (Ingress.Route route : routes) {
                table.row(
                        route.name(),
                        route.path(),
                        route.service(),
                        route.certificate(),
                        Objects.requireNonNullElse(route.expires(), ""),
                        Objects.requireNonNullElse(route.problem(), ""));
            }
            table.print(out);
        }
    }

    @Command(
            name = "ca",
            mixinStandardHelpOptions = true,
            description = {
                "Print the certificate of the ingress's private CA.",
                "Clients need it for the names that 'stardust ingress ls' shows as internal."
            },
            footer = "stardust ingress ca")
    static final class Ca extends ResultCommand<Ingress.PrivateAuthority> {
        @Override
        protected Ingress.PrivateAuthority fetch(ApiClient client) {
            return client.ask(Ingress.AUTHORITY, null);
        }

        @Override
        protected void show(PrintWriter out, Ingress.PrivateAuthority authority) {
            authority.certificate().lines().forEach(out::println);
        }
    }
}
