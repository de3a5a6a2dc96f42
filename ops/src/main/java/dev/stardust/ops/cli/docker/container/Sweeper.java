package dev.stardust.ops.cli.docker.container;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.image.Images;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/** Removes the containers, networks, volumes and images that have certain labels. */
final class Sweeper {
    static final Filters OF_TESTS = new Filters(Map.of("label", List.of(Container.TEST_LABEL + "=true")));

    private static final int GRACE_S = 10;

    private final Lifecycle lifecycle;
    private final Transitions transitions;
    private final ContainerViews views;
    private final DockerNetworks networks;
    private final DockerVolumes volumes;
    private final Images images;

    /** The cleaners that have not finished, by their container's id. */
    private final Map<String, Cleaner> cleaners = new ConcurrentHashMap<>();

    Sweeper(Lifecycle lifecycle, ContainerViews views, DockerNetworks networks, DockerVolumes volumes, Images images) {
        this.lifecycle = lifecycle;
        transitions = lifecycle.transitions();
        this.views = views;
        this.networks = networks;
        this.volumes = volumes;
        this.images = images;
    }

    void startCleaner(Container container) throws IOException {
        String grace = ContainerRequest.variables(container.config.path("Env")).get("RYUK_RECONNECTION_TIMEOUT");
        int graceS = grace == null ? GRACE_S : Units.seconds("RYUK_RECONNECTION_TIMEOUT", grace);
        lifecycle.start(container, () -> {
            Cleaner cleaner = new Cleaner(TimeUnit.SECONDS.toMillis(graceS), filters -> {
                transitions.removeQuietly(container);
                clean(filters);
                cleaners.remove(container.id);
            });
            cleaners.put(container.id, cleaner);
            container.listener = cleaner;
            container.ports = List.of(cleaner.port());
        });
    }

    /** Does the work of the cleaners at once, because the gateway is stopping. */
    void finishCleaners() {
        cleaners.values().forEach(cleaner -> clean(cleaner.filters()));
    }

    private void clean(Set<Filters> filters) {
        for (Filters each : filters) {
            sweep(each);
            images.removeMatching(each);
        }
    }

    void sweep(Filters filters) {
        views.matching(filters).stream()
                .map(each -> CompletableFuture.runAsync(
                        () -> transitions.removeQuietly(each),
                        Background.shared().executor("docker-remove")))
                .toList()
                .forEach(CompletableFuture::join);
        networks.prune(filters);
        volumes.prune(filters, true);
    }
}
