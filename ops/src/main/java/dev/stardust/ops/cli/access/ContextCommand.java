package dev.stardust.ops.cli.access;

import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.cli.support.Contexts;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "context",
        mixinStandardHelpOptions = true,
        description = "Choose among the clusters that you have logged in to.",
        footer = "stardust context ls",
        subcommands = {ContextCommand.Ls.class, ContextCommand.Use.class, ContextCommand.Remove.class})
public final class ContextCommand {
    record Row(String name, String node, boolean current) {}

    @Command(
            name = "ls",
            aliases = "list",
            mixinStandardHelpOptions = true,
            description = "List the contexts.",
            footer = "stardust context ls")
    static final class Ls implements Callable<Integer> {
        @Mixin
        private OutputOptions output;

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() throws IOException {
            String current = Contexts.current();
            List<Row> rows = new ArrayList<>(List.of(new Row(
                    Contexts.LOCAL,
                    NodeAddressFile.read(DataDirectory.defaultPath()),
                    current.equals(Contexts.LOCAL))));
            Contexts.names()
                    .forEach(name -> rows.add(new Row(
                            name, Contexts.read(Contexts.directory(name).resolve("node")), current.equals(name))));
            output.print(spec.commandLine().getOut(), rows, out -> {
                TextTable table = new TextTable("NAME", "NODE", "CURRENT");
                rows.forEach(row -> table.row(row.name(), row.node(), row.current() ? "*" : ""));
                if (output.quiet()) {
                    rows.forEach(row -> out.println(row.name()));
                } else {
                    table.print(out);
                }
            });
            return 0;
        }
    }

    @Command(
            name = "use",
            mixinStandardHelpOptions = true,
            description = {
                "Send later commands to another cluster.",
                "--node, --token-file and their variables take precedence."
            },
            footer = {"stardust context use prod", "stardust context use local"})
    static final class Use implements Callable<Integer> {
        @Parameters(paramLabel = "NAME", description = "Name of the context, or 'local' for this machine's node.")
        private String name;

        @Override
        public Integer call() throws IOException {
            Contexts.use(
                    name.equals(Contexts.LOCAL)
                            ? name
                            : Contexts.existing(name).getFileName().toString());
            CliContext.current().out().println(name);
            return 0;
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {"Delete a context from this machine.", "Its token stays valid."},
            footer = "stardust context rm prod")
    static final class Remove implements Callable<Integer> {
        @Parameters(paramLabel = "NAME", description = "Name of the context.")
        private String name;

        @Override
        public Integer call() throws IOException {
            TemporaryDirectory.remove(Contexts.existing(name));
            if (Contexts.current().equals(name)) {
                Contexts.use(Contexts.LOCAL);
            }
            CliContext.current().out().println(name);
            return 0;
        }
    }
}
