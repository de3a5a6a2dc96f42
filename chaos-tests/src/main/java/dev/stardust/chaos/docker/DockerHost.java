package dev.stardust.chaos.docker;

import dev.stardust.chaos.External;
import dev.stardust.chaos.everyday.Shell;
import dev.stardust.chaos.net.Network;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A server of the Docker API, as its clients see it.
 *
 * @param machine the namespace in which the clients run. It has no default route, so they reach no public registry
 * @param environment {@code DOCKER_HOST} and the other variables that the clients need
 */
public record DockerHost(Network.Namespace machine, Map<String, String> environment) {
    /** Wraps a client's command line. The process id stays the same. */
    public List<String> wrap(List<String> command) {
        List<String> all = new ArrayList<>(List.of("env"));
        environment.forEach((name, value) -> all.add(name + "=" + value));
        all.addAll(command);
        return machine.wrap(all);
    }

    public Path socket() {
        return Path.of(environment.get("DOCKER_HOST").substring("unix://".length()));
    }

    /** Returns a shell whose {@code $it} is {@code docker}, with Compose if it is installed, without the user's settings. */
    public Shell shell(Path directory) throws IOException {
        Path plugins = Files.createDirectories(directory.resolve("settings/cli-plugins"));
        Optional<Path> compose = External.find("docker-compose");
        if (compose.isPresent()) {
            Files.createSymbolicLink(plugins.resolve("docker-compose"), compose.get());
        }
        return Shell.of(directory, wrap(List.of("docker", "--config=" + plugins.getParent())), Map.of());
    }
}
