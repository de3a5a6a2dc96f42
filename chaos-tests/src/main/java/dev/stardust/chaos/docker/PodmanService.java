package dev.stardust.chaos.docker;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.Podman;
import dev.stardust.chaos.net.Network;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** A {@code podman system service} with its own storage, whose bridges and firewall rules stay in a namespace. */
public record PodmanService(DockerHost host, ProcessHandle process, List<String> podman) {
    private static final int LIMIT_S = 120;

    /** Starts the service. The teardown stops it, and removes its containers. */
    public static PodmanService start(Network.Namespace machine, Teardown teardown) throws IOException {
        // Podman refuses a --runroot of more than 50 characters.
        Path directory = Files.createTempDirectory("podman-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        List<String> podman = Podman.withNetworks(machine, directory, teardown);
        External.run(LIMIT_S, with(podman, "ps")); // Fails at once, and with the reason, if podman cannot work here.
        Path socket = directory.resolve("podman.sock");
        Process service = new ProcessBuilder(with(podman, "system", "service", "--time=0", "unix://" + socket))
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("service.log").toFile())
                .start();
        teardown.add(() -> External.kill(service));
        LocalCluster.await("podman listens on " + socket, LIMIT_S * 1000, () -> Files.exists(socket));
        Map<String, String> environment = Map.of(
                "DOCKER_HOST", "unix://" + socket,
                "TESTCONTAINERS_HOST_OVERRIDE", "localhost",
                // The cleaner's image is only on Docker Hub.
                "TESTCONTAINERS_RYUK_DISABLED", "true");
        return new PodmanService(new DockerHost(machine, environment), service.toHandle(), podman);
    }

    /** Returns the service, and each running container's monitor and processes. */
    public List<ProcessHandle> processes() {
        Stream<ProcessHandle> containers = External.run(LIMIT_S, with(podman, "ps", "--format={{.Pid}}"))
                .lines()
                .map(pid -> ProcessHandle.of(Long.parseLong(pid))
                        .flatMap(ProcessHandle::parent)
                        .orElseThrow())
                .flatMap(monitor -> Stream.concat(Stream.of(monitor), monitor.descendants()));
        return Stream.concat(Stream.of(process), containers).toList();
    }

    private static List<String> with(List<String> command, String... arguments) {
        return Stream.concat(command.stream(), Stream.of(arguments)).toList();
    }
}
