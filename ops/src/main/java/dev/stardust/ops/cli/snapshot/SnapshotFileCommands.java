package dev.stardust.ops.cli.snapshot;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.bundle.BundleRun;
import dev.stardust.ops.cli.bundle.PackAction;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Named;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * The {@code snapshot export} and {@code snapshot import} commands, which move snapshots between clusters as bundles.
 */
final class SnapshotFileCommands {
    private SnapshotFileCommands() {}

    @Command(
            name = "export",
            mixinStandardHelpOptions = true,
            description = "Save a VM snapshot as a .smolmachine bundle, like 'stardust pack'.",
            footer = "stardust snapshot export before-upgrade web.smolmachine")
    static final class Export extends PackAction {
        @Parameters(index = "0", paramLabel = "SNAPSHOT", description = "Name of the snapshot.")
        private String snapshot;

        @Parameters(index = "1", paramLabel = "FILE", description = "Bundle file to write.")
        private Path file;

        @Override
        public Integer call() throws IOException {
            return pack(snapshot, file);
        }
    }

    @Command(
            name = "import",
            mixinStandardHelpOptions = true,
            description = {
                "Import a packed VM (a .smolmachine bundle) as a VM snapshot, without starting it.",
                "Start VMs from the snapshot with 'stardust run --from' or 'stardust clone'."
            },
            footer = "stardust snapshot import --name golden web.smolmachine")
    static final class Import extends ResultCommand<Named> {
        @Mixin
        private BundleRun bundle;

        @Parameters(paramLabel = "FILE", description = "Path or URL of the .smolmachine bundle.")
        private String file;

        @Option(
                names = "--name",
                paramLabel = "NAME",
                description = "Name the snapshot (default: the name of the VM in the bundle).")
        private String name;

        @Option(
                names = "--secret",
                paramLabel = "NAME=FILE",
                description = "Make a file on the VM's host available to its command as /run/secrets/NAME. Repeatable.")
        private Map<String, String> secrets = Map.of();

        @Override
        protected Named fetch(ApiClient client) {
            return new Named(bundle.importAsSnapshot(client, file, name, secrets));
        }

        @Override
        protected void show(PrintWriter out, Named made) {
            out.println(made.name());
        }
    }
}
