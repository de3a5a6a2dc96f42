package dev.stardust.ops.cli;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Images.Sought;
import java.io.PrintWriter;
import java.util.Map;

/** Images that a node pulls from registries, with the logins of whoever asks for them. */
final class ImagePull {
    private ImagePull() {}

    /**
     * What a node makes of a name.
     *
     * @param remote whether it is one of a registry, whatever images there are here
     */
    static Sought seek(ApiClient client, String name, boolean remote) {
        return client.askWith("remote=" + remote + "&name=" + ApiClient.escape(name), Images.SEEK, null);
    }

    /**
     * Pulls an image.
     *
     * @param name its name in the cluster
     * @param boot how it is to start, empty if nothing is said about that
     * @return what the node answers
     */
    static JsonNode byNode(ApiClient client, Sought sought, String name, boolean plainHttp, Map<String, Object> boot) {
        Images.Pull pull = new Images.Pull(
                sought.reference(),
                name,
                plainHttp,
                new StoredLogins(CliContext.current().environment()).of(sought.sources()),
                boot.isEmpty() ? null : ApiClient.JSON.valueToTree(boot));
        return Jobs.await(client, client.tree(Images.PULL, pull, ""), name, state -> {});
    }

    /**
     * Makes sure that an image is here before it is run, if it is known where it would come from.
     *
     * @param word what the user calls it: a name in the cluster, or in a registry
     * @param err is told when it is pulled
     * @return its name in the cluster; {@code word} if nobody knows it, for the node to refuse
     */
    static String ensure(ApiClient client, String word, PrintWriter err) {
        Sought sought;
        try {
            sought = seek(client, word, false);
        } catch (CliException e) {
            if (e.exitCode() == CliException.NOT_FOUND) {
                return word; // The node is of a version that pulls nothing.
            }
            throw e;
        }
        if (sought.image() != null) {
            return sought.image();
        }
        if (!sought.told()) {
            if (word.equals(sought.name())) {
                return word;
            }
            throw new CliException(
                    CliException.NOT_FOUND,
                    "there is no image " + word
                            + " here (see 'stardust image ls'), and its name says no registry: 'stardust"
                            + " image pull " + sought.reference() + "' would fetch it" + sought.hint());
        }
        err.println("stardust: " + sought.reference() + " is not here yet and is pulled as " + sought.name());
        err.flush();
        byNode(client, sought, sought.name(), false, Map.of());
        return sought.name();
    }
}
