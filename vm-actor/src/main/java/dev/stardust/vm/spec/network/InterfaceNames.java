package dev.stardust.vm.spec.network;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.vm.platform.RunsIn;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Derives tap names and MAC addresses from the node id, so that a node can identify its own interfaces after a crash.
 */
@RunsIn(NODE)
public final class InterfaceNames {
    /** IFNAMSIZ of {@code <linux/if.h>} is 16 with the final NUL. */
    public static final int MAX_LENGTH = 15;

    private static final Pattern NAME = Pattern.compile("[a-zA-Z][a-zA-Z0-9_-]{0,14}");
    private static final int NODE_DIGITS = 7;
    private static final int MAX_TAPS = 100_000;
    private static final int MAC_BYTES = 6;

    private InterfaceNames() {}

    /** Validates the name of an interface or bridge. */
    public static String requireName(String name) {
        if (!NAME.matcher(name).matches()) {
            throw new IllegalArgumentException("'" + name
                    + "' is not a valid interface name: use a letter followed by up to 14 letters, digits, '_' or '-'");
        }
        return name;
    }

    /** Returns the node's unique prefix for tap names. */
    public static String tapPrefix(String nodeId) {
        return "sd" + Sha256.of(nodeId).substring(0, NODE_DIGITS) + "t";
    }

    /** Returns the first unused tap name. */
    public static String freeTap(String prefix, Set<String> taken) {
        for (int i = 0; i < MAX_TAPS; i++) {
            if (!taken.contains(prefix + i)) {
                return prefix + i;
            }
        }
        throw new NetworkException("this node has reached its limit of " + MAX_TAPS + " tap interfaces");
    }

    /** Returns a deterministic, locally administered MAC address for a guest interface. */
    public static String mac(String nodeId, String vm, int index) {
        byte[] bytes = Arrays.copyOf(sha256(nodeId + "/" + vm + "/" + index), MAC_BYTES);
        bytes[0] = (byte) ((bytes[0] & 0xfc) | 2);
        return HexFormat.ofDelimiter(":").formatHex(bytes);
    }

    private static byte[] sha256(String text) {
        return Sha256.begin().digest(text.getBytes(StandardCharsets.UTF_8));
    }
}
