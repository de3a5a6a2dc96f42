package dev.stardust.ops.apiclient;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.ErrorDetail;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Derives from a text the facts that older nodes and guest agents report in no other way. The texts are theirs.
 *
 * <p>Internal: not part of the supported API.
 */
public final class LegacyTexts {
    private static final Pattern RESTART_ADVICE =
            Pattern.compile("Stop the VM, repeat the change, and start the VM again(?: \\(add ([\\w -]+)\\))?$");

    private LegacyTexts() {}

    /** Returns the cause of an error that has no {@code detail}. */
    static ErrorDetail detail(String message) {
        Matcher advice = RESTART_ADVICE.matcher(message);
        if (advice.find()) {
            return new ErrorDetail(ErrorDetail.Kind.RESTART_NEEDED, advice.group(1));
        }
        if (message.startsWith("no node answers at ")) {
            return ErrorDetail.Kind.NO_LISTENER.detail();
        }
        if (message.startsWith("the TLS handshake with the node at ")) {
            return ErrorDetail.Kind.TLS_HANDSHAKE.detail();
        }
        return (message.contains("waiting for a majority") ? ErrorDetail.Kind.NO_MAJORITY : ErrorDetail.Kind.OTHER)
                .detail();
    }

    public static boolean restartPending(JsonNode vm) {
        return vm.path("reason").asText().contains(" follows after ");
    }

    /** An older agent responds to an unknown option only with its usage. */
    public static boolean agentLacksOption(String stderr) {
        return stderr.startsWith("usage: stardust-agent");
    }
}
