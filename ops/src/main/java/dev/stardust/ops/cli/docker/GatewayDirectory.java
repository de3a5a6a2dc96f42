package dev.stardust.ops.cli.docker;

import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.NodeOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import picocli.CommandLine.Option;

/** The option that selects a gateway by the directory of its socket and its state. */
final class GatewayDirectory {
    @Option(
            names = "--dir",
            paramLabel = "DIRECTORY",
            description =
                    "Keep the socket and the state in this directory (default: ~/.local/state/stardust/docker-api/NODE).")
    private Path chosen;

    Path path(NodeOptions node) {
        if (chosen != null) {
            return chosen.toAbsolutePath().normalize();
        }
        CliContext context = CliContext.current();
        String state = context.variable("XDG_STATE_HOME");
        String home = Objects.requireNonNullElse(context.variable("HOME"), System.getProperty("user.home"));
        return (state != null && state.startsWith("/") ? Path.of(state) : Path.of(home, ".local", "state"))
                .resolve("stardust/docker-api")
                .resolve(node.client().address().replaceAll("[^A-Za-z0-9.-]", "-"));
    }

    /** Creates the directory. Whoever can enter it acts with the gateway's token, so it must be the user's alone. */
    Path create(NodeOptions node) throws IOException {
        Path directory = Files.createDirectories(path(node), OwnerOnly.directory());
        if (directory.getFileSystem().supportedFileAttributeViews().contains("unix")) {
            Map<String, Object> status = Files.readAttributes(directory, "unix:mode,uid");
            boolean foreign = HostSystem.IS_LINUX && !status.get("uid").equals(ProcessUser.id());
            if (foreign || ((Integer) status.get("mode") & 0077) != 0) {
                throw new CliException(
                        CliException.REFUSED,
                        "other users can access " + directory
                                + ", and could then use your token: choose a new directory with --dir, or run 'chmod 700' on your own");
            }
        }
        return directory;
    }
}
