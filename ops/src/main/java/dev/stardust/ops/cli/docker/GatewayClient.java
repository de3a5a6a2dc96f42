package dev.stardust.ops.cli.docker;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Api;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Optional;

/** Sends the commands {@code status} and {@code stop} to the gateway of a directory, through its socket. */
record GatewayClient(Path directory) {
    Path socket() {
        return directory.resolve("docker.sock");
    }

    Path log() {
        return directory.resolve("gateway.log");
    }

    /** Opens the file that a gateway keeps locked while it runs. */
    FileChannel openLock() throws IOException {
        return FileChannel.open(directory.resolve("gateway.lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    }

    /** Returns empty if no gateway listens. */
    Optional<GatewayStatus> status() throws IOException {
        return send("GET " + Gateway.STATUS).map(json -> ApiClient.read(json, GatewayStatus.class));
    }

    void stop(boolean remove) throws IOException {
        send("POST " + Gateway.STOP + "?remove=" + remove);
    }

    /** With HTTP 1.0, the response's body is all that follows its headers. The JDK has no HTTP client for Unix sockets. */
    private Optional<JsonNode> send(String request) throws IOException {
        SocketChannel channel;
        try {
            channel = SocketChannel.open(UnixDomainSocketAddress.of(socket()));
        } catch (java.net.SocketException e) {
            return Optional.empty();
        }
        try (channel) {
            channel.write(StandardCharsets.US_ASCII.encode(request + " HTTP/1.0\r\n\r\n"));
            String[] parts = new String(Channels.newInputStream(channel).readAllBytes(), StandardCharsets.UTF_8)
                    .split("\r\n\r\n", 2);
            if (parts.length < 2) {
                throw new IOException("the gateway has closed the connection: see " + log());
            }
            JsonNode body = Api.JSON.readTree(parts[1]);
            if (body.has("message")) {
                throw new CliException(CliException.REFUSED, body.get("message").asText());
            }
            return Optional.of(body);
        }
    }
}
