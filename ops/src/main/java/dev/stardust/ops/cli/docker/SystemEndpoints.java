package dev.stardust.ops.cli.docker;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.container.ContainerApi;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.resource.Nodes;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;

/** The endpoints that describe the gateway as a Docker engine, and those that name the features which it lacks. */
record SystemEndpoints(Scope scope, ContainerApi containers) {
    /** The release of Docker that introduced the API's version. Clients compare this number. */
    private static final String ENGINE_VERSION = "25.0.0";

    void addTo(DockerServer server) {
        server.on("* /_ping", exchange -> exchange.buffered("text/plain")
                        .write("OK".getBytes(StandardCharsets.US_ASCII)))
                .on("GET /version", exchange -> exchange.json(version()))
                .on("GET /info", exchange -> exchange.json(info()));
        refuse(
                server,
                "BuildKit",
                "set DOCKER_BUILDKIT=0, or build the image elsewhere and load it",
                "/session",
                "/grpc",
                "/build/prune");
        refuse(server, "Swarm", "use 'stardust deploy'", "/(swarm|nodes|services|tasks|secrets|configs)(/*)?");
        // 'docker inspect' asks for a plugin before it reports that no object has the name.
        server.on("GET /plugins/*/json", exchange -> {
            throw DockerException.notFound("plugin \"" + exchange.name() + "\" not found");
        });
        refuse(server, "plugins", "use the cluster's own volumes and networks", "/plugins(/*)?");
        refuse(server, "docker stats", "use 'stardust stats'", "/containers/*/stats");
        refuse(server, "docker update", "use 'stardust update'", "/containers/*/update");
        refuse(server, "docker diff", "use 'stardust snapshot diff'", "/containers/*/changes");
        refuse(server, "docker export", "use 'docker cp CONTAINER:/ -'", "/containers/*/export");
        refuse(server, "docker system df", "use 'stardust df'", "/system/df");
    }

    private static void refuse(DockerServer server, String feature, String remedy, String... paths) {
        for (String path : paths) {
            server.on("* " + path, exchange -> {
                throw DockerException.unsupported(feature, remedy);
            });
        }
    }

    private static ObjectNode version() {
        ObjectNode version = Json.object()
                .put("Version", ENGINE_VERSION)
                .put("ApiVersion", DockerServer.VERSION)
                .put("MinAPIVersion", DockerServer.OLDEST_VERSION)
                .put("Os", "linux")
                .put("Arch", "amd64");
        version.putObject("Platform").put("Name", "Stardust");
        return version;
    }

    private ObjectNode info() {
        List<Nodes.Host> hosts = scope.livingHosts();
        Map<String, Long> counts = containers.counts();
        long all = counts.values().stream().mapToLong(Long::longValue).sum();
        long running = counts.getOrDefault("running", 0L);
        long paused = counts.getOrDefault("paused", 0L);
        ObjectNode info = Json.object()
                .put("ID", scope.id())
                .put("Name", scope.client().address())
                .put("ServerVersion", ENGINE_VERSION)
                .put("OperatingSystem", "Stardust")
                .put("OSType", "linux")
                .put("Architecture", "x86_64")
                .put("Driver", "stardust")
                .put("NCPU", hosts.stream().mapToInt(Nodes.Host::cpus).sum())
                .put("MemTotal", hosts.stream().mapToLong(Nodes.Host::memoryMib).sum() << 20)
                .put("MemoryLimit", true)
                .put("IndexServerAddress", "https://index.docker.io/v1/")
                .put("Containers", all)
                .put("ContainersRunning", running)
                .put("ContainersPaused", paused)
                .put("ContainersStopped", all - running - paused);
        info.putArray("Labels");
        info.putObject("Runtimes");
        info.putObject("Swarm").put("LocalNodeState", "inactive");
        return info;
    }
}
