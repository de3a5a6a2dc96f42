package dev.stardust.ops.cli.docker.container;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.image.Images;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Scope;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Wires the containers, networks and volumes of a gateway, and runs their background work. */
public final class ContainerApi {
    private static final Logger LOG = LoggerFactory.getLogger(ContainerApi.class);
    private static final long POLL_MS = 500;

    /** Several renewals may fail before a guest expires. */
    private static final int RENEWALS_PER_TTL = 5;

    private final Containers containers;
    private final DockerNetworks networks;

    private final WarmStarts warm;
    private final Sweeper sweeper;
    private final Lane background = Background.shared().lane("docker-monitor", Lane.UNLIMITED);

    public ContainerApi(Scope scope, GuestDefaults defaults, Images images, Events events, DockerServer server)
            throws IOException {
        ApiClient client = scope.client();
        containers = new Containers(scope, events);
        networks = new DockerNetworks(scope, containers, events);
        DockerVolumes volumes = new DockerVolumes(scope, containers, events);
        VmRequests requests = new VmRequests(scope, defaults, networks, volumes);
        Machines machines = new Machines(scope, defaults, images, requests, containers);
        StagedFiles files = new StagedFiles(scope, containers.all());
        warm = new WarmStarts(scope, defaults, containers, requests, machines, files);
        HeldGuests guests = new HeldGuests(client, containers, machines, files);
        Transitions transitions = new Transitions(containers, machines, files, warm, volumes);
        Monitor monitor = new Monitor(client, containers, machines, guests, transitions);
        Lifecycle lifecycle = new Lifecycle(client, containers, machines, guests, warm, transitions, monitor);
        ContainerViews views = new ContainerViews(containers, networks);

        Logs logs = new Logs(client, warm);
        sweeper = new Sweeper(lifecycle, views, networks, volumes, images);
        new ContainerEndpoints(
                        scope, images, containers, views, lifecycle, machines, networks, volumes, monitor, sweeper)
                .addTo(server, new Attachments(client, containers, monitor, logs), logs);
        new Execs(client, containers).addTo(server);
        new Archives(client, containers, monitor, guests, files).addTo(server);
        networks.addTo(server);
        volumes.addTo(server);
        try {
            sweeper.sweep(Sweeper.OF_TESTS);
            monitor.poll();
        } catch (CliException e) {
            LOG.warn("cannot clean up after the previous gateway: {}", e.getMessage());
        }
        background.every(POLL_MS, "watching the containers", monitor::poll);
        background.every(
                TimeUnit.SECONDS.toMillis(defaults.ttlS()) / RENEWALS_PER_TTL,
                "renewing the guests of tests",
                machines::renewAll);
    }

    /** Returns the number of containers in each of Docker's states. */
    public Map<String, Long> counts() {
        return containers.all().stream()
                .collect(Collectors.groupingBy(each -> each.status.name(), Collectors.counting()));
    }

    /** Returns the name of a container's VM. Fails for a container that has never started. */
    public String vmOf(String key) {
        Container container = containers.require(key);
        if (!container.provisioned) {
            throw DockerException.conflict("container " + key + " has no disk yet: start it first");
        }
        return container.vm;
    }

    /** Returns whether a container was created from this image. */
    public boolean usesImage(String imageId) {
        return containers.all().stream().anyMatch(each -> each.imageId.equals(imageId));
    }

    public WarmStatus warmStatus() {
        return warm.status();
    }

    /** Removes the objects of tests, or all objects and the snapshots of warm starts. Fails if a container remains. */
    public void cleanUp(boolean everything) {
        warm.cancel();
        sweeper.finishCleaners();
        Filters filters = everything ? new Filters(Map.of()) : Sweeper.OF_TESTS;
        sweeper.sweep(filters);
        networks.releaseBuiltIn();
        if (everything) {
            warm.removeSnapshots();
        }
        containers.all().stream()
                .filter(each -> filters.acceptsLabels(each.labels()))
                .findAny()
                .ifPresent(left -> {
                    throw new DockerException(
                            500, "cannot remove the container " + left.name + ": see the gateway's log");
                });
    }
}
