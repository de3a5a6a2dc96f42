package dev.stardust.ops.cli.network;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.EachNameCommand;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Ingress;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "certificate",
        mixinStandardHelpOptions = true,
        description = {
            "Manage the ingress's certificates.",
            "Their keys are encrypted with the cluster key, and no command returns them."
        },
        footer = "stardust ingress certificate ls",
        subcommands = {
            CertificateCommand.Add.class,
            CertificateCommand.Ls.class,
            CertificateCommand.Renew.class,
            CertificateCommand.Remove.class
        })
final class CertificateCommand {
    @Command(
            name = "add",
            mixinStandardHelpOptions = true,
            description = {
                "Add your own certificate, or replace it.",
                "It is served for all names that it covers. When it expires, they get issued certificates."
            },
            footer = "stardust ingress certificate add fullchain.pem privkey.pem")
    static final class Add extends ResultCommand<Ingress.Added> {
        @Parameters(
                index = "0",
                paramLabel = "CHAIN",
                description = "PEM file with the certificate and its intermediates.")
        private Path chain;

        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "KEY",
                description = "PEM file with the unencrypted private key (default: the key in CHAIN).")
        private Path key;

        @Override
        protected Ingress.Added fetch(ApiClient client) {
            Ingress.Added added = client.ask(
                    Ingress.ADD_CERTIFICATE,
                    new Ingress.Upload(PemFile.read(chain), key == null ? null : PemFile.read(key)));
            added.warnings().forEach(warning -> CliContext.current().err().println("warning: " + warning));
            return added;
        }

        @Override
        protected void show(PrintWriter out, Ingress.Added added) {
            Ingress.Certificate certificate = added.certificate();
            out.println(certificate.name() + ": valid for " + String.join(", ", certificate.hosts()) + " until "
                    + certificate.expires()
                    + (added.replaced().isEmpty() ? "" : "; replaces " + String.join(", ", added.replaced())));
        }
    }

    @Command(
            name = "ls",
            aliases = "list",
            mixinStandardHelpOptions = true,
            description = "List the certificates.",
            footer = "stardust ingress certificate ls")
    static final class Ls extends ResultCommand<Ingress.Certificate[]> {
        @Override
        protected Ingress.Certificate[] fetch(ApiClient client) {
            return client.ask(Ingress.CERTIFICATES, null);
        }

        @Override
        protected void show(PrintWriter out, Ingress.Certificate[] certificates) {
            TextTable table = new TextTable("NAME", "SOURCE", "HOSTS", "EXPIRES", "RENEWS", "USED BY");
            for (Ingress.Certificate certificate : certificates) {
                table.row(
                        certificate.name(),
                        certificate.source(),
                        String.join(", ", certificate.hosts()),
                        certificate.expires(),
                        Objects.requireNonNullElse(certificate.renews(), ""),
                        String.join(", ", certificate.usedBy()));
            }
            table.print(out);
        }
    }

    @Command(
            name = "renew",
            mixinStandardHelpOptions = true,
            description = {
                "Request new certificates now, without waiting for the next attempt.",
                "The present certificates are served until the new ones arrive. 'stardust ingress ls' shows the result."
            },
            footer = "stardust ingress certificate renew shop.example.org")
    static final class Renew extends EachNameCommand {
        @Parameters(paramLabel = "HOST", arity = "1..*", description = "Host names of the routes.")
        private List<String> names;

        @Override
        protected List<String> names() {
            return names;
        }

        @Override
        protected String apply(ApiClient client, String name) {
            return client.ask(Ingress.RENEW_CERTIFICATE, null, name).name();
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {
                "Remove uploaded or unused certificates.",
                "The names that an upload has covered get issued certificates again."
            },
            footer = "stardust ingress certificate rm own_shop.example.org")
    static final class Remove extends EachNameCommand {
        @Parameters(paramLabel = "NAME", arity = "1..*", description = "Names of the certificates.")
        private List<String> names;

        @Override
        protected List<String> names() {
            return names;
        }

        @Override
        protected String apply(ApiClient client, String name) {
            return client.ask(Ingress.REMOVE_CERTIFICATE, null, name).name();
        }
    }
}
