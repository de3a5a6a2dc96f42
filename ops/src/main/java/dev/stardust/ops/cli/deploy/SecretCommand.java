package dev.stardust.ops.cli.deploy;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.EachNameCommand;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.JobMessagePrinter;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.SecretUpload;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Secrets.Secret;
import dev.stardust.ops.resource.Secrets.Stored;
import dev.stardust.ops.tools.copy.DirectoryValue;
import java.io.Console;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintWriter;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "secret",
        mixinStandardHelpOptions = true,
        description = {
            "Manage the secrets and configuration files that VMs use.",
            "They are encrypted with the cluster key, and no command returns their values."
        },
        footer = "stardust secret ls",
        subcommands = {SecretCommand.Store.class, SecretCommand.Ls.class, SecretCommand.Remove.class})
public final class SecretCommand {

    /** Sets a secret, and prints the progress of the restarts. */
    static Stored set(ApiClient client, String name, byte[] value, boolean directory) {
        PrintWriter err = new PrintWriter(CliContext.current().err(), true, Charset.defaultCharset());
        return SecretUpload.send(
                client,
                value,
                directory,
                request -> ApiClient.read(
                        Interruption.noting(
                                "the restarts continue in the background: check their progress with 'stardust ps'",
                                () -> Jobs.await(
                                        client,
                                        client.tree(Secrets.SET, request, "", name),
                                        "",
                                        new JobMessagePrinter(err))),
                        Stored.class));
    }

    @Command(
            name = "set",
            mixinStandardHelpOptions = true,
            description = {
                "Create or change a secret.",
                "The running VMs that use it are restarted, in a rolling update if their deployment has one. One newline at the end of standard input is dropped."
            },
            footer = {
                "openssl rand -hex 16 | stardust secret set db-password",
                "stardust secret set nginx-conf ./nginx.conf"
            })
    static final class Store extends ResultCommand<Stored> {
        @Parameters(index = "0", paramLabel = "NAME", description = "Name of the secret.")
        private String name;

        @Parameters(
                index = "1",
                arity = "0..1",
                paramLabel = "FILE",
                description = "File or directory with the value (default: standard input, or a prompt on a terminal).")
        private Path file;

        @Override
        protected Stored fetch(ApiClient client) {
            boolean directory = file != null && Files.isDirectory(file);
            Stored stored = set(client, name, read(directory), directory);
            stored.notes().forEach(note -> CliContext.current().err().println(Printable.of(note)));
            return stored;
        }

        private byte[] read(boolean directory) {
            try {
                if (file == null || file.toString().equals("-")) {
                    return typed();
                }
                if (directory && !DirectoryValue.fits(file)) {
                    throw new CliException(
                            CliException.REFUSED,
                            file + " exceeds " + DirectoryValue.LIMITS
                                    + ", or has special files: put it in an image or a volume");
                }
                if (directory) {
                    return DirectoryValue.pack(file);
                }
                try (InputStream in = Files.newInputStream(file)) {
                    return limited(in);
                }
            } catch (IOException e) {
                throw new CliException(
                        CliException.NOT_FOUND,
                        "cannot read the value: the second argument must be a readable file or directory. To type the value, leave it out");
            }
        }

        private byte[] typed() throws IOException {
            Console console = CliContext.current().ownsProcess() ? System.console() : null;
            char[] entered = console == null ? null : console.readPassword("value of %s: ", name);
            byte[] value = entered == null
                    ? limited(CliContext.current().in())
                    : new String(entered).getBytes(StandardCharsets.UTF_8);
            int length = value.length;
            if (length > 0 && value[length - 1] == '\n') {
                length -= length > 1 && value[length - 2] == '\r' ? 2 : 1;
            }
            if (length == 0) {
                throw new CliException(
                        CliException.USAGE,
                        "the value on standard input is empty. To store an empty value, pass an empty FILE");
            }
            return Arrays.copyOf(value, length);
        }

        private static byte[] limited(InputStream in) throws IOException {
            byte[] value = in.readNBytes(DirectoryValue.MAX_BYTES + 1);
            if (value.length > DirectoryValue.MAX_BYTES) {
                throw new CliException(
                        CliException.REFUSED,
                        "a secret can have at most " + (DirectoryValue.MAX_BYTES >> 20)
                                + " MiB: put larger files in an image or a volume");
            }
            return value;
        }

        @Override
        protected void show(PrintWriter out, Stored stored) {
            out.println(stored.name()
                    + (stored.restarted().isEmpty() ? "" : ": restarted " + String.join(", ", stored.restarted())));
        }
    }

    @Command(
            name = "ls",
            aliases = "list",
            mixinStandardHelpOptions = true,
            description = "List secrets.",
            footer = "stardust secret ls")
    static final class Ls extends ResultCommand<Secret[]> {
        @Override
        protected Secret[] fetch(ApiClient client) {
            return client.ask(Secrets.LIST, null);
        }

        @Override
        protected void show(PrintWriter out, Secret[] secrets) {
            TextTable table = new TextTable("NAME", "VERSION", "SIZE", "CREATED", "USED BY");
            for (Secret secret : secrets) {
                table.row(
                        secret.name(),
                        secret.version(),
                        Sizes.format(secret.sizeBytes()),
                        secret.created(),
                        String.join(", ", secret.usedBy()));
            }
            table.print(out);
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = "Remove secrets that no VM uses.",
            footer = "stardust secret rm db-password")
    static final class Remove extends EachNameCommand {
        @Parameters(paramLabel = "NAME", arity = "1..*", description = "Names of the secrets.")
        private List<String> names;

        @Override
        protected List<String> names() {
            return names;
        }

        @Override
        protected String apply(ApiClient client, String name) {
            return client.ask(Secrets.REMOVE, null, name).name();
        }
    }
}
