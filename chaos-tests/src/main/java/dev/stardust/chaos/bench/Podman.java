package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.net.Network;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;

/** Sets up podman with its own storage, as a peer for benchmarks. */
public final class Podman {
    private static final int LIMIT_S = 300;
    /** Gives containers ulimits that any machine allows. */
    private static final String SETTINGS =
            """
            [containers]
            default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
            netns = "%s"
            [network]
            network_config_dir = "%s"
            [engine]
            runtime = "%s"
            """;

    private Podman() {}

    /** Returns the start of a command line. Containers get no network, and the teardown removes them. */
    public static List<String> command(Path directory, Teardown teardown) throws IOException {
        return command(directory, "none", UnaryOperator.identity(), teardown);
    }

    /** Like {@link #command}, with podman's usual bridge network, which it creates in this namespace. */
    public static List<String> withNetworks(Network.Namespace machine, Path directory, Teardown teardown)
            throws IOException {
        return command(directory, "private", machine::wrap, teardown);
    }

    private static List<String> command(
            Path directory, String netns, UnaryOperator<List<String>> wrap, Teardown teardown) throws IOException {
        Path settings = Files.writeString(
                directory.resolve("containers.conf"),
                SETTINGS.formatted(netns, directory.resolve("networks"), External.present("runc") ? "runc" : "crun"));
        // An empty file keeps podman from contacting an image registry for a missing image.
        Path registries = Files.createFile(directory.resolve("registries.conf"));
        List<String> command = wrap.apply(List.of(
                "env",
                "CONTAINERS_CONF=" + settings,
                "CONTAINERS_REGISTRIES_CONF=" + registries,
                "podman",
                "--storage-driver=overlay",
                "--root=" + directory.resolve("containers"),
                "--runroot=" + directory.resolve("running")));
        teardown.add(() -> {
            List<String> remove = new ArrayList<>(command);
            remove.addAll(List.of("rm", "--all", "--force", "--time=0"));
            External.run(LIMIT_S, remove);
        });
        return command;
    }
}
