package dev.stardust.ops.cli.docker.container;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.image.Images;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Removes the containers, networks, volumes and images that have certain labels. */
record Sweeper(
        Lifecycle lifecycle, ContainerViews views, DockerNetworks networks, DockerVolumes volumes, Images images) {
    static final Filters OF_TESTS = new Filters(Map.of("label", List.of(Container.TEST_LABEL + "=true")));

    private static final int GRACE_S = 10;

    void startCleaner(Container container) throws IOException {
        String grace = ContainerRequest.variables(container.config.path("Env")).get("RYUK_RECONNECTION_TIMEOUT");
        int graceS = grace == null ? GRACE_S : Units.seconds("RYUK_RECONNECTION_TIMEOUT", grace);
        lifecycle.start(container, () -> {
            Cleaner cleaner = new Cleaner(TimeUnit.SECONDS.toMillis(graceS), filters -> {
                lifecycle.removeQuietly(container);
                filters.forEach(each -> {
                    sweep(each);
                    images.removeMatching(each);
                });
            });
            container.listener = cleaner;
            container.ports = List.of(cleaner.port());
        });
    }

    void sweep(Filters filters) {
        views.matching(filters).stream()
                .map(each -> CompletableFuture.runAsync(
                        () -> lifecycle.removeQuietly(each), Background.shared().executor("docker-remove")))
                .toList()
                .forEach(CompletableFuture::join);
        networks.prune(filters);
        volumes.prune(filters, true);
    }
}
