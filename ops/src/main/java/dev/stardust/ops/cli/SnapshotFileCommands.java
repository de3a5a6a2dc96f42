package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Named;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Snapshots that are taken from one cluster to another. */
final class SnapshotFileCommands {
    private SnapshotFileCommands() {}

    @Command(
            name = "export",
            mixinStandardHelpOptions = true,
            description = "Puts a snapshot into a file, as 'stardust pack' does.")
    static final class Export extends Packing {
        @Parameters(index = "0", paramLabel = "SNAPSHOT")
        private String snapshot;

        @Parameters(index = "1", paramLabel = "FILE")
        private Path file;

        @Override
        public Integer call() throws IOException {
            return pack(snapshot, file);
        }
    }

    @Command(
            name = "import",
            mixinStandardHelpOptions = true,
            description = "Keeps the VM that is in a file as a snapshot, to start others from.")
    static final class Import extends AskCommand<Named> {
        @Mixin
        private BundleRun bundle;

        @Parameters(paramLabel = "FILE", description = "its path, or its address on a web server")
        private String file;

        @Option(names = "--name", paramLabel = "NAME", description = "its name (default: the VM's)")
        private String name;

        @Option(
                names = "--secret",
                paramLabel = "NAME=FILE",
                description = "a file of the VM's host that its command finds as /run/secrets/NAME (repeatable)")
        private Map<String, String> secrets = Map.of();

        @Override
        Named ask(ApiClient client) {
            return new Named(bundle.keep(client, file, name, secrets));
        }

        @Override
        void show(PrintWriter out, Named made) {
            out.println(made.name());
        }
    }
}
