package dev.stardust.ops.cli.snapshot;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Base;
import dev.stardust.ops.resource.Named;
import java.io.PrintWriter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "base",
        mixinStandardHelpOptions = true,
        description = {
            "Manage bases: saved templates of running VMs.",
            "Create a base with 'stardust run --save-base', and start VMs from it with 'stardust run" + " --from'."
        },
        footer = "stardust base ls",
        subcommands = {BaseCommand.Ls.class, BaseCommand.Remove.class})
public final class BaseCommand {
    @Command(
            name = "ls",
            mixinStandardHelpOptions = true,
            description = "List bases (saved templates of running VMs).",
            footer = "stardust base ls")
    static final class Ls extends ResultCommand<Base[]> {
        @Override
        protected Base[] fetch(ApiClient client) {
            return client.ask(Images.BASES, null);
        }

        @Override
        protected void show(PrintWriter out, Base[] bases) {
            TextTable table = new TextTable("NAME", "MEMORY", "MANIFEST");
            for (Base b : bases) {
                table.row(b.name(), b.memoryMib() + " MiB", b.memory().substring(0, 12));
            }
            table.print(out);
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = {
                "Remove a base (a saved template of a running VM).",
                "VMs that were started from it keep running."
            },
            footer = "stardust base rm warm")
    static final class Remove extends ResultCommand<Named> {
        @Parameters(paramLabel = "BASE", description = "Name of the base.")
        private String base;

        @Override
        protected Named fetch(ApiClient client) {
            return client.ask(Images.REMOVE_BASE, null, base);
        }

        @Override
        protected void show(PrintWriter out, Named answer) {
            out.println(answer.name());
        }
    }
}
