package dev.stardust.ops.cli.access;

import dev.stardust.cluster.security.Grants;
import dev.stardust.cluster.security.NamedToken;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.EachNameCommand;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Tokens;
import java.io.PrintWriter;
import java.util.List;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "token",
        mixinStandardHelpOptions = true,
        description = "Manage the API tokens of people and programs.",
        footer = "stardust token ls",
        subcommands = {
            TokenCommand.Create.class,
            TokenCommand.Ls.class,
            TokenCommand.Revoke.class,
            RotateCommand.RootToken.class
        })
public final class TokenCommand {

    /** Returns a name that the command has chosen, with the prefix of a limited token. */
    public static String withPrefix(ApiClient client, String name) {
        String prefix = client.hasNamedToken() ? client.ask(Tokens.SELF, null).prefix() : null;
        return NamedToken.withPrefix(prefix, name);
    }

    private static String limits(Tokens.Token token) {
        return ((token.prefix() == null ? "" : "--prefix " + token.prefix() + " ")
                        + (token.grants() == null ? "" : token.grants().options()))
                .strip();
    }

    private static String expiry(Tokens.Token token) {
        return token.expires() == null ? "never" : token.expires() + (token.expired() == null ? "" : " (expired)");
    }

    @Command(
            name = "create",
            mixinStandardHelpOptions = true,
            description = {
                "Create a token, and print it once.",
                "The cluster must use TLS. The --allow options apply to operators, and are repeatable."
            },
            footer = {
                "stardust token create ann --role operator --prefix shop --allow-ports 8000-8099 --expires 90d",
                "stardust token create wall --role viewer"
            })
    static final class Create extends ResultCommand<Tokens.Created> {
        @Parameters(paramLabel = "NAME", description = "Name of the token, which the audit log shows.")
        private String name;

        @Option(
                names = "--role",
                paramLabel = "ROLE",
                defaultValue = "viewer",
                description = "Give it the role viewer, operator or administrator (default: viewer).")
        private String role;

        @Option(
                names = "--expires",
                paramLabel = "TIME",
                description = "Let it expire after this time, such as 12h or 90d (default: never).")
        private String expires;

        @Option(
                names = "--prefix",
                paramLabel = "TEXT",
                description = "Limit it to the deployments, VMs and other objects whose names start with TEXT.")
        private String prefix;

        @Option(
                names = "--allow-dir",
                paramLabel = "PATH",
                description = "Let its VMs use exactly this directory or file of a host.")
        private List<String> directories;

        @Option(names = "--allow-bridge", paramLabel = "NAME", description = "Let its VMs join this bridge.")
        private List<String> bridges;

        @Option(
                names = "--allow-ports",
                paramLabel = "FIRST-LAST",
                description = "Let its VMs publish these host ports.")
        private List<String> ports;

        @Option(
                names = "--allow-registry",
                paramLabel = "HOST",
                description = "Let it pull from and push to this image registry, such as docker.io.")
        private List<String> registries;

        @Option(
                names = "--allow-domain",
                paramLabel = "DOMAIN",
                description = "Let its deployments and clones use this host name, and all names below it.")
        private List<String> domains;

        @Option(names = "--allow-containers", description = "Let it run containers, which share the host's kernel.")
        private boolean containers;

        @Option(
                names = "--allow-nat",
                description = "Let its VMs use NAT, which reaches the host (default: they get a cluster network).")
        private boolean nat;

        private String address;

        @Override
        protected Tokens.Created fetch(ApiClient client) {
            address = client.address();
            return client.ask(
                    Tokens.CREATE,
                    new Tokens.Create(
                            name,
                            role,
                            expires == null ? null : Units.seconds("--expires", expires),
                            prefix,
                            new Grants(
                                    directories == null
                                            ? null
                                            : directories.stream()
                                                    .map(path -> path.replaceFirst("(?<=.)/+$", ""))
                                                    .toList(),
                                    bridges,
                                    ports,
                                    registries,
                                    containers,
                                    nat,
                                    domains)));
        }

        @Override
        protected void show(PrintWriter out, Tokens.Created created) {
            CliContext.current()
                    .err()
                    .println("This token is shown only once. Its holder enters it after:\n  stardust login " + address
                            + " --fingerprint " + created.fingerprint());
            out.println(created.token());
        }
    }

    @Command(
            name = "ls",
            aliases = "list",
            mixinStandardHelpOptions = true,
            description = "List the named tokens.",
            footer = "stardust token ls")
    static final class Ls extends ResultCommand<Tokens.Token[]> {
        @Override
        protected Tokens.Token[] fetch(ApiClient client) {
            return client.ask(Tokens.LIST, null);
        }

        @Override
        protected void show(PrintWriter out, Tokens.Token[] tokens) {
            TextTable table = new TextTable("NAME", "ROLE", "CREATED", "BY", "EXPIRES", "LIMITS");
            Stream.of(tokens)
                    .forEach(token -> table.row(
                            token.name(),
                            token.role(),
                            token.created(),
                            token.createdBy(),
                            expiry(token),
                            limits(token)));
            table.print(out);
        }
    }

    @Command(
            name = "revoke",
            mixinStandardHelpOptions = true,
            description = {
                "Revoke tokens on all hosts.",
                "Their sessions and streams end. Their VMs, and the tokens that they have created, stay."
            },
            footer = "stardust token revoke ann")
    static final class Revoke extends EachNameCommand {
        @Parameters(paramLabel = "NAME", arity = "1..*", description = "Names of the tokens.")
        private List<String> names;

        @Override
        protected List<String> names() {
            return names;
        }

        @Override
        protected String apply(ApiClient client, String name) {
            return client.ask(Tokens.REVOKE, null, name).name();
        }
    }

    @Command(
            name = "whoami",
            mixinStandardHelpOptions = true,
            description = "Show the name and the role of your token.",
            footer = "stardust whoami")
    public static final class Whoami extends ResultCommand<Tokens.Token> {
        private String address;

        @Override
        protected Tokens.Token fetch(ApiClient client) {
            address = client.address();
            return client.ask(Tokens.SELF, null);
        }

        @Override
        protected void show(PrintWriter out, Tokens.Token token) {
            out.println("token:   " + token.name() + "\nrole:    " + token.role() + "\nnode:    " + address
                    + "\nexpires: " + expiry(token));
            if (!limits(token).isEmpty()) {
                out.println("limits:  " + limits(token));
            }
        }
    }
}
