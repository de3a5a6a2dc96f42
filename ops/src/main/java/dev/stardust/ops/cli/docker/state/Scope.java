package dev.stardust.ops.cli.docker.state;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.security.NamedToken;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Tokens;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;

/**
 * The part of a cluster that a gateway works in.
 *
 * @param token the rights of the client's token
 * @param directory the private directory for the state that belongs to this cluster and prefix
 * @param id eight random digits that keep this gateway's networks, volumes and images apart from those of others
 */
public record Scope(ApiClient client, Tokens.Token token, Path directory, String id) {
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final int MAX_NAME = 40;

    public static Scope open(ApiClient client, Path root) throws IOException {
        Tokens.Token token = client.ask(Tokens.SELF, null);
        String cluster = client.ask(Nodes.SELF, null).cluster();
        Path directory = root.resolve(Sha256.of(cluster + "/" + token.prefix()).substring(0, 12));
        Records<String> settings = new Records<>(directory, String.class);
        String id = settings.find("id").orElseGet(() -> newId().substring(0, 8));
        settings.put("id", id);
        return new Scope(client, token, directory, id);
    }

    /** Returns a random id in Docker's form. */
    public static String newId() {
        byte[] bytes = new byte[32];
        RANDOM.nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }

    /** Returns {@code dk-NAME} with the token's prefix. */
    public String name(String name) {
        return NamedToken.withPrefix(token.prefix(), "") + "dk-" + name;
    }

    /** Returns a name for a VM or a snapshot that ends with as many of the digits as fit, but at least 8. */
    public String name(String kind, String digits) {
        int free = MAX_NAME - name(kind).length();
        if (free < 8) {
            throw new CliException(
                    CliException.REFUSED,
                    "the token's prefix '" + token.prefix()
                            + "' is too long for the names of the Docker API: use a shorter one");
        }
        return name(kind) + digits.substring(0, Math.min(free, digits.length()));
    }

    public List<Nodes.Host> livingHosts() {
        return Stream.of(client.ask(Nodes.HOSTS, null))
                .filter(host -> host.state().equals("alive"))
                .toList();
    }

    public <T> Records<T> records(String kind, Class<T> type) throws IOException {
        return new Records<>(directory.resolve(kind), type);
    }

    /** Sends a request that removes an object of the cluster, which may be gone already. */
    public void remove(Operation<Void, ?> operation, String query, String name) {
        try {
            client.tree(operation, null, query, name);
        } catch (CliException e) {
            if (e.exitCode() != CliException.NOT_FOUND) {
                throw e;
            }
        }
    }
}
