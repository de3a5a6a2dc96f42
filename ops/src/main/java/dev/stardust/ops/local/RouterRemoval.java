package dev.stardust.ops.local;

import dev.stardust.chunk.file.Tool;
import dev.stardust.ops.launch.Installation;
import dev.stardust.ops.member.Identity;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.overlay.Routers;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;

/**
 * Removes the cluster network's router of a killed host, which would otherwise stay until the machine reboots.
 *
 * <p>Internal: not part of the supported API.
 */
public final class RouterRemoval {
    private RouterRemoval() {}

    /**
     * Does nothing if the host has no router.
     *
     * @param wrap the wrapper of the node's command line, which may enter a network namespace
     */
    public static void run(Path data, UnaryOperator<List<String>> wrap) {
        Optional<String> hostId = hostId(data).filter(Routers::exists);
        if (hostId.isEmpty()) {
            return;
        }
        try {
            if (!runWrapped(hostId.get(), wrap)) {
                Routers.remove(hostId.get());
            }
        } catch (IOException e) {
            throw new UncheckedIOException("cannot remove the router of " + hostId.get(), e);
        }
    }

    /** Returns the host id in a data directory; empty if no node could have started from that directory. */
    public static Optional<String> hostId(Path data) {
        try {
            return Files.exists(DataLayout.identity(data))
                    ? Optional.of(Identity.loadOrCreate(data, "").hostId())
                    : Optional.empty();
        } catch (IOException unreadable) {
            return Optional.empty();
        }
    }

    /** Returns false if there is no wrapper, or if it failed, for example because its namespace is already deleted. */
    private static boolean runWrapped(String hostId, UnaryOperator<List<String>> wrap) {
        List<String> command = List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-cp",
                Installation.classPath(),
                RouterRemoval.class.getName(),
                hostId);
        List<String> wrapped = wrap.apply(command);
        if (wrapped.equals(command)) {
            return false;
        }
        try {
            Tool.run("util-linux", "to remove a router", wrapped);
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    /** Argument: the host's id. */
    public static void main(String[] args) throws IOException {
        Routers.remove(args[0]);
    }
}
