package dev.stardust.ops.cli.docker.container;

import dev.stardust.chunk.format.Compressed;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.resource.Api;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;

/** Copies files to and from containers, also those that are not running. */
record Archives(ApiClient client, Containers containers, Monitor monitor, HeldGuests guests, StagedFiles files) {
    private interface Access {
        void use(GuestFiles guest) throws IOException;
    }

    void addTo(DockerServer server) {
        server.on("HEAD /containers/*/archive", exchange -> inGuest(exchange, guest -> stat(exchange, guest)))
                .on(
                        "GET /containers/*/archive",
                        exchange -> inGuest(exchange, guest -> {
                            stat(exchange, guest);
                            guest.pack(path(exchange), exchange.buffered("application/x-tar"));
                        }))
                .on("PUT /containers/*/archive", this::put);
    }

    private static String path(Exchange exchange) {
        String path = exchange.query("path");
        if (path.isEmpty()) {
            throw DockerException.invalid("bad parameter: path cannot be empty");
        }
        return path.startsWith("/") ? path : "/" + path;
    }

    private static void stat(Exchange exchange, GuestFiles guest) throws IOException {
        exchange.setHeader(
                "X-Docker-Container-Path-Stat",
                Base64.getEncoder().encodeToString(Api.JSON.writeValueAsBytes(guest.stat(path(exchange)))));
        exchange.status(200);
    }

    private Container subject(Exchange exchange) throws IOException {
        Container container = containers.require(exchange.name());
        if (container.runsCleaner()) {
            throw DockerException.unsupported("files in Testcontainers' cleaner", "it is built in, and has none");
        }
        monitor.refresh(container);
        return container;
    }

    /** A copy to a running container takes no lock, so that it does not delay a stop. */
    private void inGuest(Exchange exchange, Access access) throws IOException {
        Container container = subject(exchange);
        if (container.active()) {
            access.use(guestOf(container));
        } else {
            containers.locked(container, () -> access.use(guestOf(container)));
        }
    }

    private GuestFiles guestOf(Container container) throws IOException {
        if (container.lock.isHeldByCurrentThread() && !container.active()) {
            return guests.hold(container);
        }
        container.requireRunning();
        return new GuestFiles(client, container.vm);
    }

    private void put(Exchange exchange) throws IOException {
        Container container = subject(exchange);
        String directory = path(exchange);
        InputStream archive = Compressed.unpacked(exchange.input());
        exchange.status(200);
        if (container.active()) {
            guestOf(container).unpack(archive, directory);
            return;
        }
        Path received = files.receive(archive);
        try {
            containers.locked(container, () -> putBeforeStart(container, received, directory));
        } finally {
            Files.delete(received);
        }
    }

    /** Staged files need no boot, and can be part of a warm start. Files in a mount must arrive even if no start follows. */
    private void putBeforeStart(Container container, Path archive, String directory) throws IOException {
        if (!container.provisioned && directory.equals("/") && !StagedFiles.reachesMount(container, archive)) {
            files.keepRunFiles(container, archive, directory);
            files.stage(container, archive);
            return;
        }
        try (InputStream in = Files.newInputStream(archive)) {
            guestOf(container).unpack(in, directory);
        }
        files.keepRunFiles(container, archive, directory);
    }
}
