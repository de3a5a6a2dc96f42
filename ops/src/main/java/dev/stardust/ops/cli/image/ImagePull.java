package dev.stardust.ops.cli.image;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Sought;
import java.io.PrintWriter;
import java.util.Map;

/** Asks a node to pull an image from an OCI registry, using the user's stored credentials. */
public final class ImagePull {
    private ImagePull() {}

    /**
     * Asks the node to resolve an image name.
     *
     * @param remote whether to treat the name as a registry reference even if a cluster image has that name
     */
    public static Sought seek(ApiClient client, String name, boolean remote) {
        return client.askWith("remote=" + remote + "&name=" + ApiClient.escape(name), Images.SEEK, null);
    }

    /**
     * Pulls an image and returns the node's response.
     *
     * @param name the image's name in the cluster
     * @param boot the boot configuration, or empty to detect it
     */
    public static JsonNode byNode(
            ApiClient client, Sought sought, String name, boolean plainHttp, Map<String, Object> boot) {
        Images.Pull pull = new Images.Pull(
                sought.reference(),
                name,
                plainHttp,
                new StoredLogins(CliContext.current().environment()).of(sought.sources()),
                boot.isEmpty() ? null : ApiClient.JSON.valueToTree(boot));
        return Jobs.await(client, client.tree(Images.PULL, pull, ""), name, state -> {});
    }

    /**
     * Resolves the image of {@code run}. A missing image is pulled if its name or the node's settings specify a
     * registry.
     *
     * @param word the name as typed: a cluster image or a registry reference
     * @param err receives a notice when the image is pulled
     * @return the image's name in the cluster
     * @throws CliException if the image is missing and no registry is specified
     */
    public static String ensure(ApiClient client, String word, PrintWriter err) {
        Sought sought = seek(client, word, false);
        if (sought.image() != null) {
            return sought.image();
        }
        String name = TokenCommand.withPrefix(client, sought.name());
        if (word.equals(sought.name()) && !name.equals(word) && isLoaded(seek(client, name, false))) {
            return name;
        }
        if (!sought.told()) {
            throw new CliException(
                    CliException.NOT_FOUND,
                    "there is no image " + word + " in the cluster (see 'stardust image ls')"
                            + advice(word, sought.hint())
                            + " it with 'stardust pull " + sought.reference() + "'");
        }
        CliContext.current().requirePlainJvm(); // A credential helper may use the terminal.
        err.println("stardust: image " + sought.reference() + " is not in the cluster yet; pulling it as " + name);
        err.flush();
        byNode(client, sought, name, false, Map.of());
        return name;
    }

    /** An image with a reference was pulled, and may be another image with a similar name. */
    private static boolean isLoaded(Sought sought) {
        return sought.image() != null && sought.reference() == null;
    }

    private static String advice(String image, String hint) {
        return switch (image) {
            case "busybox" -> ". Create it and a kernel with 'stardust up' or 'stardust image build busybox', or pull";
            case "debian" -> ". Create it with 'stardust image build debian', or pull";
            default -> hint.isEmpty() ? ". Pull" : hint + " Otherwise, pull";
        };
    }
}
